package kmsapi

//hive:api protocol=awsJson1_1

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns the own traits of KMS. Source: "Common errors" and the errors of its operations, KMS API Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "KMS", Product: "AWS Key Management Service",
		Denial: protocol.Denial{Code: "AccessDeniedException", Resources: protocol.ByEveryARN},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnsupportedOperationException", "The operation %s is not supported.", op)
			},
			BadPage:  protocol.Errorf(http.StatusBadRequest, "InvalidMarkerException", "The marker that specifies where pagination should next begin is not valid."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "KMSInternalException", "We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{InvalidCode: "ValidationException", MissingCode: "ValidationException", UnsupportedCode: "ValidationException", TagsCode: "TagException"},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: "ValidationException"}}},
	}
}
