package batch

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// tagsOf checks the tags of a job.
func (s *Service) tagsOf(set []types.S3Tag) ([]fsm.Tag, error) {
	if len(set) > fsm.MaxResourceTags {
		return nil, tooManyTags.with()
	}
	tags := make([]fsm.Tag, len(set))
	for i, t := range set {
		tags[i] = fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
	}
	if err := operation.CheckTags(&s.cfg.API.Parameters, tags); err != nil {
		return nil, invalidRequest.says("%s", err)
	}
	return tags, nil
}

func (s *Service) GetJobTagging(ctx context.Context, c *principal.Caller, in *s3control.GetJobTaggingInput) (*s3control.GetJobTaggingOutput, error) {
	if err := own(c, in.AccountId); err != nil {
		return nil, err
	}
	out := &s3control.GetJobTaggingOutput{Tags: []types.S3Tag{}}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		j, err := find(v, c, in.JobId)
		if err != nil {
			return err
		}
		out.Tags = out.Tags[:0]
		for _, t := range fsm.TagsOf(v, string(j.ID)) {
			out.Tags = append(out.Tags, types.S3Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
		}
		return nil
	})
}

// PutJobTagging replaces all tags of a job.
func (s *Service) PutJobTagging(ctx context.Context, c *principal.Caller, in *s3control.PutJobTaggingInput) (*s3control.PutJobTaggingOutput, error) {
	tags, err := s.tagsOf(in.Tags)
	if err == nil {
		err = s.setTags(ctx, c, in.AccountId, in.JobId, tags)
	}
	return &s3control.PutJobTaggingOutput{}, err
}

func (s *Service) DeleteJobTagging(ctx context.Context, c *principal.Caller, in *s3control.DeleteJobTaggingInput) (*s3control.DeleteJobTaggingOutput, error) {
	return &s3control.DeleteJobTaggingOutput{}, s.setTags(ctx, c, in.AccountId, in.JobId, nil)
}

func (s *Service) setTags(ctx context.Context, c *principal.Caller, account, id *string, tags []fsm.Tag) error {
	if err := own(c, account); err != nil {
		return err
	}
	cmd := &fsm.SetTags{Account: fsm.AccountID(c.Account), Resource: idPrefix + aws.ToString(id), Tags: tags}
	err := s.steps.Group.Propose(ctx, cmd)
	if errors.Is(err, fsm.ErrLimit) {
		return tooManyTags.with()
	}
	return worded(err)
}
