package route53api

//hive:api protocol=restXmlPaths namespace=https://route53.amazonaws.com/doc/2013-04-01/

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns Route 53's own traits. Source: "Common errors" and the errors of the operations, Amazon Route 53 API Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "Route 53", Product: "Amazon Route 53", Global: true,
		Denial: protocol.Denial{Resources: protocol.ByEveryARN},
		Words: protocol.Words{
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "InvalidAction", "The operation %s is not supported.", op)
			},
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidPaginationToken",
				"The NextToken is not valid: use the value from the previous response, with the same parameters."),
		},
		Resource: func(last string) (kind, name string) {
			if id, ok := strings.CutPrefix(last, "hostedzone/"); ok {
				return "AWS::Route53::HostedZone", id
			}
			return "", ""
		},
	}
}
