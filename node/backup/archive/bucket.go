package archive

import (
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3's protocol has it
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Bucket is a Store in a bucket of an S3 service.
type Bucket struct {
	HTTP     http.RoundTripper
	Endpoint string // URL without a path
	Bucket   string
	Prefix   string // of the keys: "" or ends with a slash
	Region   string // "" means us-east-1
	Keys     aws.Credentials
	Clock    func() time.Time
	PartSize int64 // larger files are sent in parts of this size; 0 means 64 MiB
}

const partSize = 64 << 20

func (b *Bucket) String() string { return "s3://" + b.Bucket + "/" + b.Prefix }

// Put sends large files in parts, for S3 takes no more than 5 GiB at once.
func (b *Bucket) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	each := cmp.Or(b.PartSize, partSize)
	if size <= each {
		return b.do(ctx, call{method: http.MethodPut, key: b.Prefix + name, body: io.NewSectionReader(content, 0, size)}, nil)
	}
	each = max(each, size/9000) // S3 takes 10,000 parts
	var upload struct{ UploadId string }
	if err := b.do(ctx, call{method: http.MethodPost, key: b.Prefix + name, query: url.Values{"uploads": {""}}}, &upload); err != nil {
		return err
	}
	err := b.parts(ctx, name, content, size, each, upload.UploadId)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		err = errors.Join(err, b.do(ctx, call{method: http.MethodDelete, key: b.Prefix + name, query: url.Values{"uploadId": {upload.UploadId}}}, nil))
	}
	return err
}

type sentPart struct {
	PartNumber int
	ETag       string
}

func (b *Bucket) parts(ctx context.Context, name string, content io.ReaderAt, size, each int64, upload string) error {
	all := struct {
		XMLName xml.Name   `xml:"CompleteMultipartUpload"`
		Part    []sentPart `xml:"Part"`
	}{}
	for at := int64(0); at < size; at += each {
		number, header := len(all.Part)+1, http.Header{}
		query := url.Values{"uploadId": {upload}, "partNumber": {strconv.Itoa(number)}}
		body := io.NewSectionReader(content, at, min(each, size-at))
		if err := b.do(ctx, call{method: http.MethodPut, key: b.Prefix + name, query: query, body: body, answer: &header}, nil); err != nil {
			return err
		}
		all.Part = append(all.Part, sentPart{number, header.Get("Etag")})
	}
	raw, err := xml.Marshal(all)
	if err != nil {
		return err
	}
	text := strings.NewReader(string(raw))
	return b.do(ctx, call{method: http.MethodPost, key: b.Prefix + name, query: url.Values{"uploadId": {upload}}, body: io.NewSectionReader(text, 0, text.Size())}, nil)
}

func (b *Bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return b.send(ctx, call{method: http.MethodGet, key: b.Prefix + name})
}

