package s3api

//hive:api protocol=restXml namespace=http://s3.amazonaws.com/doc/2006-03-01/

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns S3's own traits. Source: "Error responses", Amazon S3 API Reference.
func service() protocol.Service {
	return protocol.Service{
		Title: "S3", Product: "Amazon S3", Objects: true,
		Denial: protocol.Denial{Resources: protocol.ByQuotedARN},
		Open:   []string{"Event", "FilterRuleName"},
		Resource: func(last string) (string, string) {
			if name, ok := strings.CutPrefix(last, "accesspoint/"); ok {
				return "AWS::S3::AccessPoint", name
			}
			bucket, _, _ := strings.Cut(last, "/")
			return "AWS::S3::Bucket", bucket
		},
		Audited: func(op string, changes bool) bool { // operations on objects are data events of CloudTrail
			return changes && (strings.Contains(op, "Bucket") || strings.Contains(op, "PublicAccessBlock") || strings.HasSuffix(op, "Resource"))
		},
		Headers: func(op string, h http.Header) *protocol.Error {
			const name = "x-amz-server-side-encryption"
			if op != "GetObject" && op != "HeadObject" || h.Get(name) == "" {
				return nil
			}
			return &protocol.Error{Status: http.StatusBadRequest, Code: "InvalidArgument", Message: name + " header is not supported for this operation.",
				Fields: []protocol.Field{{Name: "ArgumentName", Value: name}, {Name: "ArgumentValue", Value: h.Get(name)}}}
		},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate."),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusNotImplemented, "NotImplemented", "%s is functionality that is not implemented.", op)
			},
			BadPage: &protocol.Error{Status: http.StatusBadRequest, Code: "InvalidArgument", Message: "The continuation token provided is incorrect",
				Fields: []protocol.Field{{Name: "ArgumentName", Value: "continuation-token"}}},
			Internal:    protocol.Errorf(http.StatusInternalServerError, "InternalError", "We encountered an internal error. Please try again."),
			Unavailable: protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable", "The cluster has no quorum. Please try again."),
			InDoubt:     protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable", "The cluster has no quorum. Please try again."),
		},
	}
}
