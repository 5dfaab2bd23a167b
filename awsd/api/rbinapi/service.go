package rbinapi

//hive:api protocol=restJson1

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the own traits of Recycle Bin. Source: its model, and "Common Errors" of its API reference.
func service() protocol.Service {
	const invalid = "ValidationException"
	return protocol.Service{
		Title: "Recycle Bin", Product: "AWS Recycle Bin",
		Resource: func(last string) (string, string) {
			if id, ok := strings.CutPrefix(last, "rule/"); ok {
				return "AWS::Rbin::Rule", id
			}
			return "", ""
		},
		Denial: protocol.Denial{Code: "AccessDeniedException"},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusNotFound, "UnknownOperationException", "The operation %s is not supported.", op)
			},
			BadPage: protocol.Errorf(http.StatusBadRequest, invalid,
				"The NextToken is not valid: use the value from the previous response, with the same parameters."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServerException", "We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{InvalidCode: invalid, MissingCode: invalid, UnsupportedCode: invalid, TagsCode: invalid},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: invalid}}},
	}
}
