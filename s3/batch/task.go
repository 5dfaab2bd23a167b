package batch

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// result is how a task has ended.
type result struct {
	task
	status  int
	code    string // "" if it has succeeded
	message string
}

// Attempts at a task whose error may pass, and the pause after the first of them, which doubles.
const (
	attempts   = 6
	firstPause = 100 * time.Millisecond
)

// do does one task. It returns an error if the cluster cannot do any task now.
func (s *Service) do(ctx context.Context, c *principal.Caller, o *order, t task) (result, error) {
	pause := firstPause
	for try := 1; ; try++ {
		message, err := s.once(ctx, c, o, t)
		if err == nil {
			return result{task: t, status: http.StatusOK, message: message}, nil
		}
		if ctx.Err() != nil {
			return result{}, ctx.Err()
		}
		refused := &protocol.Error{Status: http.StatusInternalServerError, Code: "InternalError", Message: "We encountered an internal error. Please try again."}
		errors.As(err, &refused)
		if refused.Status < http.StatusInternalServerError || refused.Status == http.StatusNotImplemented {
			return result{task: t, status: refused.Status, code: refused.Code, message: refused.Message}, nil
		}
		if try == attempts {
			if refused.Status == http.StatusServiceUnavailable {
				return result{}, err
			}
			s.cfg.Log.WarnContext(ctx, "job task failed", "bucket", t.bucket, "key", t.key, "err", err)
			return result{task: t, status: refused.Status, code: refused.Code, message: refused.Message}, nil
		}
		select {
		case <-time.After(pause):
			pause *= 2
		case <-ctx.Done():
			return result{}, ctx.Err()
		}
	}
}

// once tries a task once. It returns what the report says of a success.
func (s *Service) once(ctx context.Context, c *principal.Caller, o *order, t task) (message string, err error) {
	var version *string
	if t.version != "" {
		version = &t.version
	}
	op, in := o.Operation, any(nil)
	name := strings.TrimPrefix(o.name(), "S3")
	switch {
	case op.S3PutObjectCopy != nil:
		name, in = "CopyObject", copyOf(op.S3PutObjectCopy, t)
	case op.S3PutObjectTagging != nil:
		tags := make([]s3types.Tag, len(op.S3PutObjectTagging.TagSet))
		for i, tag := range op.S3PutObjectTagging.TagSet {
			tags[i] = s3types.Tag{Key: tag.Key, Value: tag.Value}
		}
		in = &sdk.PutObjectTaggingInput{Bucket: &t.bucket, Key: &t.key, VersionId: version, Tagging: &s3types.Tagging{TagSet: tags}}
	case op.S3DeleteObjectTagging != nil:
		in = &sdk.DeleteObjectTaggingInput{Bucket: &t.bucket, Key: &t.key, VersionId: version}
	case op.S3PutObjectAcl != nil:
		in = aclOf(op.S3PutObjectAcl.AccessControlPolicy, t, version)
	case op.S3PutObjectLegalHold != nil:
		hold := &s3types.ObjectLockLegalHold{Status: s3types.ObjectLockLegalHoldStatus(op.S3PutObjectLegalHold.LegalHold.Status)}
		in = &sdk.PutObjectLegalHoldInput{Bucket: &t.bucket, Key: &t.key, VersionId: version, LegalHold: hold}
	case op.S3PutObjectRetention != nil:
		r := op.S3PutObjectRetention
		in = &sdk.PutObjectRetentionInput{
			Bucket: &t.bucket, Key: &t.key, VersionId: version, BypassGovernanceRetention: r.BypassGovernanceRetention,
			Retention: &s3types.ObjectLockRetention{Mode: s3types.ObjectLockRetentionMode(r.Retention.Mode), RetainUntilDate: r.Retention.RetainUntilDate},
		}
	case op.S3InitiateRestoreObject != nil:
		r := op.S3InitiateRestoreObject
		name, in = "RestoreObject", &sdk.RestoreObjectInput{Bucket: &t.bucket, Key: &t.key, VersionId: version, RestoreRequest: &s3types.RestoreRequest{
			Days: r.ExpirationInDays, GlacierJobParameters: &s3types.GlacierJobParameters{Tier: tiers[r.GlacierJobTier]},
		}}
	case op.S3ReplicateObject != nil:
		return "Successful", s.cfg.Replicate(ctx, c, t.bucket, t.key, t.version)
	case op.S3ComputeObjectChecksum != nil:
		return s.sum(ctx, c, op.S3ComputeObjectChecksum, &sdk.GetObjectInput{Bucket: &t.bucket, Key: &t.key, VersionId: version})
	}
	_, err = s.cfg.Do(ctx, c, name, in)
	return "Successful", err
}

// tiers are the names that S3 has for those of S3 Control.
var tiers = map[types.S3GlacierJobTier]s3types.Tier{types.S3GlacierJobTierBulk: s3types.TierBulk, types.S3GlacierJobTierStandard: s3types.TierStandard}

