package sqs

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

var queueName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.fifo)?$`)

const maxName = 80

func checkName(name string, fifo bool) error {
	switch valid := len(name) <= maxName && queueName.MatchString(name); {
	case valid && fifo == strings.HasSuffix(name, ".fifo"):
		return nil
	case fifo:
		return invalid("The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, " +
			"must end with .fifo suffix and be 1 to 80 in length.")
	}
	return invalid("Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length")
}

func (s *Service) randomHex(digits int) (string, error) {
	random := make([]byte, (digits+1)/2)
	if _, err := io.ReadFull(s.cfg.Rand, random); err != nil {
		return "", fmt.Errorf("generate an ID: %w", err)
	}
	return hex.EncodeToString(random)[:digits], nil
}

// CreateQueue creates a queue. It also succeeds if the queue exists with the given attributes.
func (s *Service) CreateQueue(
	ctx context.Context, c *principal.Caller, in *sdk.CreateQueueInput,
) (*sdk.CreateQueueOutput, error) {
	if err := checkName(*in.QueueName, strings.EqualFold(in.Attributes["FifoQueue"], "true")); err != nil {
		return nil, err
	}
	id, err := s.randomHex(17)
	if err != nil {
		return nil, err
	}
	fresh := sqsfsm.Queue{
		ID: sqsfsm.QueueID(sqsfsm.QueuePrefix + "-" + id), Account: fsm.AccountID(c.Account), Name: *in.QueueName,
		QueueSettings: defaultSettings, Created: s.now(),
	}
	fresh.Changed = fresh.Created
	if fresh.Tags, err = s.steps.Retag(nil, adding(in.Tags)); err != nil {
		return nil, err
	}
	if err := s.cfg.Keys.Create(ctx, fresh.Account); err != nil {
		return nil, translate(err)
	}
	return &sdk.CreateQueueOutput{QueueUrl: aws.String(urlOf(c, fresh.Name))}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x := fresh
		if err := s.setAttributes(d.View(), &x, in.Attributes); err != nil {
			return err
		}
		if old, exists := sqsfsm.Queues.Read(d, x.Key()); exists {
			return s.sameQueue(d.View(), &old, &x, in)
		}
		sqsfsm.Queues.Save(d, x.Key(), x)
		return nil
	})
}

// sameQueue compares only what the request has specified, as AWS does.
func (s *Service) sameQueue(v *fsm.View, old, wanted *sqsfsm.Queue, in *sdk.CreateQueueInput) error {
	have, want := s.settingsOf(v, old), s.settingsOf(v, wanted)
	for _, name := range slices.Sorted(maps.Keys(in.Attributes)) {
		if have[name] != want[name] {
			return bad("QueueAlreadyExists",
				"A queue already exists with the same name and a different value for attribute %s", name)
		}
	}
	if len(in.Tags) > 0 && !slices.Equal(old.Tags, wanted.Tags) {
		return bad("QueueAlreadyExists", "A queue already exists with the same name but different tags")
	}
	return nil
}

// DeleteQueue deletes a queue. The sweeper deletes its messages.
func (s *Service) DeleteQueue(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteQueueInput,
) (*sdk.DeleteQueueOutput, error) {
	return &sdk.DeleteQueueOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := find(d.View(), c, *in.QueueUrl)
		if err == nil {
			sqsfsm.Queues.Remove(d, x.Key())
		}
		return err
	})
}

// GetQueueUrl returns the URL of a queue.
func (s *Service) GetQueueUrl( //nolint:staticcheck // the name of the operation
	ctx context.Context, c *principal.Caller, in *sdk.GetQueueUrlInput,
) (*sdk.GetQueueUrlOutput, error) {
	return &sdk.GetQueueUrlOutput{QueueUrl: aws.String(urlOf(c, *in.QueueName))}, s.steps.Read(ctx, func(v *fsm.View) error {
		owner := aws.ToString(in.QueueOwnerAWSAccountId)
		if owner != "" && owner != c.Account || !sqsfsm.Queues.Has(v, sqsfsm.QueueKey(fsm.AccountID(c.Account), *in.QueueName)) {
			return errNoQueue
		}
		return nil
	})
}

const maxListed = 1000

// list returns a page of the URLs of the queues that names finds.
func (s *Service) list(
	ctx context.Context, c *principal.Caller, in *sdk.ListQueuesInput, names func(*fsm.View) ([]string, error),
) (urls []string, next *string, err error) {
	if n := in.MaxResults; n != nil && (*n < 1 || *n > maxListed) {
		return nil, nil, invalidValue(fmt.Sprint(*n), "MaxResults", "MaxResults must be an integer between 1 and 1000.")
	}
	page, err := s.steps.Page(in.NextToken, in.MaxResults, maxListed)
	if err != nil {
		return nil, nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		all, err := names(v)
		all, next = operation.Cut(page, all, func(name string) string { return name })
		for _, name := range all {
			urls = append(urls, urlOf(c, name))
		}
		return err
	})
	return urls, next, err
}

// ListQueues lists the account's queues by name.
func (s *Service) ListQueues(
	ctx context.Context, c *principal.Caller, in *sdk.ListQueuesInput,
) (*sdk.ListQueuesOutput, error) {
	urls, next, err := s.list(ctx, c, in, func(v *fsm.View) (names []string, _ error) {
		for _, x := range sqsfsm.Queues.Scan(v, sqsfsm.QueueKey(fsm.AccountID(c.Account), aws.ToString(in.QueueNamePrefix))) {
			names = append(names, x.Name)
		}
		return names, nil
	})
	return &sdk.ListQueuesOutput{QueueUrls: urls, NextToken: next}, err
}

// ListDeadLetterSourceQueues lists the queues whose dead letters go to a queue.
func (s *Service) ListDeadLetterSourceQueues(
	ctx context.Context, c *principal.Caller, in *sdk.ListDeadLetterSourceQueuesInput,
) (*sdk.ListDeadLetterSourceQueuesOutput, error) {
	page := &sdk.ListQueuesInput{NextToken: in.NextToken, MaxResults: in.MaxResults}
	urls, next, err := s.list(ctx, c, page, func(v *fsm.View) ([]string, error) {
		x, err := find(v, c, *in.QueueUrl)
		if err != nil {
			return nil, err
		}
		return operation.Each(sqsfsm.DeadLetterSources(v, &x), func(x sqsfsm.Queue) string { return x.Name }), nil
	})
	return &sdk.ListDeadLetterSourceQueuesOutput{QueueUrls: urls, NextToken: next}, err
}

// purgeWait is how long PurgeQueue itself deletes messages. The sweeper deletes the rest.
const purgeWait = 5 * time.Second

// PurgeQueue deletes the messages of a queue. None of them is received afterwards.
func (s *Service) PurgeQueue(
	ctx context.Context, c *principal.Caller, in *sdk.PurgeQueueInput,
) (*sdk.PurgeQueueOutput, error) {
	x, err := s.queue(c, *in.QueueUrl)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	if err := s.cfg.Messages.Purge(ctx, x.ID); err != nil {
		return nil, translate(err)
	}
	ctx, cancel = context.WithTimeout(ctx, purgeWait)
	defer cancel()
	if err := s.cfg.Messages.Expire(ctx, x.ID, 0); err != nil {
		s.cfg.Log.Info("a purge continues in the background", "queue", x.ID, "cause", err)
	}
	return &sdk.PurgeQueueOutput{}, nil
}
