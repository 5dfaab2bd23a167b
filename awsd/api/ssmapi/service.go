package ssmapi

//hive:api protocol=awsJson1_1

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns the own traits of Systems Manager. Source: "Common errors" and the errors of its operations on parameters, API Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "Systems Manager", Product: "AWS Systems Manager",
		Denial: protocol.Denial{Code: "AccessDeniedException", Resources: protocol.ByEveryARN},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnknownOperationException", "The operation %s is not supported.", op)
			},
			BadPage:  protocol.Errorf(http.StatusBadRequest, "InvalidNextToken", "The specified token isn't valid."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServerError", "We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{InvalidCode: "ValidationException", MissingCode: "ValidationException", UnsupportedCode: "ValidationException", TagsCode: "TooManyTagsError"},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: "ValidationException"}}},
	}
}
