package s3

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/s3/accesslog"
)

func loggingOf(bucket, expected *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: accesslog.Operation}
}

// PutBucketLogging sets in which bucket the log of this bucket's accesses is written, or ends the log. Package accesslog
// writes it. The policy of the other bucket is asked at each delivery and not here, as in AWS: templates often create the
// policy later, because it names this bucket.
func (s *Service) PutBucketLogging(ctx context.Context, c *principal.Caller, in *sdk.PutBucketLoggingInput) (*sdk.PutBucketLoggingOutput, error) {
	if in.BucketLoggingStatus == nil {
		return nil, malformedXML.with()
	}
	q, to := loggingOf(in.Bucket, in.ExpectedBucketOwner), in.BucketLoggingStatus.LoggingEnabled
	if to == nil {
		return &sdk.PutBucketLoggingOutput{}, s.unconfigure(ctx, c, q, nil)
	}
	b, err := s.bucket(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil {
		return nil, err
	}
	if err := s.checkLogTarget(b.Owner, to); err != nil {
		return nil, err
	}
	return &sdk.PutBucketLoggingOutput{}, s.configure(ctx, c, q, in, nil)
}

// checkLogTarget refuses buckets that cannot hold the log of another one. The view is current, because the caller has just
// read the logged bucket. Source: "Logging requests with server access logging", Amazon S3 User Guide.
func (s *Service) checkLogTarget(owner fsm.AccountID, to *types.LoggingEnabled) error {
	name := fsm.BucketName(aws.ToString(to.TargetBucket))
	if f := to.TargetObjectKeyFormat; f != nil && f.PartitionedPrefix != nil && f.SimplePrefix != nil {
		return malformedXML.with()
	}
	return s.local(s.cfg.Control, func(v *fsm.View) error {
		target, ok := fsm.Buckets.Get(v, name)
		access, _ := fsm.BucketAccesses.Get(v, name)
		switch {
		case !ok:
			return noLogTarget.with("TargetBucket", string(name))
		case target.Owner != owner:
			return noLogTarget.says("The owner for the bucket to be logged and the target bucket must be the same.", "TargetBucket", string(name))
		case access.RequesterPays:
			return noLogTarget.says("The target bucket must not have Requester Pays enabled.", "TargetBucket", string(name))
		case len(to.TargetGrants) == 0:
			return nil
		case !access.Ownership.Lists():
			return noACLs.with()
		}
		list := &types.AccessControlPolicy{}
		for _, g := range to.TargetGrants {
			list.Grants = append(list.Grants, types.Grant{Grantee: g.Grantee, Permission: types.Permission(g.Permission)})
		}
		_, err := s.allowedACL(v, name, askedACL{policy: list}, owner, owner)
		return err
	})
}

// logGrants returns the access control list of log objects. The owner of the bucket keeps full control. A log object cannot be
// written to, so WRITE gives nothing, as in S3.
func logGrants(owner fsm.AccountID, grants []types.TargetGrant) (out accesslog.Grants) {
	if len(grants) == 0 {
		return out
	}
	read, full := []string{}, []string{`id="` + owner.Canonical() + `"`}
	for _, g := range grants {
		to := `id="` + aws.ToString(g.Grantee.ID) + `"`
		if g.Grantee.URI != nil {
			to = `uri="` + *g.Grantee.URI + `"`
		}
		switch g.Permission {
		case types.BucketLogsPermissionRead:
			read = append(read, to)
		case types.BucketLogsPermissionFullControl:
			full = append(full, to)
		}
	}
	return accesslog.Grants{Read: strings.Join(read, ", "), Full: strings.Join(full, ", ")}
}

// GetBucketLogging returns an empty answer for a bucket without a log.
func (s *Service) GetBucketLogging(ctx context.Context, c *principal.Caller, in *sdk.GetBucketLoggingInput) (*sdk.GetBucketLoggingOutput, error) {
	none := noConfiguration.with()
	found, _, err := s.configured(ctx, c, loggingOf(in.Bucket, in.ExpectedBucketOwner), none)
	if errors.Is(err, none) {
		return &sdk.GetBucketLoggingOutput{}, nil
	}
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketLoggingOutput{LoggingEnabled: found.(*sdk.PutBucketLoggingInput).BucketLoggingStatus.LoggingEnabled}, nil //nolint:forcetypeassert // see configured
}

// LogTarget returns where the log of a bucket goes, from the configuration that PutBucketLogging has stored.
func LogTarget(found fsm.BucketConfig) (accesslog.Target, error) {
	in, err := documents.ReadDocument(accesslog.Operation, found.Text)
	if err != nil {
		return accesslog.Target{}, err
	}
	to := in.(*sdk.PutBucketLoggingInput).BucketLoggingStatus.LoggingEnabled //nolint:forcetypeassert // the operation's input
	target := accesslog.Target{Owner: found.Owner, Bucket: fsm.BucketName(aws.ToString(to.TargetBucket)), Prefix: aws.ToString(to.TargetPrefix), Grants: logGrants(found.Owner, to.TargetGrants)}
	if f := to.TargetObjectKeyFormat; f != nil && f.PartitionedPrefix != nil {
		target.Partitioned, target.ByEvent = true, f.PartitionedPrefix.PartitionDateSource == types.PartitionDateSourceEventTime
	}
	return target, nil
}
