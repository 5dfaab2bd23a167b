package snsapi

//hive:api protocol=awsQuery namespace=http://sns.amazonaws.com/doc/2010-03-31/

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the traits of SNS that its model lacks.
func service() protocol.Service {
	return protocol.Service{
		Title: "SNS", Product: "Amazon SNS",
		Unsigned: []string{"ConfirmSubscription", "Unsubscribe"}, // the links in messages
		Audited: func(op string, changes bool) bool { // CloudTrail counts messages as data events
			return changes && !strings.HasPrefix(op, "Publish")
		},
		Resource: func(name string) (string, string) { return "AWS::SNS::Topic", name },
		Denial:   protocol.Denial{Code: "AuthorizationError", Resources: protocol.ByEveryARN},
		Words: protocol.Words{
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidParameter", "Invalid parameter: NextToken"),
		},
		Parameters: protocol.Parameters{
			InvalidCode: "InvalidParameter", UnsupportedCode: "InvalidParameter", TagsCode: "TagLimitExceeded",
		},
	}
}
