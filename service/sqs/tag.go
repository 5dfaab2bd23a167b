package sqs

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

func adding(tags map[string]string) operation.TagChange {
	return operation.TagChange{Add: operation.TagsFromMap(tags)}
}

func (s *Service) retag(ctx context.Context, c *principal.Caller, url string, change operation.TagChange) error {
	if len(change.Add)+len(change.Remove) == 0 {
		return invalid("Tag keys must be between 1 and 128 characters in length.")
	}
	return s.update(ctx, c, url, func(_ *fsm.View, x *sqsfsm.Queue) (err error) {
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return err
	})
}

// TagQueue adds or replaces tags.
func (s *Service) TagQueue(ctx context.Context, c *principal.Caller, in *sdk.TagQueueInput) (*sdk.TagQueueOutput, error) {
	if len(in.Tags) == 0 {
		return nil, missing("Tags")
	}
	return &sdk.TagQueueOutput{}, s.retag(ctx, c, *in.QueueUrl, adding(in.Tags))
}

// UntagQueue removes tags.
func (s *Service) UntagQueue(
	ctx context.Context, c *principal.Caller, in *sdk.UntagQueueInput,
) (*sdk.UntagQueueOutput, error) {
	return &sdk.UntagQueueOutput{}, s.retag(ctx, c, *in.QueueUrl, operation.TagChange{Remove: in.TagKeys})
}

// ListQueueTags returns the tags of a queue.
func (s *Service) ListQueueTags(
	_ context.Context, c *principal.Caller, in *sdk.ListQueueTagsInput,
) (*sdk.ListQueueTagsOutput, error) {
	x, err := s.queue(c, *in.QueueUrl)
	out := &sdk.ListQueueTagsOutput{}
	if len(x.Tags) > 0 {
		out.Tags = map[string]string{}
	}
	for _, t := range x.Tags {
		out.Tags[t.Key] = t.Value
	}
	return out, err
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range sqsfsm.Queues.Scan(v, sqsfsm.QueueKey(owner, "")) {
		visit(s.arn(&x), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	name, ok := s.nameIn(c, arn)
	if !ok {
		return errNoQueue
	}
	return s.retag(ctx, c, name, change)
}

// nameIn returns the name in the ARN of a queue of the caller. It can stand for the queue's URL.
func (s *Service) nameIn(c *principal.Caller, arn string) (string, bool) {
	name, ok := strings.CutPrefix(arn, sqsfsm.QueueARN(s.cfg.Region, fsm.AccountID(c.Account), ""))
	return name, ok && queueName.MatchString(name)
}
