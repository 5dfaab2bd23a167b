package s3

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	control "github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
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
	out := &s3control.ListTagsForResourceOutput{Tags: []control.Tag{}}
	for _, t := range tags {
		out.Tags = append(out.Tags, control.Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
	}
	return out, nil
}

// TagResource adds tags to a bucket or an access point. It replaces tags with the same key.
func (k *Control) TagResource(ctx context.Context, c *principal.Caller, in *s3control.TagResourceInput) (*s3control.TagResourceOutput, error) {
	tags, err := controlTags(in.Tags)
	if err != nil {
		return nil, err
	}
	if k.isPoint(in.ResourceArn) {
		return &s3control.TagResourceOutput{}, k.retag(ctx, c, in.AccountId, in.ResourceArn, func(have []fsm.Tag) ([]fsm.Tag, error) {
			set := make([]control.Tag, 0, len(have)+len(tags))
			for _, t := range have {
				if !slices.ContainsFunc(tags, func(new fsm.Tag) bool { return new.Key == t.Key }) {
					set = append(set, control.Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
				}
			}
			return controlTags(append(set, in.Tags...))
		})
	}
	name, owner, err := k.tagged(ctx, c, in.ResourceArn, in.AccountId)
	if err != nil {
		return nil, err
	}
	return &s3control.TagResourceOutput{}, k.change(ctx, name, &fsm.AddTags{Account: owner, Resources: []string{name.Resource()}, Tags: tags})
}

// UntagResource removes the tags with some keys from a bucket or an access point.
func (k *Control) UntagResource(ctx context.Context, c *principal.Caller, in *s3control.UntagResourceInput) (*s3control.UntagResourceOutput, error) {
	if k.isPoint(in.ResourceArn) {
		return &s3control.UntagResourceOutput{}, k.retag(ctx, c, in.AccountId, in.ResourceArn, func(have []fsm.Tag) ([]fsm.Tag, error) {
			return slices.DeleteFunc(have, func(t fsm.Tag) bool { return slices.Contains(in.TagKeys, t.Key) }), nil
		})
	}
	name, owner, err := k.tagged(ctx, c, in.ResourceArn, in.AccountId)
	if err != nil || len(in.TagKeys) == 0 { // no keys would mean all tags
		return &s3control.UntagResourceOutput{}, err
	}
	cmd := &fsm.RemoveTags{Account: owner, Resources: []string{name.Resource()}}
	for _, key := range in.TagKeys {
		cmd.Tags = append(cmd.Tags, fsm.TagMatch{Key: key})
	}
	return &s3control.UntagResourceOutput{}, k.change(ctx, name, cmd)
}

// isPoint reports whether an ARN is that of an access point in this region.
func (k *Control) isPoint(arn *string) bool {
	return strings.HasPrefix(aws.ToString(arn), "arn:aws:s3:"+k.service.cfg.Region+":") && strings.Contains(*arn, ":accesspoint/")
}

// retag changes the tags of an access point.
func (k *Control) retag(ctx context.Context, c *principal.Caller, account, arn *string, change func([]fsm.Tag) ([]fsm.Tag, error)) error {
	return k.changePoint(ctx, c, account, arn, func(d *fsm.Draft, key string, p *fsm.AccessPoint) (err error) {
		if p.Resource(k.service.cfg.Region) != *arn {
			return accessDenied.with()
		}
		if p.Tags, err = change(p.Tags); err != nil {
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
