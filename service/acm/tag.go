package acm

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/acm"
	"github.com/aws/aws-sdk-go-v2/service/acm/types"

	"hive/awsd/api/acmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

func adding(tags []types.Tag) operation.TagChange {
	tagIn := func(t types.Tag) fsm.Tag { return fsm.Tag{Key: *t.Key, Value: aws.ToString(t.Value)} }
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

func tagsOut(tags []fsm.Tag) []types.Tag {
	return operation.Each(tags, func(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} })
}

// AddTagsToCertificate adds or replaces tags.
func (s *Service) AddTagsToCertificate(
	ctx context.Context, c *principal.Caller, in *sdk.AddTagsToCertificateInput,
) (*sdk.AddTagsToCertificateOutput, error) {
	return &sdk.AddTagsToCertificateOutput{}, s.Retag(ctx, c, *in.CertificateArn, adding(in.Tags))
}

// RemoveTagsFromCertificate removes tags. A tag that is given with a value is removed only if it has that value.
func (s *Service) RemoveTagsFromCertificate(
	ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsFromCertificateInput,
) (*sdk.RemoveTagsFromCertificateOutput, error) {
	return &sdk.RemoveTagsFromCertificateOutput{}, s.update(ctx, c, *in.CertificateArn, func(x *fsm.Certificate) error {
		for _, t := range in.Tags {
			x.Tags = slices.DeleteFunc(x.Tags, func(have fsm.Tag) bool {
				return have.Key == *t.Key && (t.Value == nil || have.Value == *t.Value)
			})
		}
		return nil
	})
}

// ListTagsForCertificate lists the tags of a certificate.
func (s *Service) ListTagsForCertificate(
	ctx context.Context, c *principal.Caller, in *sdk.ListTagsForCertificateInput,
) (*sdk.ListTagsForCertificateOutput, error) {
	x, err := s.read(ctx, c, *in.CertificateArn)
	return &sdk.ListTagsForCertificateOutput{Tags: tagsOut(x.Tags)}, err
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range fsm.Certificates.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN, x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	in := &sdk.AddTagsToCertificateInput{CertificateArn: &arn, Tags: tagsOut(change.Add)}
	if err := change.Validate(acmapi.API(), "AddTagsToCertificate", in); err != nil {
		return err
	}
	return s.update(ctx, c, arn, func(x *fsm.Certificate) (err error) {
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return err
	})
}
