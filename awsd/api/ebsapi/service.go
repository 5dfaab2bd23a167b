package ebsapi

//hive:api protocol=restJson1

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns the own traits of the EBS direct APIs. Source: their model and the errors of their API reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "EBS direct APIs", Product: "Amazon Elastic Block Store", Checksums: true,
		Denial:  protocol.Denial{Code: "AccessDeniedException"},
		Audited: func(op string, changes bool) bool { return changes && op != "PutSnapshotBlock" }, // a data event
		Words: protocol.Words{
			Throttled: &protocol.Error{Status: http.StatusBadRequest, Code: "RequestThrottledException", Message: "The number of API requests has exceeded the maximum allowed.",
				Fields: []protocol.Field{{Name: "Reason", Value: "ACCOUNT_THROTTLED"}}},
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusNotFound, "UnknownOperationException", "The operation %s is not supported.", op)
			},
			BadPage: &protocol.Error{Status: http.StatusBadRequest, Code: "ValidationException", Message: "The page token is not valid.",
				Fields: []protocol.Field{{Name: "Reason", Value: "INVALID_PAGE_TOKEN"}}},
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalServerException", "We encountered an internal error. Please try again."),
		},
	}
}
