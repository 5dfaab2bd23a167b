package taggingapi

//hive:api protocol=awsJson1_1 sdk=resourcegroupstaggingapi

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns the own traits of the Resource Groups Tagging API. Source: its API reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "Resource Groups Tagging API", Product: "Amazon Resource Group Tagging API", Actions: "tag",
		Denial: protocol.Denial{Code: "AccessDeniedException"},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottledException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnknownOperationException", "The operation %s is not supported.", op)
			},
			BadPage:  protocol.Errorf(http.StatusBadRequest, "PaginationTokenExpiredException", "The PaginationToken is not valid: start again without one."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServiceException", "We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{InvalidCode: "InvalidParameterException"},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: "InvalidParameterException"}}},
	}
}
