package s3controlapi

//hive:api protocol=restXmlPaths signs=s3 namespace=http://awss3control.amazonaws.com/doc/2018-08-20/

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns S3 Control's own traits. Its requests are signed for S3, and its errors have S3's words.
func service() protocol.Service {
	return protocol.Service{
		Title: "S3 Control", Objects: true,
		Denial: protocol.Denial{Resources: protocol.ByQuotedARN},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate."),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusNotImplemented, "NotImplemented", "%s is functionality that is not implemented.", op)
			},
			Internal:    protocol.Errorf(http.StatusInternalServerError, "InternalError", "We encountered an internal error. Please try again."),
			Unavailable: protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable", "The cluster has no quorum. Please try again."),
		},
	}
}
