package ec2api

//hive:api protocol=ec2Query namespace=http://ec2.amazonaws.com/doc/2016-11-15/ wire=true

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns EC2's own traits. Source: "Error codes for the Amazon EC2 API".
func service() protocol.Service {
	return protocol.Service{
		Title: "EC2", Product: "Amazon EC2", Parameters: Parameters(),
		Denial: protocol.Denial{Code: "UnauthorizedOperation", Intro: "You are not authorized to perform this operation. ", Encoded: true},
		Resource: func(last string) (string, string) { // the trail finds all others by their ids
			if name, ok := strings.CutPrefix(last, "key-pair/"); ok {
				return "AWS::EC2::KeyPair", name
			}
			return "", ""
		},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusServiceUnavailable, "RequestLimitExceeded", "Request limit exceeded."),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "UnsupportedOperation", "The operation %s is not supported.", op)
			},
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidNextToken",
				"The specified NextToken is not valid: use the value from the previous response, "+
					"with the same parameters."),
			Internal: protocol.Errorf(http.StatusInternalServerError, "InternalError", "We encountered an internal error. Please try again."),
		},
	}
}

// Parameters returns EC2's error codes for parameters.
func Parameters() protocol.Parameters {
	return protocol.Parameters{
		MissingCode: "MissingParameter", InvalidCode: "InvalidParameterValue", UnsupportedCode: "UnsupportedOperation",
		FiltersCode: "FilterLimitExceeded", ReusedCode: "IdempotentParameterMismatch", TagsCode: "TagLimitExceeded",
	}
}