func (b *Bucket) List(ctx context.Context, prefix string) (out []File, err error) {
	query := url.Values{"list-type": {"2"}, "prefix": {b.Prefix + prefix}}
	for {
		var page struct {
			Contents []struct {
				Key  string
				Size int64
			}
			NextContinuationToken string
		}
		if err := b.do(ctx, call{method: http.MethodGet, query: query}, &page); err != nil {
			return nil, err
		}
		for _, f := range page.Contents {
			out = append(out, File{strings.TrimPrefix(f.Key, b.Prefix), f.Size})
		}
		if page.NextContinuationToken == "" {
			return out, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

func (b *Bucket) Delete(ctx context.Context, name string) error {
	return b.do(ctx, call{method: http.MethodDelete, key: b.Prefix + name}, nil)
}

// call is a request about the bucket, or about an object if key is set.
type call struct {
	method, key string
	query       url.Values
	body        *io.SectionReader // nil for none
	answer      *http.Header      // gets the answer's header
}

// Refusal is an answer of the S3 service with an error status.
type Refusal struct {
	Status        int
	Code, Message string
}

func (e *Refusal) Error() string {
	return fmt.Sprintf("S3 answers %d %s: %s", e.Status, e.Code, e.Message)
}

// Is makes a missing object fs.ErrNotExist.
func (e *Refusal) Is(target error) bool { return target == fs.ErrNotExist && e.Code == "NoSuchKey" }

func (e *Refusal) passing() bool {
	return e.Status >= 500 && e.Status != http.StatusNotImplemented || e.Status == http.StatusTooManyRequests || e.Code == "RequestTimeout"
}

const maxAnswer = 8 << 20 // bytes of an XML document

// do sends a request and decodes the XML of its answer into out, which may be nil.
func (b *Bucket) do(ctx context.Context, c call, out any) error {
	body, err := b.send(ctx, c)
	if err != nil {
		return err
	}
	raw, err := io.ReadAll(io.LimitReader(body, maxAnswer))
	if err := errors.Join(err, body.Close()); err != nil {
		return err
	}
	if refusal := refusalOf(raw, http.StatusInternalServerError); refusal.Code != "" { // a multipart upload can fail after the status was sent
		return refusal
	}
	if out == nil {
		return nil
	}
	return xml.Unmarshal(raw, out)
}

func refusalOf(raw []byte, status int) *Refusal {
	var found struct {
		XMLName       xml.Name
		Code, Message string
	}
	if xml.Unmarshal(raw, &found) != nil || found.XMLName.Local != "Error" {
		return &Refusal{Status: status}
	}
	return &Refusal{status, found.Code, found.Message}
}

const attempts = 5

// send repeats a request that may succeed later.
func (b *Bucket) send(ctx context.Context, c call) (io.ReadCloser, error) {
	for pause, n := 200*time.Millisecond, 1; ; pause, n = 2*pause, n+1 {
		body, err := b.once(ctx, c)
		refusal := (*Refusal)(nil)
		if err == nil || n == attempts || ctx.Err() != nil || errors.As(err, &refusal) && !refusal.passing() {
			return body, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (b *Bucket) once(ctx context.Context, c call) (io.ReadCloser, error) {
	req, err := b.request(ctx, c)
	if err != nil {
		return nil, err
	}
	resp, err := b.HTTP.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be reached: %w", b.Endpoint, err)
	}
	if resp.StatusCode/100 == 2 {
		if c.answer != nil {
			*c.answer = resp.Header
		}
		return resp.Body, nil
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return nil, errors.Join(refusalOf(raw, resp.StatusCode), err, resp.Body.Close())
}

func (b *Bucket) request(ctx context.Context, c call) (*http.Request, error) {
	path := "/" + b.Bucket
	if c.key != "" {
		path += "/" + c.key
	}
	u, err := url.Parse(b.Endpoint + (&url.URL{Path: path}).EscapedPath())
	if err != nil {
		return nil, err
	}
	u.RawQuery = strings.ReplaceAll(c.query.Encode(), "+", "%20")
	sum, check, size := sha256.New(), md5.New(), int64(0) //nolint:gosec // see above
	if c.body != nil {
		size = c.body.Size()
		if _, err := io.Copy(io.MultiWriter(sum, check), io.NewSectionReader(c.body, 0, size)); err != nil {
			return nil, err
		}
	}
	req := (&http.Request{Method: c.method, URL: u, Host: u.Host, Header: http.Header{}, ContentLength: size, Body: http.NoBody}).WithContext(ctx)
	if size > 0 {
		req.Body = io.NopCloser(io.NewSectionReader(c.body, 0, size))
		req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(check.Sum(nil))) // buckets with object lock demand it
	}
	hash := hex.EncodeToString(sum.Sum(nil))
	req.Header.Set("X-Amz-Content-Sha256", hash)
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	return req, signer.SignHTTP(ctx, b.Keys, req, hash, "s3", cmp.Or(b.Region, "us-east-1"), b.Clock())
}
