package dlmapi

//hive:api protocol=restJson1

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the own traits of Data Lifecycle Manager. Source: its model, and "Common Errors" of its API reference.
func service() protocol.Service {
	const invalid = "InvalidRequestException"
	return protocol.Service{
		Title: "Data Lifecycle Manager", Product: "Amazon Data Lifecycle Manager",
		Resource: func(last string) (string, string) {
			if id, ok := strings.CutPrefix(last, "policy/"); ok {
				return "AWS::DLM::LifecyclePolicy", id
			}
			return "", ""
		},
		Denial: protocol.Denial{Code: "AccessDeniedException"},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusNotFound, "UnknownOperationException", "The operation %s is not supported.", op)
			},
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServerException", "We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{InvalidCode: invalid, MissingCode: invalid, UnsupportedCode: invalid, TagsCode: invalid},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: invalid}}},
	}
}
