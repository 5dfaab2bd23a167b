package awsd

import (
	"net/http"
	"strings"

	"hive/awsd/auth/idtoken"
)

// asksIssuer tells whether a request is for the keys of identity tokens. No bucket is called "-". If the host names a bucket, the path is
// that of an object.
func (f *front) asksIssuer(r *http.Request) bool {
	return f.Issuers != nil && strings.HasPrefix(r.URL.Path, idtoken.IssuerPath) && bucketOf(r.Host, f.Domains()) == ""
}
