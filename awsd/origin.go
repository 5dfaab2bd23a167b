package awsd

import (
	"maps"
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// crossOrigin adds the headers by which a browser decides whether a page of another origin may read the answer. It answers preflight
// requests itself, and done is then true. Browsers send those without a signature. Requests without an Origin cost one look at the headers.
//
// site is the bucket of a request to a website, and otherwise "".
func (x *exchange) crossOrigin(r *http.Request, site string) (done bool, err error) {
	origin, preflight := r.Header.Get("Origin"), r.Method == http.MethodOptions
	if x.service.CrossOrigin == nil || origin == "" && !preflight {
		return false, nil
	}
	asked := r.Header.Get("Access-Control-Request-Method")
	if preflight {
		x.op = "OPTIONS"
		switch {
		case origin == "":
			return true, errNoOrigin()
		case asked == "":
			return true, errNoRequestMethod()
		}
	}
	if asked == "" {
		asked = r.Method
	}
	bucket, key := site, r.URL.Path
	if site == "" {
		bucket, key = x.bucketAndKey(r)
	}
	q := protocol.CrossOrigin{Bucket: bucket, Object: key != "", Origin: origin, Method: asked}
	if preflight {
		q.Headers = listOf(r.Header["Access-Control-Request-Headers"])
	}
	allowed, err := x.service.CrossOrigin(q)
	h := x.answer.Header()
	maps.Copy(h, allowed)
	if !preflight {
		return false, nil // the request is answered all the same, and the browser keeps the answer from the page
	}
	if err != nil {
		return true, err
	}
	h["Content-Length"] = []string{"0"}
	x.answer.WriteHeader(http.StatusOK)
	return true, nil
}

// listOf returns the elements of a header with a comma-separated list, in lower case.
func listOf(values []string) (out []string) {
	for _, value := range values {
		for name := range strings.SplitSeq(value, ",") {
			if name = strings.ToLower(strings.TrimSpace(name)); name != "" {
				out = append(out, name)
			}
		}
	}
	return out
}

// bucketAndKey returns what a request to S3 is about, before the bucket has moved from the host to the path.
func (x *exchange) bucketAndKey(r *http.Request) (bucket, key string) {
	path := strings.TrimPrefix(r.URL.Path, "/")
	if bucket = bucketOf(r.Host, x.Domains()); bucket != "" {
		key = path
	} else {
		bucket, key, _ = strings.Cut(path, "/")
	}
	if p := x.service.point(bucket); p != nil {
		bucket = p.Bucket
	}
	return bucket, key
}
