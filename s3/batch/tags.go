package batch

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/api/s3controlapi"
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
		out.Tags = operation.Each(fsm.TagsOf(v, string(j.ID)), tagOut)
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
	return s.proposeTags(ctx, cmd)
}

func (s *Service) proposeTags(ctx context.Context, cmd fsm.Command) error {
	err := s.steps.Group.Propose(ctx, cmd)
	if errors.Is(err, fsm.ErrLimit) {
		return tooManyTags.with()
	}
	return refusals.Translate(err)
}

func tagOut(t fsm.Tag) types.S3Tag { return types.S3Tag{Key: &t.Key, Value: &t.Value} }

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range fsm.BatchJobs.By(v, fsm.ByAccount, string(owner)) {
		visit(*arnOf(s.cfg.Region, &x), fsm.TagsOf(v, string(x.ID)))
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	_, id, _ := strings.Cut(arn, "/")
	j := fsm.BatchJob{ID: fsm.BatchJobID(idPrefix + id), Account: fsm.AccountID(c.Account)}
	if *arnOf(s.cfg.Region, &j) != arn {
		return noSuchJob.with()
	}
	in := &s3control.PutJobTaggingInput{AccountId: &c.Account, JobId: &id, Tags: operation.Each(change.Add, tagOut)}
	if err := change.Validate(s3controlapi.API(), "PutJobTagging", in); err != nil {
		return err
	}
	return s.proposeTags(ctx, change.Command(j.Account, string(j.ID)))
}
