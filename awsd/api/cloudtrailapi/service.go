package cloudtrailapi

//hive:api protocol=awsJson1_1

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns CloudTrail's own traits. Source: "Common errors" and the errors of LookupEvents, CloudTrail API Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "CloudTrail", Product: "AWS CloudTrail",
		Denial: protocol.Denial{Code: "AccessDeniedException"},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnsupportedOperationException", "The operation %s is not supported.", op)
			},
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidNextTokenException",
				"The token is not valid: use the value from the previous response, with the same parameters."),
		},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{
			{Member: "maxResults", Code: "InvalidMaxResultsException"},
			{Member: "lookupAttributes", Code: "InvalidLookupAttributesException"},
			{Member: "eventCategory", Code: "InvalidEventCategoryException"},
			{Member: "nextToken", Code: "InvalidNextTokenException"},
		}},
	}
}
