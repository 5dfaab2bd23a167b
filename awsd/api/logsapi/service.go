package logsapi

//hive:api protocol=awsJson1_1 sdk=cloudwatchlogs cli=logs

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the traits of CloudWatch Logs that its model lacks.
func service() protocol.Service {
	return protocol.Service{
		Title: "CloudWatch Logs", Product: "Amazon CloudWatch Logs",
		MaxBody: 7 << 20, // escaping can make a batch six times as large
		Denial:  protocol.Denial{Code: "AccessDeniedException", Resources: protocol.ByEveryARN},
		Audited: func(op string, changes bool) bool { return changes && op != "PutLogEvents" },
		Resource: func(last string) (kind, name string) {
			if rest, ok := strings.CutPrefix(last, "log-group:"); ok {
				name, _, _ = strings.Cut(rest, ":")
				return "AWS::Logs::LogGroup", name
			}
			return "", ""
		},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnknownOperationException", "The operation %s is not supported.", op)
			},
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidParameterException", "The specified nextToken is invalid."),
		},
		Parameters: protocol.Parameters{
			InvalidCode: "InvalidParameterException", MissingCode: "InvalidParameterException",
			UnsupportedCode: "InvalidParameterException", TagsCode: "InvalidParameterException",
		},
		Complaints: protocol.Complaints{Discreet: true, Members: []protocol.MemberCode{{Code: "InvalidParameterException"}}},
	}
}
