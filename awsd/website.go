package awsd

import (
	"errors"
	"html"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/awsd/sigv4"
)

// The website of a bucket has a host of its own, BUCKET.s3-website.DOMAIN. It answers GET and HEAD without a signature, and errors are pages
// for people. Source: "Hosting a static website using Amazon S3", Amazon S3 User Guide.

// siteOf returns the bucket whose website a host names, or "". AWS has hosts with the region behind a dash and behind a dot.
func (f *front) siteOf(host string) string {
	if f.fallback.Website == nil || !strings.Contains(host, ".s3-website") {
		return ""
	}
	host = hostname(host)
	at := strings.LastIndex(host, ".s3-website")
	if at <= 0 {
		return ""
	}
	rest := host[at+len(".s3-website"):]
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "-"+f.Region), "."+f.Region)
	for _, domain := range f.Domains() {
		if below, ok := strings.CutPrefix(domain, "s3"); ok && rest == below {
			return host[:at]
		}
	}
	return ""
}

// serveSite answers a request to the website of a bucket.
func (x *exchange) serveSite(r *http.Request, bucket string) error {
	x.service, x.site = x.fallback, true
	x.bucket, x.key = bucket, strings.TrimPrefix(r.URL.Path, "/")
	x.setID()
	if err := x.Ready(); err != nil {
		return x.service.API.Service.Unavailable
	}
	x.admit(&principal.Caller{Anonymous: true}, r, &sigv4.Claim{})
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return protocol.Errorf(http.StatusMethodNotAllowed, "MethodNotAllowed", "The specified method is not allowed against this resource.")
	}
	if done, err := x.crossOrigin(r, bucket); done {
		return err
	}
	site, err := x.service.Website(bucket)
	if err != nil {
		return err
	}
	key := strings.TrimPrefix(r.URL.Path, "/")
	if site.All != nil {
		return x.redirect(r, site.All, key, "")
	}
	if rule := ruleFor(site, key, 0); rule != nil {
		return x.redirect(r, &rule.To, key, rule.Prefix)
	}
	name := key
	if name == "" || strings.HasSuffix(name, "/") {
		name += site.Index
	}
	err = x.sendDocument(r, bucket, name, 0)
	var refusal *protocol.Error
	if !errors.As(err, &refusal) || refusal.Status < http.StatusBadRequest {
		return err
	}
	return x.explain(r, bucket, key, site, refusal)
}

// explain answers a request for a document that cannot be sent.
func (x *exchange) explain(r *http.Request, bucket, key string, site *protocol.Website, refusal *protocol.Error) error {
	missing := refusal.Status == http.StatusNotFound || refusal.Status == http.StatusForbidden // without s3:ListBucket the two are the same
	if missing && key != "" && !strings.HasSuffix(key, "/") && x.isDirectory(r, bucket, key+"/"+site.Index) {
		x.answer.Header()["Location"] = []string{(&url.URL{Path: "/" + key + "/"}).EscapedPath()}
		return &protocol.Error{Status: http.StatusFound, Code: "Found", Message: "Resource Found"}
	}
	if rule := ruleFor(site, key, refusal.Status); rule != nil {
		return x.redirect(r, &rule.To, key, rule.Prefix)
	}
	if site.Error == "" || refusal.Status >= http.StatusInternalServerError {
		return refusal
	}
	x.code = refusal.Code
	plain := *r
	plain.Header = http.Header{}
	if err := x.sendDocument(&plain, bucket, site.Error, refusal.Status); err != nil {
		if !errors.As(err, &x.second) {
			return err
		}
		return refusal
	}
	return nil
}

// ruleFor returns the first rule for a key and the status of an error, or nil. The status is 0 before the document is looked for.
func ruleFor(site *protocol.Website, key string, status int) *protocol.SiteRule {
	for i := range site.Rules {
		if rule := &site.Rules[i]; rule.Status == status && strings.HasPrefix(key, rule.Prefix) {
			return rule
		}
	}
	return nil
}

// redirect sends a client to another address.
func (x *exchange) redirect(r *http.Request, to *protocol.SiteRedirect, key, prefix string) error {
	scheme, host := to.Scheme, to.Host
	if scheme == "" {
		scheme = "http"
		if x.tls != "" {
			scheme = "https"
		}
	}
	if host == "" {
		host = r.Host
	}
	switch {
	case to.Key != nil:
		key = *to.Key
	case to.Prefix != nil:
		key = *to.Prefix + strings.TrimPrefix(key, prefix)
	}
	path, query, _ := strings.Cut(key, "?") // a replacement may have a query
	target := url.URL{Scheme: scheme, Host: host, Path: "/" + path, RawQuery: query}
	h := x.answer.Header()
	h["Location"], h["Content-Length"] = []string{target.String()}, []string{"0"}
	status := to.Status
	if status == 0 {
		status = http.StatusMovedPermanently
	}
	x.answer.WriteHeader(status)
	return nil
}

