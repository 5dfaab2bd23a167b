package node

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/vmimport"
	"hive/fsm"
	"hive/s3"
)

const (
	exportParts    = 10_000 // that S3 allows for an upload
	leastExportPut = 64 << 20
)

// exportStore writes the files of exported images to buckets, as the root user of the account that exports. Each request names the account as
// the bucket's owner, so a bucket that another account has made since is refused.
type exportStore struct {
	objects *s3.Service
	region  string
}

func (e exportStore) root(account fsm.AccountID) *principal.Caller {
	return principal.RootOf(string(account), e.region)
}

func (e exportStore) Check(ctx context.Context, c *principal.Caller, o vmimport.ObjectName) error {
	in := &awss3.GetBucketLocationInput{Bucket: &o.Bucket, ExpectedBucketOwner: &c.Account}
	if _, err := e.objects.GetBucketLocation(ctx, c, in); err != nil {
		return err
	}
	return e.objects.MayEncrypt(ctx, c, fsm.BucketName(o.Bucket), o.Key)
}

func (e exportStore) Has(ctx context.Context, o vmimport.ObjectName) (bool, error) {
	_, err := e.objects.HeadObject(ctx, e.root(o.Account), &awss3.HeadObjectInput{Bucket: &o.Bucket, Key: &o.Key, ExpectedBucketOwner: aws.String(string(o.Account))})
	if isAbsent(err) {
		return false, nil
	}
	return err == nil, err
}

// isAbsent tells whether S3 has refused a request because what it names is not there.
func isAbsent(err error) bool {
	var refused *protocol.Error
	return errors.As(err, &refused) && refused.Status == http.StatusNotFound
}

func (e exportStore) Write(ctx context.Context, o vmimport.ObjectName, file io.ReaderAt, size int64, told func(done int64) error) error {
	caller, owner := e.root(o.Account), aws.String(string(o.Account))
	begun, err := e.objects.CreateMultipartUpload(ctx, caller, &awss3.CreateMultipartUploadInput{Bucket: &o.Bucket, Key: &o.Key, ExpectedBucketOwner: owner})
	if err != nil {
		return err
	}
	step := max(leastExportPut, (size+exportParts-1)/exportParts)
	var parts []types.CompletedPart
	for off := int64(0); off < size; off += step {
		if err := told(off); err != nil {
			return err
		}
		number, length := aws.Int32(int32(off/step)+1), min(step, size-off) //nolint:gosec // at most exportParts
		put, err := e.objects.UploadPart(ctx, caller, &awss3.UploadPartInput{
			Bucket: &o.Bucket, Key: &o.Key, ExpectedBucketOwner: owner, UploadId: begun.UploadId, PartNumber: number,
			Body: io.NewSectionReader(file, off, length), ContentLength: &length,
		})
		if err != nil {
			return err
		}
		parts = append(parts, types.CompletedPart{PartNumber: number, ETag: put.ETag})
	}
	if err := told(size); err != nil {
		return err
	}
	_, err = e.objects.CompleteMultipartUpload(ctx, caller, &awss3.CompleteMultipartUploadInput{
		Bucket: &o.Bucket, Key: &o.Key, ExpectedBucketOwner: owner, UploadId: begun.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	return err
}

func (e exportStore) Abandon(ctx context.Context, o vmimport.ObjectName) error {
	caller, owner := e.root(o.Account), aws.String(string(o.Account))
	left, err := e.objects.ListMultipartUploads(ctx, caller, &awss3.ListMultipartUploadsInput{Bucket: &o.Bucket, Prefix: &o.Key, ExpectedBucketOwner: owner})
	if isAbsent(err) {
		return nil // the bucket is gone
	}
	if err != nil {
		return err
	}
	for _, u := range left.Uploads {
		_, err := e.objects.AbortMultipartUpload(ctx, caller, &awss3.AbortMultipartUploadInput{Bucket: &o.Bucket, Key: u.Key, UploadId: u.UploadId, ExpectedBucketOwner: owner})
		if err != nil && !isAbsent(err) {
			return err
		}
	}
	return nil
}
