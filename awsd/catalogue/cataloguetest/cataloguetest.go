// Package cataloguetest holds the errors that tests get back against the catalogue. It never changes an answer.
package cataloguetest

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"hive/awsd/api"
	"hive/awsd/catalogue"
	"hive/awsd/protocol"
)

// watch is a test whose errors are held against the catalogue.
type watch struct {
	t testing.TB
	c catalogue.Catalogue
}

func newWatch(t testing.TB) *watch {
	t.Helper()
	c, err := catalogue.New()
	if err != nil {
		t.Fatal(err)
	}
	return &watch{t, c}
}

// Watch is a front door whose errors fail the test where they are not of the catalogue: the code one of the service, the status
// its status, the message of one of its forms. The service is that of the request's signature, or else one that answers so.
func Watch(t testing.TB, door http.Handler) http.Handler {
	t.Helper()
	w := newWatch(t)
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		seen := &answer{ResponseWriter: out}
		door.ServeHTTP(seen, r)
		w.check(r, seen.status, seen.Header(), seen.body.Bytes())
	})
}

// Transport is Watch for a client.
func Transport(t testing.TB, inner http.RoundTripper) http.RoundTripper {
	t.Helper()
	return &transport{newWatch(t), inner}
}

// Error is Watch for a handler that is called without a front door.
func Error(t testing.TB, service string, err error) {
	t.Helper()
	var e *protocol.Error
	if !errors.As(err, &e) {
		t.Errorf("%v is no error of AWS", err)
	} else if err := newWatch(t).c.Check(service, e.Status, e.Code, e.Message); err != nil {
		t.Error(err)
	}
}

func (w *watch) check(r *http.Request, status int, header http.Header, body []byte) {
	if status < http.StatusMultipleChoices || len(body) == 0 {
		return // no error, or one without a body: it has no code
	}
	if strings.HasPrefix(header.Get("Content-Type"), "text/html") { // of a website: an object, or an error as a page
		if code := header.Get("X-Amz-Error-Code"); code != "" {
			if err := w.c.Check("s3", status, code, header.Get("X-Amz-Error-Message")); err != nil {
				w.t.Errorf("%s %s: %v", r.Method, r.URL.Path, err)
			}
		}
		return
	}
	e, err := read(header.Get("Content-Type"), body)
	if code, _, ok := strings.Cut(header.Get("X-Amzn-Query-Error"), ";"); ok {
		e.code, e.services = code, []string{"monitoring", "sqs"}
	}
	if err == nil {
		var wrong []error
		for _, service := range e.speakers(r) {
			wrong = append(wrong, w.c.Check(service, status, e.code, e.message))
		}
		if slices.Contains(wrong, nil) {
			return
		}
		err = errors.Join(wrong...)
	}
	w.t.Errorf("%s %s: %v", r.Method, r.URL.Path, err)
}

type transport struct {
	*watch
	inner http.RoundTripper
}

// RoundTrip reads an error's body and hands a copy on.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.inner.RoundTrip(r)
	if err != nil || resp.StatusCode < http.StatusMultipleChoices {
		return resp, err
	}
	body, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	t.check(r, resp.StatusCode, resp.Header, body)
	return resp, nil
}

// refusal is an error as it was answered.
type refusal struct {
	code, message string
	services      []string // that answer in such a form
}

// speakers are the services that a refusal can be of.
func (e refusal) speakers(r *http.Request) []string {
	if r.Header.Get("X-Amz-Account-Id") != "" {
		return []string{"s3"} // in the form that clients of S3 Control read
	}
	scope := r.URL.Query().Get("X-Amz-Credential")
	if _, header, ok := strings.Cut(r.Header.Get("Authorization"), "Credential="); ok {
		scope, _, _ = strings.Cut(header, ",")
	}
	if cells := strings.Split(scope, "/"); len(cells) == 5 && slices.Contains(e.services, cells[3]) {
		return cells[3:4]
	}
	return e.services
}

// answer keeps a copy of the body of an error.
type answer struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

// Unwrap is for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// WriteHeader notes the status.
func (a *answer) WriteHeader(status int) {
	a.status = status
	a.ResponseWriter.WriteHeader(status)
}

// Write notes what an error says.
func (a *answer) Write(p []byte) (int, error) {
	if a.status >= http.StatusMultipleChoices {
		a.body.Write(p)
	}
	return a.ResponseWriter.Write(p)
}

// read finds what an error of any protocol says.
func read(contentType string, body []byte) (e refusal, err error) {
	if strings.Contains(contentType, "cbor") {
		var told struct {
			Message string `cbor:"message"`
		}
		err := cbor.Unmarshal(body, &told)
		return refusal{message: told.Message}, err
	}
	if strings.Contains(contentType, "json") {
		var told struct {
			Type    string `json:"__type"`
			Message string `json:"message"`
		}
		err := json.Unmarshal(body, &told)
		return refusal{told.Type, told.Message, speaking("awsJson1_1", "restJson1")}, err
	}
	for d := xml.NewDecoder(bytes.NewReader(body)); ; {
		token, err := d.Token()
		if err == io.EOF && e.code != "" {
			return e, nil
		}
		if err != nil {
			return e, fmt.Errorf("the error %q cannot be read: %w", body, err)
		}
		start, ok := token.(xml.StartElement)
		switch {
		case !ok:
		case e.services == nil:
			e.services = map[string][]string{
				"Response": {"ec2"}, "Error": {"s3"}, "ErrorResponse": speaking("awsQuery", "restXmlPaths"),
			}[start.Name.Local]
		case start.Name.Local == "Code":
			err = d.DecodeElement(&e.code, &start)
		case start.Name.Local == "Message":
			err = d.DecodeElement(&e.message, &start)
		}
		if err != nil {
			return e, err
		}
	}
}

// speaking returns the signing names of the services with one of the protocols. speakers handles S3 Control.
func speaking(protocols ...string) (names []string) {
	for _, a := range api.All() {
		if slices.Contains(protocols, a.Protocol) && a.SigningName != "s3" {
			names = append(names, a.SigningName)
		}
	}
	return names
}
