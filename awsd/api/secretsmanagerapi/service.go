package secretsmanagerapi

//hive:api protocol=awsJson1_1

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the traits of Secrets Manager that its model lacks.
func service() protocol.Service {
	return protocol.Service{
		Title: "Secrets Manager", Product: "AWS Secrets Manager",
		Denial: protocol.Denial{Code: "AccessDeniedException", Resources: protocol.ByEveryARN},
		Audited: func(op string, changes bool) bool {
			return changes || op == "GetSecretValue" || op == "BatchGetSecretValue"
		},
		Resource: func(last string) (kind, name string) {
			// The name lacks the random suffix, which a secret does not have before its creation.
			if name, ok := strings.CutPrefix(last, "secret:"); ok {
				return "AWS::SecretsManager::Secret", name[:max(strings.LastIndexByte(name, '-'), 0)]
			}
			return "", ""
		},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnknownOperationException",
					"The operation %s is not supported.", op)
			},
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidNextTokenException",
				"The NextToken is not valid: use the value from the previous response, with the same parameters."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServiceError",
				"We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{
			InvalidCode: "InvalidParameterException", MissingCode: "InvalidParameterException",
			UnsupportedCode: "InvalidParameterException", TagsCode: "InvalidParameterException",
		},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: "ValidationException"}}},
	}
}