// copyOf returns the request that copies the object of a task.
func copyOf(o *types.S3CopyObjectOperation, t task) *sdk.CopyObjectInput {
	source, key := url.PathEscape(t.bucket)+"/"+url.PathEscape(t.key), t.key
	if t.version != "" {
		source += "?versionId=" + url.QueryEscape(t.version)
	}
	if o.TargetKeyPrefix != nil {
		key = strings.TrimSuffix(*o.TargetKeyPrefix, "/") + "/" + key
	}
	in := &sdk.CopyObjectInput{
		Bucket: aws.String(bucketIn(*o.TargetResource)), Key: &key, CopySource: &source, ACL: s3types.ObjectCannedACL(o.CannedAccessControlList),
		ChecksumAlgorithm: s3types.ChecksumAlgorithm(o.ChecksumAlgorithm), MetadataDirective: s3types.MetadataDirective(o.MetadataDirective),
		CopySourceIfModifiedSince: o.ModifiedSinceConstraint, CopySourceIfUnmodifiedSince: o.UnModifiedSinceConstraint, WebsiteRedirectLocation: o.RedirectLocation,
		StorageClass: s3types.StorageClass(o.StorageClass), ObjectLockLegalHoldStatus: s3types.ObjectLockLegalHoldStatus(o.ObjectLockLegalHoldStatus),
		ObjectLockMode: s3types.ObjectLockMode(o.ObjectLockMode), ObjectLockRetainUntilDate: o.ObjectLockRetainUntilDate,
	}
	if o.RequesterPays {
		in.RequestPayer = s3types.RequestPayerRequester
	}
	if o.BucketKeyEnabled {
		in.BucketKeyEnabled = &o.BucketKeyEnabled
	}
	if o.SSEAwsKmsKeyId != nil {
		in.ServerSideEncryption, in.SSEKMSKeyId = s3types.ServerSideEncryptionAwsKms, o.SSEAwsKmsKeyId
	}
	if o.NewObjectTagging != nil {
		set := url.Values{}
		for _, tag := range o.NewObjectTagging {
			set.Set(aws.ToString(tag.Key), aws.ToString(tag.Value))
		}
		in.TaggingDirective, in.Tagging = s3types.TaggingDirectiveReplace, aws.String(set.Encode())
	}
	grant(in, o.AccessControlGrants)
	if m := o.NewObjectMetadata; m != nil {
		in.MetadataDirective = s3types.MetadataDirectiveReplace
		in.CacheControl, in.ContentDisposition, in.ContentEncoding, in.ContentLanguage = m.CacheControl, m.ContentDisposition, m.ContentEncoding, m.ContentLanguage
		in.ContentType, in.Expires, in.Metadata = m.ContentType, m.HttpExpiresDate, m.UserMetadata
		switch m.SSEAlgorithm {
		case types.S3SSEAlgorithmAes256:
			in.ServerSideEncryption = s3types.ServerSideEncryptionAes256
		case types.S3SSEAlgorithmKms:
			in.ServerSideEncryption = s3types.ServerSideEncryptionAwsKms
		}
	}
	return in
}

// grant writes grants as headers have them: `id="…", uri="…"`.
func grant(in *sdk.CopyObjectInput, grants []types.S3Grant) {
	headers := map[types.S3Permission]**string{
		types.S3PermissionFullControl: &in.GrantFullControl, types.S3PermissionRead: &in.GrantRead,
		types.S3PermissionReadAcp: &in.GrantReadACP, types.S3PermissionWriteAcp: &in.GrantWriteACP,
	}
	for _, g := range grants {
		to, ok := headers[g.Permission]
		if !ok || g.Grantee == nil {
			continue // an object cannot be granted WRITE
		}
		text := string(g.Grantee.TypeIdentifier) + `="` + aws.ToString(g.Grantee.Identifier) + `"`
		if *to != nil {
			text = **to + ", " + text
		}
		*to = &text
	}
}

func aclOf(p *types.S3AccessControlPolicy, t task, version *string) *sdk.PutObjectAclInput {
	in := &sdk.PutObjectAclInput{Bucket: &t.bucket, Key: &t.key, VersionId: version, ACL: s3types.ObjectCannedACL(p.CannedAccessControlList)}
	l := p.AccessControlList
	if l == nil {
		return in
	}
	in.AccessControlPolicy = &s3types.AccessControlPolicy{Grants: []s3types.Grant{}}
	if l.Owner != nil {
		in.AccessControlPolicy.Owner = &s3types.Owner{ID: l.Owner.ID}
	}
	for _, g := range l.Grants {
		to := &s3types.Grantee{}
		if g.Grantee != nil {
			switch g.Grantee.TypeIdentifier {
			case types.S3GranteeTypeIdentifierCanonical:
				to.Type, to.ID = s3types.TypeCanonicalUser, g.Grantee.Identifier
			case types.S3GranteeTypeIdentifierEmailAddress:
				to.Type, to.EmailAddress = s3types.TypeAmazonCustomerByEmail, g.Grantee.Identifier
			case types.S3GranteeTypeIdentifierGroup:
				to.Type, to.URI = s3types.TypeGroup, g.Grantee.Identifier
			}
		}
		in.AccessControlPolicy.Grants = append(in.AccessControlPolicy.Grants, s3types.Grant{Grantee: to, Permission: s3types.Permission(g.Permission)})
	}
	return in
}
