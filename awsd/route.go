package awsd

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"hive/awsd/protocol"
	"hive/awsd/sigv4"
)

// maxHeaders is the number of different headers that a request can have. net/http has already limited their total size to maxHeaderBytes.
const maxHeaders = 256

// maxFormPairs is the number of parameters that a query request can have. RunInstances can need several hundred.
const maxFormPairs = 20_000

// maxCompressedPairs is that of a compressed request: PutMetricData has 1000 data with up to 30 dimensions.
const maxCompressedPairs = 70_000

// checkHeaders refuses a request with too many headers.
func checkHeaders(r *http.Request) error {
	if len(r.Header) > maxHeaders {
		return protocol.Errorf(http.StatusBadRequest, "RequestHeaderSectionTooLarge", "Your request has more than %d headers.", maxHeaders)
	}
	return nil
}

// newFront returns the front for a listener that offers the named services, or all if names is nil.
func (s *Server) newFront(names []string) *front {
	f := &front{Server: s, services: map[string]*Service{}}
	for i := range s.Services {
		svc := &s.Services[i]
		name := svc.API.Service.Name
		if names != nil && !slices.Contains(names, name) {
			continue
		}
		f.services[name] = svc
		if f.fallback == nil || svc.API.Service.Objects {
			f.fallback = svc
		}
	}
	return f
}

// choose returns the service of a request. The signature names it. For unsigned requests the host, the parameters or the form can tell. The
// rest goes to S3, the only service with anonymous callers.
func (x *exchange) choose(r *http.Request, claim *sigv4.Claim) error {
	svc := x.services[claim.Service]
	if svc == nil {
		svc = x.guess(r)
	}
	x.service = svc
	x.setID()
	if svc.Control != nil && asksControl(r) {
		x.service = svc.Control
	}
	if name := x.missingService(r, claim); name != "" {
		return x.refuseService(r, name)
	}
	return nil
}

// asksControl tells whether a request is for S3 Control, which has the same signing name as S3 but other paths.
func asksControl(r *http.Request) bool {
	return r.Header.Get("X-Amz-Account-Id") != "" && strings.HasPrefix(r.URL.Path, "/v20180820/")
}

// names returns the signing names of the available services in order.
func (f *front) names() []string {
	var names []string
	for name := range f.services {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// guess returns the service of a request whose signature does not name it.
func (f *front) guess(r *http.Request) *Service {
	if len(f.services) == 1 {
		return f.fallback
	}
	label, domain, _ := strings.Cut(hostname(r.Host), ".")
	svc, bucket := f.services[label], bucketOf(r.Host, f.Domains())
	// The host s3.NODE is the endpoint of all services, and S3 has no operation that posts a form to its root.
	query := isForm(r) && r.URL.Path == "/"
	if svc != nil && svc.API.Service.Objects && query {
		svc = nil
	}
	if svc != nil && (bucket == "" || !strings.HasPrefix(domain, "s3.")) {
		return svc
	}
	if bucket != "" {
		return f.fallback // S3, where there are several
	}
	if target := r.Header.Get("X-Amz-Target"); target != "" {
		for _, svc := range f.services {
			if svc.API.IsTarget(target) {
				return svc
			}
		}
	}
	form, _ := url.ParseQuery(r.URL.RawQuery) // what cannot be read points nowhere
	if query {
		form = peekForm(r)
	}
	if !form.Has("Action") {
		return f.fallback
	}
	for _, svc := range f.services {
		if svc.API.Version == form.Get("Version") {
			return svc
		}
	}
	for _, svc := range f.services { // the version may lie behind what was looked at: a SAML assertion is long
		if slices.Contains(svc.API.Service.Unsigned, form.Get("Action")) {
			return svc
		}
	}
	return f.fallback
}

// isForm tells whether a request posts a form as the query protocols do.
func isForm(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded")
}

// peekForm parses the beginning of a form and leaves the body complete.
func peekForm(r *http.Request) url.Values {
	const enough = 4096
	head, _ := io.ReadAll(io.LimitReader(r.Body, enough)) // whoever reads on meets the error again
	rest := r.Body
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), rest), rest}
	form, _ := url.ParseQuery(string(head)) // what cannot be read points nowhere
	return form
}

