package managed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	ststypes "github.com/aws/aws-sdk-go-v2/service/sts/types"
)

// Access is what a guest may do to a bucket.
type Access string

// These are lists of actions in JSON.
const (
	Read  Access = `"s3:ListBucket","s3:GetObject"`
	Write        = Read + `,"s3:PutObject","s3:DeleteObject","s3:AbortMultipartUpload"`
)

// CreateBucket creates a bucket. Its name must be random, so that no tenant can take it first.
func (a Account) CreateBucket(ctx context.Context, name string) error {
	where := &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(a.Region)}
	if a.Region == "us-east-1" {
		where = nil
	}
	return a.Call(ctx, &s3.CreateBucketInput{Bucket: &name, CreateBucketConfiguration: where})
}

// Credentials returns credentials for a guest that reach only one bucket.
func (a Account) Credentials(session, bucket string, may Access, life time.Duration) (*ststypes.Credentials, error) {
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[%s],`+
		`"Resource":["arn:aws:s3:::%[2]s","arn:aws:s3:::%[2]s/*"]}}`, may, bucket)
	return a.Delegate(string(a.ID), session, policy, life)
}

// EmptyBucket deletes a page of objects, or else the unfinished uploads and the bucket.
func (a Account) EmptyBucket(ctx context.Context, bucket *string) error {
	objects, err := Ask[s3.ListObjectsV2Output](ctx, a, &s3.ListObjectsV2Input{Bucket: bucket})
	if err != nil {
		return err
	}
	if len(objects.Contents) > 0 {
		all := &types.Delete{Quiet: new(true)}
		for _, o := range objects.Contents {
			all.Objects = append(all.Objects, types.ObjectIdentifier{Key: o.Key})
		}
		return a.Call(ctx, &s3.DeleteObjectsInput{Bucket: bucket, Delete: all})
	}
	uploads, err := Ask[s3.ListMultipartUploadsOutput](ctx, a, &s3.ListMultipartUploadsInput{Bucket: bucket})
	if err != nil {
		return err
	}
	for _, u := range uploads.Uploads {
		err = errors.Join(err, a.Call(ctx, &s3.AbortMultipartUploadInput{Bucket: bucket, Key: u.Key, UploadId: u.UploadId}))
	}
	return errors.Join(err, a.Call(ctx, &s3.DeleteBucketInput{Bucket: bucket}))
}
