package s3

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	control "github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// Control implements the operations of S3 Control: access points, the public access block of an account, and the tags of buckets and
// access points by ARN. Those of a bucket are the same that GetBucketTagging returns.
type Control struct{ service *Service }

// NewControl returns the Control of a Service.
func NewControl(s *Service) *Control { return &Control{s} }

// ListTagsForResource lists the tags of a bucket or an access point by key.
func (k *Control) ListTagsForResource(ctx context.Context, c *principal.Caller, in *s3control.ListTagsForResourceInput) (*s3control.ListTagsForResourceOutput, error) {
	var tags []fsm.Tag
	if k.isPoint(in.ResourceArn) {
		p, err := k.point(ctx, c, in.AccountId, in.ResourceArn)
		if err != nil {
			return nil, err
		}
		tags = p.Tags
	} else {
		name, _, err := k.tagged(ctx, c, in.ResourceArn, in.AccountId)
		if err != nil {
			return nil, err
		}
		err = k.service.local(k.service.cfg.Control, func(v *fsm.View) error { tags = fsm.TagsOf(v, name.Resource()); return nil })
		if err != nil {
			return nil, err
		}
	}
	return &s3control.ListTagsForResourceOutput{Tags: operation.Each(tags, controlTag)}, nil
}

// TagResource adds tags to a bucket or an access point. It replaces tags with the same key.
func (k *Control) TagResource(ctx context.Context, c *principal.Caller, in *s3control.TagResourceInput) (*s3control.TagResourceOutput, error) {
	tags, err := controlTags(in.Tags)
	if err != nil {
		return nil, err
	}
	return &s3control.TagResourceOutput{}, k.retag(ctx, c, in.AccountId, in.ResourceArn, operation.TagChange{Add: tags})
}

// UntagResource removes the tags with some keys from a bucket or an access point.
func (k *Control) UntagResource(ctx context.Context, c *principal.Caller, in *s3control.UntagResourceInput) (*s3control.UntagResourceOutput, error) {
	change := operation.TagChange{Remove: in.TagKeys}
	return &s3control.UntagResourceOutput{}, k.retag(ctx, c, in.AccountId, in.ResourceArn, change)
}

// isPoint reports whether an ARN is that of an access point in this region.
func (k *Control) isPoint(arn *string) bool {
	return strings.HasPrefix(aws.ToString(arn), "arn:aws:s3:"+k.service.cfg.Region+":") && strings.Contains(*arn, ":accesspoint/")
}

func controlTag(t fsm.Tag) control.Tag { return control.Tag{Key: &t.Key, Value: &t.Value} }

// ListTagged implements service.TagSource.
func (k *Control) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for id, x := range fsm.TaggedResources(v, owner) {
		if strings.HasPrefix(id, bucketARN("")) {
			visit(id, x.Tags)
		}
	}
	for _, p := range fsm.AccessPoints.Scan(v, fsm.AccessPointKey(owner, "")) {
		visit(p.Resource(k.service.cfg.Region), p.Tags)
	}
}

// Retag implements service.TagSource.
func (k *Control) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	if _, err := controlTags(operation.Each(change.Add, controlTag)); err != nil {
		return err
	}
	return k.retag(ctx, c, &c.Account, &arn, change)
}

// retag changes the tags of an account's bucket or access point.
func (k *Control) retag(ctx context.Context, c *principal.Caller, account, arn *string,
	change operation.TagChange) error {
	if !k.isPoint(arn) {
		name, owner, err := k.tagged(ctx, c, arn, account)
		if err != nil || len(change.Add)+len(change.Remove) == 0 {
			return err
		}
		return k.change(ctx, name, change.Command(owner, name.Resource()))
	}
	return k.changePoint(ctx, c, account, arn, func(d *fsm.Draft, key string, p *fsm.AccessPoint) (err error) {
		if p.Resource(k.service.cfg.Region) != *arn {
			return accessDenied.with()
		}
		if p.Tags, err = controlTags(operation.Each(change.Merge(p.Tags), controlTag)); err != nil {
			return err
		}
		fsm.AccessPoints.Save(d, key, *p)
		return nil
	})
}

// tagged returns the bucket in an ARN, and its owner.
func (k *Control) tagged(ctx context.Context, c *principal.Caller, arn, account *string) (fsm.BucketName, fsm.AccountID, error) {
	name, ok := strings.CutPrefix(aws.ToString(arn), bucketARN(""))
	if !ok || strings.Contains(name, "/") {
		return "", "", invalidRequest.says("Only buckets and access points can be tagged. " +
			"Specify the ARN of a bucket or an access point.")
	}
	b, err := k.service.bucket(ctx, c, &name, account)
	return fsm.BucketName(name), b.Owner, err
}

func (k *Control) change(ctx context.Context, name fsm.BucketName, cmd fsm.Command) error {
	err := k.service.cfg.Control.Propose(ctx, cmd)
	if errors.Is(err, fsm.ErrLimit) {
		return badRequest.says("Bucket tag count cannot be greater than 50")
	}
	return scope{bucket: name}.gone(err)
}
