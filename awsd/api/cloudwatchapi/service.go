package cloudwatchapi

//hive:api protocol=awsQuery signs=monitoring namespace=http://monitoring.amazonaws.com/doc/2010-08-01/

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns CloudWatch's own traits. Source: "Common errors" and the errors of the operations, Amazon CloudWatch API Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "CloudWatch", Product: "Amazon CloudWatch", Actions: "cloudwatch",
		Documents: &protocol.Documents{Target: "GraniteServiceVersion20100801", Shapes: map[string]string{
			"InternalServiceError": "InternalServiceFault", "InvalidFormat": "InvalidFormatFault", "InvalidParameterCombination": "InvalidParameterCombinationException",
			"InvalidParameterInput": "DashboardInvalidInputError", "InvalidParameterValue": "InvalidParameterValueException", "LimitExceeded": "LimitExceededFault",
			"MissingParameter": "MissingRequiredParameterException", "ValidationError": "ValidationException",
		}},
		Parameters: protocol.Parameters{InvalidCode: "InvalidParameterValue", TagsCode: "InvalidParameterValue"},
		Words: protocol.Words{
			BadPage:  protocol.Errorf(http.StatusBadRequest, "InvalidNextToken", "The next token specified is invalid."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServiceError", "Request processing has failed because of some unknown error, exception, or failure."),
		},
	}
}
