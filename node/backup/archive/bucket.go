package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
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

// client returns an S3 client that is configured by b alone, never by the environment.
func (b *Bucket) client() *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: &b.Endpoint, UsePathStyle: true, Region: cmp.Or(b.Region, "us-east-1"),
		Credentials:  credentials.StaticCredentialsProvider{Value: b.Keys},
		HTTPClient:   smithyhttp.ClientDoFunc(b.HTTP.RoundTrip),
		HTTPSignerV4: clockSigner(b.Clock),
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts, o.Backoff = 5, retry.BackoffDelayerFunc(func(attempt int, _ error) (time.Duration, error) {
				return 100 * time.Millisecond << attempt, nil
			})
			throttled := map[int]struct{}{http.StatusTooManyRequests: {}}
			o.Retryables = append(o.Retryables, retry.RetryableHTTPStatusCode{Codes: throttled})
		}),
		// Not every S3-compatible service supports checksum trailers and Expect: 100-continue.
		RequestChecksumCalculation:   aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation:   aws.ResponseChecksumValidationWhenRequired,
		ContinueHeaderThresholdBytes: -1,
	})
}

// clockSigner signs with the given clock, because the host's may be wrong.
type clockSigner func() time.Time

// SignHTTP implements s3.HTTPSignerV4.
func (now clockSigner) SignHTTP(ctx context.Context, keys aws.Credentials, r *http.Request,
	hash, service, region string, _ time.Time, opts ...func(*v4.SignerOptions)) error {
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	return signer.SignHTTP(ctx, keys, r, hash, service, region, now(), opts...)
}

// withMD5 adds Content-MD5, which buckets with Object Lock require.
var withMD5 = s3.WithAPIOptions(smithyhttp.AddContentChecksumMiddleware)

// Put uploads large files in parts, because S3 accepts at most 5 GiB in one request.
func (b *Bucket) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	client, key, body := b.client(), b.Prefix+name, io.NewSectionReader(content, 0, size)
	if size <= cmp.Or(b.PartSize, partSize) {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &b.Bucket, Key: &key, Body: body}, withMD5)
		return err
	}
	upload, err := client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &b.Bucket, Key: &key})
	if err != nil {
		return err
	}
	if err = b.putParts(ctx, key, upload.UploadId, body); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_, abortErr := client.AbortMultipartUpload(ctx,
		&s3.AbortMultipartUploadInput{Bucket: &b.Bucket, Key: &key, UploadId: upload.UploadId})
	return errors.Join(err, abortErr)
}

func (b *Bucket) putParts(ctx context.Context, key string, upload *string, body *io.SectionReader) error {
	client, each := b.client(), max(cmp.Or(b.PartSize, partSize), body.Size()/9000) // S3 accepts 10,000 parts
	var done types.CompletedMultipartUpload
	for at := int64(0); at < body.Size(); at += each {
		number := int32(len(done.Parts) + 1)
		part, err := client.UploadPart(ctx, &s3.UploadPartInput{
			Bucket: &b.Bucket, Key: &key, UploadId: upload, PartNumber: &number,
			Body: io.NewSectionReader(body, at, min(each, body.Size()-at)),
		}, withMD5)
		if err != nil {
			return err
		}
		done.Parts = append(done.Parts, types.CompletedPart{PartNumber: &number, ETag: part.ETag})
	}
	_, err := client.CompleteMultipartUpload(ctx,
		&s3.CompleteMultipartUploadInput{Bucket: &b.Bucket, Key: &key, UploadId: upload, MultipartUpload: &done})
	return err
}

func (b *Bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	object, err := b.client().GetObject(ctx, &s3.GetObjectInput{Bucket: &b.Bucket, Key: new(b.Prefix + name)})
	if err != nil {
		return nil, b.notExist(name, err)
	}
	return object.Body, nil
}

func (b *Bucket) List(ctx context.Context, prefix string) (out []File, err error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.Bucket, Prefix: new(b.Prefix + prefix)}
	for pages := s3.NewListObjectsV2Paginator(b.client(), in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, f := range page.Contents {
			out = append(out, File{strings.TrimPrefix(aws.ToString(f.Key), b.Prefix), aws.ToInt64(f.Size)})
		}
	}
	return out, nil
}

func (b *Bucket) Delete(ctx context.Context, name string) error {
	_, err := b.client().DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.Bucket, Key: new(b.Prefix + name)})
	return b.notExist(name, err)
}

// notExist translates NoSuchKey to fs.ErrNotExist.
func (b *Bucket) notExist(name string, err error) error {
	if e, ok := errors.AsType[smithy.APIError](err); ok && e.ErrorCode() == "NoSuchKey" {
		return fmt.Errorf("%s%s: %w", b, name, fs.ErrNotExist)
	}
	return err
}