// parseForm is url.ParseQuery without its limit of 10,000 parameters.
func parseForm(text string) (url.Values, error) {
	const chunk = 5000
	if strings.Count(text, "&") < chunk {
		return url.ParseQuery(text)
	}
	form := url.Values{}
	for pairs := range slices.Chunk(strings.Split(text, "&"), chunk) {
		part, err := url.ParseQuery(strings.Join(pairs, "&"))
		if err != nil {
			return nil, err
		}
		for name, values := range part {
			form[name] = append(form[name], values...)
		}
	}
	return form, nil
}

// formOf returns the parameters of a query request from its URL and its body.
func formOf(api *protocol.API, r *http.Request, body *sigv4.Body) (url.Values, error) {
	raw, ok := body.Buffered()
	if !ok || !api.TakesForm() || api.HasDocument(r) {
		return nil, nil
	}
	sent, limit := len(raw), maxFormPairs
	raw, err := api.Inflate(r, raw)
	if err != nil {
		return nil, err
	}
	if len(raw) > sent {
		limit = maxCompressedPairs
	}
	if bytes.Count(raw, []byte{'&'}) > limit {
		return nil, protocol.Errorf(http.StatusRequestEntityTooLarge, "RequestEntityTooLarge", "The request has more than %d parameters.", limit)
	}
	form, err := parseForm(string(raw))
	if err != nil {
		return nil, errMalformedForm()
	}
	if r.URL.RawQuery == "" {
		return form, nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, errMalformedForm()
	}
	for name, values := range query {
		form[name] = append(form[name], values...)
	}
	return form, nil
}

// bucketFromHost moves the bucket's name from the host to the path.
func bucketFromHost(r *http.Request, s *Service, domains []string) {
	if !s.API.Service.Objects || asksControl(r) { // which has the account's id in the host
		return
	}
	bucket := bucketOf(r.Host, domains)
	if bucket == "" {
		return
	}
	u := *r.URL
	u.RawPath = "/" + bucket + r.URL.EscapedPath()
	u.Path = "/" + bucket + r.URL.Path
	r.URL = &u
}

// bucketOf returns the part of a host before the first domain that contains it. It returns "" for hosts outside of the domains and for the
// domains themselves.
func bucketOf(host string, domains []string) string {
	if len(domains) == 0 {
		return ""
	}
	host = hostname(host)
	if slices.Contains(domains, host) {
		return ""
	}
	if point, region, ok := strings.Cut(host, ".s3-accesspoint."); ok {
		return pointBelow(point, region, domains)
	}
	for _, domain := range domains {
		if bucket, ok := strings.CutSuffix(host, "."+domain); ok {
			return bucket
		}
	}
	return ""
}

// hostname returns a Host header in lower case without the port.
func hostname(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.ToLower(host)
}

// expectMD5 verifies the payload's Content-MD5. PutObject and UploadPart do so themselves, because they need the MD5 for the ETag.
func expectMD5(r *http.Request, op *protocol.Operation, body *sigv4.Body) error {
	sum := r.Header.Get("Content-Md5")
	if _, ok := body.Buffered(); sum == "" || ok || op.Name == "PutObject" || op.Name == "UploadPart" {
		return nil
	}
	return body.ExpectMD5(sum)
}

// tellRegion adds the bucket's region to every answer about a bucket, also to errors. Clients that have asked another region follow it.
func (x *exchange) tellRegion(r *http.Request) {
	if x.service.Region == nil {
		return
	}
	bucket, _ := x.bucketAndKey(r)
	if region := x.service.Region(bucket); region != "" {
		x.answer.Header()["X-Amz-Bucket-Region"] = []string{region}
	}
}