// siteHeaders are the headers of a request that decide how a document is sent.
var siteHeaders = []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since", "Range"}

// object returns the request to S3 for an object of a website.
func object(r *http.Request, method, bucket, key string) *http.Request {
	get := r.WithContext(r.Context())
	get.Method, get.URL, get.Header = method, &url.URL{Path: "/" + bucket + "/" + key}, http.Header{}
	get.Body, get.ContentLength = http.NoBody, 0
	for _, name := range siteHeaders {
		if values := r.Header[name]; values != nil {
			get.Header[name] = values
		}
	}
	return get
}

// sendDocument sends an object with a status, or with that of GetObject if status is 0.
func (x *exchange) sendDocument(r *http.Request, bucket, key string, status int) error {
	op, output, err := x.ask(object(r, r.Method, bucket, key))
	if err != nil {
		return err
	}
	err = x.service.API.Encode(&siteWriter{answer: &x.answer, instead: status}, op, x.id, output)
	if errors.Is(err, errMoved) {
		return nil
	}
	return err
}

// isDirectory tells whether there is an index document.
func (x *exchange) isDirectory(r *http.Request, bucket, index string) bool {
	plain := *r
	plain.Header = http.Header{}
	_, _, err := x.ask(object(&plain, http.MethodHead, bucket, index))
	return err == nil
}

// ask runs a request to S3 for the anonymous caller.
func (x *exchange) ask(r *http.Request) (*protocol.Operation, any, error) {
	body, err := x.verifier.Open(r, x.service.API.Service)
	if err != nil {
		return nil, nil, err
	}
	return x.perform(r, &sigv4.Claim{}, body)
}

// errMoved ends the copying of an object that only redirects.
var errMoved = errors.New("awsd: the object redirects")

// siteWriter sends an object as a document of a website.
type siteWriter struct {
	*answer
	instead int // of the status 200, unless 0
	moved   bool
}

// WriteHeader makes a redirect of an object that has x-amz-website-redirect-location.
func (w *siteWriter) WriteHeader(status int) {
	h := w.Header()
	if to := h["X-Amz-Website-Redirect-Location"]; to != nil && w.instead == 0 {
		w.moved, status = true, http.StatusMovedPermanently
		for _, name := range []string{"X-Amz-Website-Redirect-Location", "Accept-Ranges", "Content-Range", "Content-Type", "Etag", "Last-Modified"} {
			delete(h, name)
		}
		h["Location"], h["Content-Length"] = to, []string{"0"}
	}
	if w.instead != 0 {
		status = w.instead
	}
	w.answer.WriteHeader(status)
}

func (w *siteWriter) Write(p []byte) (int, error) {
	if w.moved {
		return 0, errMoved
	}
	return w.answer.Write(p)
}

// ReadFrom lets net/http copy.
func (w *siteWriter) ReadFrom(r io.Reader) (int64, error) {
	if w.moved {
		return 0, errMoved
	}
	return w.answer.ReadFrom(r)
}

// sendPage answers with an error as a page. If the website's own page for errors could not be sent, it says why.
func (x *exchange) sendPage(r *http.Request, refusal *protocol.Error) {
	title := strconv.Itoa(refusal.Status) + " " + http.StatusText(refusal.Status)
	var b strings.Builder
	b.WriteString("<html>\n<head><title>" + title + "</title></head>\n<body>\n<h1>" + title + "</h1>\n<ul>\n")
	x.list(&b, refusal)
	b.WriteString("<li>RequestId: " + x.id + "</li>\n<li>HostId: " + x.id + "</li>\n</ul>\n")
	if x.second != nil {
		b.WriteString("<h3>An Error Occurred While Attempting to Retrieve a Custom Error Document</h3>\n<ul>\n")
		x.list(&b, x.second)
		b.WriteString("</ul>\n")
	}
	b.WriteString("<hr/>\n</body>\n</html>\n")
	h := x.answer.Header()
	h["X-Amz-Request-Id"], h["X-Amz-Id-2"] = []string{x.id}, []string{x.id}
	h["X-Amz-Error-Code"], h["X-Amz-Error-Message"] = []string{refusal.Code}, []string{refusal.Message}
	if refusal.Status == http.StatusNotModified {
		x.answer.WriteHeader(refusal.Status)
		return
	}
	h["Content-Type"], h["Content-Length"] = []string{"text/html; charset=utf-8"}, []string{strconv.Itoa(b.Len())}
	x.answer.WriteHeader(refusal.Status)
	if r.Method != http.MethodHead {
		_, _ = io.WriteString(&x.answer, b.String()) // if this fails, the client has gone
	}
}

func (x *exchange) list(b *strings.Builder, e *protocol.Error) {
	for _, f := range append([]protocol.Field{{Name: "Code", Value: e.Code}, {Name: "Message", Value: e.Message}}, e.Fields...) {
		b.WriteString("<li>" + html.EscapeString(f.Name) + ": " + html.EscapeString(f.Value) + "</li>\n")
	}
}
