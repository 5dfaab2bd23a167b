package replicate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Client sends requests to one bucket of an S3 service.
type Client struct {
	HTTP     http.RoundTripper
	Endpoint string // URL without a path
	Bucket   string
	Region   string
	Keys     aws.Credentials // none: requests are not signed, because HTTP knows the caller
	Clock    func() time.Time
	// Here is set if the bucket is in this cluster, which knows the same accounts.
	Here bool
}

// Refusal is an answer with an error status.
type Refusal struct {
	Status  int
	Code    string
	Message string
}

func (e *Refusal) Error() string {
	return fmt.Sprintf("the destination returned %d %s: %s", e.Status, e.Code, e.Message)
}

// Passing reports whether the same request may succeed later without anybody doing anything.
func (e *Refusal) Passing() bool {
	return e.Status >= 500 && e.Status != http.StatusNotImplemented || e.Status == http.StatusTooManyRequests || e.Status == http.StatusRequestTimeout || e.Code == "RequestTimeout" || e.Code == "OperationAborted"
}

// request is a request about the bucket, or about an object if key is set.
type request struct {
	method, key string
	query       url.Values
	header      http.Header
	text        string    // the body, unless stream is set
	stream      io.Reader // of size bytes
	size        int64
}

// maxAnswer is the number of bytes that are read of an answer. Answers are short documents.
const maxAnswer = 1 << 20

// send returns the header and the body of a successful answer. Its error is a Refusal if the service has answered.
func (c *Client) send(ctx context.Context, r request) (http.Header, []byte, error) {
	req, err := c.request(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	answer, err := c.HTTP.RoundTrip(req)
	if err != nil {
		return nil, nil, fmt.Errorf("the destination cannot be reached: %w", err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return nil, nil, fmt.Errorf("the destination's response is truncated: %w", err)
	}
	refusal := refusalIn(body)
	if answer.StatusCode/100 == 2 && refusal.Code == "" { // a multipart upload can fail after the status was sent
		return answer.Header, body, nil
	}
	refusal.Status = answer.StatusCode
	if answer.StatusCode/100 == 2 {
		refusal.Status = http.StatusInternalServerError
	}
	return answer.Header, nil, refusal
}

func refusalIn(body []byte) *Refusal {
	var found struct {
		XMLName xml.Name
		Code    string
		Message string
	}
	if xml.Unmarshal(body, &found) != nil || found.XMLName.Local != "Error" {
		return &Refusal{}
	}
	return &Refusal{Code: found.Code, Message: found.Message}
}

// NewRequest returns a signed request without a body, about the bucket or one of its objects.
func (c *Client) NewRequest(ctx context.Context, method, key string, q url.Values, h http.Header,
) (*http.Request, error) {
	return c.request(ctx, request{method: method, key: key, query: q, header: h})
}

func (c *Client) request(ctx context.Context, r request) (*http.Request, error) {
	path := "/" + c.Bucket
	if r.key != "" {
		path += "/" + r.key
	}
	u, err := url.Parse(strings.TrimSuffix(c.Endpoint, "/"))
	if err != nil {
		return nil, err
	}
	u.Path, u.RawPath, u.RawQuery = u.Path+path, u.EscapedPath()+escaped(path), strings.ReplaceAll(r.query.Encode(), "+", "%20")
	body, size, hash := r.stream, r.size, "UNSIGNED-PAYLOAD"
	if body == nil {
		sum := sha256.Sum256([]byte(r.text))
		body, size, hash = bytes.NewReader([]byte(r.text)), int64(len(r.text)), hex.EncodeToString(sum[:])
	}
	if size == 0 {
		body = http.NoBody
	}
	req, err := http.NewRequestWithContext(ctx, r.method, "http://placeholder", body)
	if err != nil {
		return nil, err
	}
	req.URL, req.Host, req.ContentLength = u, u.Host, size
	if r.header != nil {
		req.Header = r.header
	}
	if !c.Keys.HasKeys() {
		return req, nil
	}
	req.Header.Set("X-Amz-Content-Sha256", hash)
	return req, v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }).SignHTTP(ctx, c.Keys, req, hash, "s3", c.Region, c.Clock())
}

// escaped escapes a path as S3's signatures need it: all bytes but unreserved ones and slashes.
func escaped(path string) string {
	var out strings.Builder
	for i := range len(path) {
		switch b := path[i]; {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', strings.IndexByte("-_.~/", b) >= 0:
			out.WriteByte(b)
		default:
			fmt.Fprintf(&out, "%%%02X", b)
		}
	}
	return out.String()
}

// Versioned returns an error unless the bucket exists, admits the client and has versioning.
func (c *Client) Versioned(ctx context.Context) error {
	_, body, err := c.send(ctx, request{method: http.MethodGet, query: url.Values{"versioning": {""}}})
	if err != nil {
		return err
	}
	var found struct{ Status string }
	if err := xml.Unmarshal(body, &found); err != nil {
		return fmt.Errorf("the endpoint did not return a valid S3 response: %w", err)
	}
	if found.Status != "Enabled" {
		return fmt.Errorf("the bucket %s must have versioning enabled", c.Bucket)
	}
	return nil
}
