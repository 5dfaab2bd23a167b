package autoscalingapi

//hive:api protocol=awsQuery namespace=http://autoscaling.amazonaws.com/doc/2011-01-01/

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the own traits of Auto Scaling. Source: "Common errors" and the errors of the operations, Amazon EC2 Auto Scaling API
// Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "Auto Scaling", Product: "Amazon EC2 Auto Scaling",
		Resource: func(last string) (string, string) {
			if _, name, ok := strings.Cut(last, ":autoScalingGroupName/"); ok {
				return "AWS::AutoScaling::AutoScalingGroup", name
			}
			return "", ""
		},
		Words: protocol.Words{
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidNextToken",
				"The token is invalid: use the value from the previous response, with the same parameters."),
		},
	}
}
