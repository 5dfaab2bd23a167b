package sqs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// incoming is a message for its consumer.
type incoming struct {
	*messages.Received
	*content
}

// ReceiveMessage returns the next messages of a queue, and waits for one as long as the request or the queue says.
func (s *Service) ReceiveMessage(
	ctx context.Context, c *principal.Caller, in *sdk.ReceiveMessageInput,
) (*sdk.ReceiveMessageOutput, error) {
	x, err := s.queue(c, *in.QueueUrl)
	if err != nil {
		return nil, err
	}
	request, wait, err := readReceive(&x, in)
	if err != nil {
		return nil, err
	}
	// A caller who cannot decrypt must not hide messages or turn them into dead letters.
	if _, err := s.permitKey(ctx, c, &x, x.KeyName, "Decrypt"); err != nil {
		return nil, err
	}
	all, err := s.poll(ctx, s.newDecoder(&x, c), request, wait)
	out := &sdk.ReceiveMessageOutput{}
	for _, m := range all {
		out.Messages = append(out.Messages, s.messageOut(&x, m, in))
	}
	return out, translate(err)
}

func readReceive(x *sqsfsm.Queue, in *sdk.ReceiveMessageInput) (r messages.Request, wait time.Duration, err error) {
	most, seconds := protocol.Given(in.MaxNumberOfMessages, 1), protocol.Given(in.WaitTimeSeconds, x.Wait)
	visibility := protocol.Given(in.VisibilityTimeout, x.Visibility)
	switch {
	case most < 1 || most > maxBatch:
		return r, 0, invalidValue(decimal(most), "MaxNumberOfMessages", "Must be between 1 and 10, if provided.")
	case visibility < 0 || visibility > maxVisibility:
		return r, 0, invalidValue(decimal(visibility), "VisibilityTimeout", "Must be >= 0 and <= 43200, if provided.")
	case seconds < 0 || seconds > maxWait:
		return r, 0, invalidValue(decimal(seconds), "WaitTimeSeconds", "Must be >= 0 and <= 20, if provided.")
	}
	r = messages.Request{Queue: x.ID, Most: int(most), Visibility: time.Duration(visibility) * time.Second}
	if x.FIFO() && in.ReceiveRequestAttemptId != nil {
		if refusal := checkPrintable("ReceiveRequestAttemptId", in.ReceiveRequestAttemptId); refusal != nil {
			return r, 0, refusal
		}
		r.Once = onceReceived + *in.ReceiveRequestAttemptId
	}
	return r, time.Duration(seconds) * time.Second, nil
}

// poll receives until it has messages, or until the time to wait is over.
func (s *Service) poll(ctx context.Context, d *decoder, r messages.Request, wait time.Duration) ([]incoming, error) {
	for ends := time.Now().Add(wait); ; {
		all, err := s.receive(ctx, d, r)
		if wait > 0 && errors.Is(err, messages.ErrTooManyInFlight) {
			err = nil // as in AWS, only a short poll gets this error
		}
		if len(all) > 0 || err != nil || !s.await(ctx, r.Queue, ends) {
			return all, err
		}
	}
}

func (s *Service) await(ctx context.Context, q sqsfsm.QueueID, ends time.Time) bool {
	if !time.Now().Before(ends) {
		return false
	}
	ctx, end := protocol.BeginPoll(ctx)
	defer end()
	ctx, cancel := context.WithDeadline(ctx, ends)
	defer cancel()
	return s.cfg.Messages.Await(ctx, q)
}

// skipFor is how long a receive continues while it finds only expired or lost messages and dead letters.
const skipFor = time.Second

// receive takes messages, and on the way drops those that have expired and moves those that have failed too often.
func (s *Service) receive(ctx context.Context, d *decoder, r messages.Request) ([]incoming, error) {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	for began := time.Now(); ; {
		taken, err := s.cfg.Messages.Receive(ctx, r)
		if err != nil || len(taken) == 0 {
			return nil, err
		}
		if taken, err = s.dropExpired(ctx, d.queue, taken); err != nil {
			return nil, err
		}
		if taken, err = s.moveDeadLetters(ctx, d.queue, taken); err != nil {
			return nil, err
		}
		if all, err := d.decodeAll(ctx, taken); len(all) > 0 || err != nil || time.Since(began) > skipFor {
			return all, err
		}
	}
}

// expiredBefore returns the time of the oldest message that a queue retains.
func (s *Service) expiredBefore(x *sqsfsm.Queue) int64 {
	return s.cfg.ExpiryClock().UnixMilli() - x.Retention*1000
}

// dropExpired deletes the messages that the sweeper has not reached yet, and returns the others.
func (s *Service) dropExpired(ctx context.Context, x *sqsfsm.Queue, taken []messages.Received) ([]messages.Received, error) {
	var expired []sqsfsm.MessageHandle
	before := s.expiredBefore(x)
	taken = slices.DeleteFunc(taken, func(m messages.Received) bool {
		gone := m.Purged || m.Message.Sent < before
		if gone {
			expired = append(expired, m.Message.Handle())
		}
		return gone
	})
	return taken, s.cfg.Messages.Drop(ctx, x.ID, expired)
}

func (s *Service) messageOut(x *sqsfsm.Queue, m incoming, in *sdk.ReceiveMessageInput) types.Message {
	attributes := slices.DeleteFunc(m.Attributes, func(a attribute) bool { return !selects(in.MessageAttributeNames, a.Name) })
	out := types.Message{
		MessageId: aws.String(uuid.UUID(m.Message.ID).String()), ReceiptHandle: aws.String(receiptHandle(x.ID, m.Receipt())),
		Body: &m.Body, MD5OfBody: digest([]byte(m.Body)),
		MessageAttributes: attributesOut(attributes), MD5OfMessageAttributes: attributesDigest(attributes),
	}
	//lint:ignore SA1019 most clients still send AttributeNames
	if names := append(texts(in.AttributeNames), texts(in.MessageSystemAttributeNames)...); len(names) > 0 {
		out.Attributes = s.systemAttributes(x, m)
		maps.DeleteFunc(out.Attributes, func(name, value string) bool { return value == "" || !selects(names, name) })
	}
	if len(out.Attributes) == 0 {
		out.Attributes = nil
	}
	return out
}

// selects reports whether an attribute is among those that a request names, also by All or by a prefix such as "a.*".
func selects(names []string, name string) bool {
	return slices.ContainsFunc(names, func(asked string) bool {
		prefix, pattern := strings.CutSuffix(asked, ".*")
		return asked == name || asked == allAttributes || asked == "*" || pattern && strings.HasPrefix(name, prefix)
	})
}

func (s *Service) systemAttributes(x *sqsfsm.Queue, m incoming) map[string]string {
	all := map[string]string{
		"SenderId": m.Sender, "SentTimestamp": decimal(m.Message.Sent), traceHeader: m.Trace,
		"ApproximateReceiveCount":          decimal(m.Message.Receives),
		"ApproximateFirstReceiveTimestamp": decimal(m.Message.FirstReceive),
		"MessageGroupId":                   m.Group, "MessageDeduplicationId": m.Deduplication,
	}
	if x.FIFO() {
		all["SequenceNumber"] = sequenceNumber(m.Message.Seq)
	}
	if m.Source != "" {
		all["DeadLetterQueueSourceArn"] = sqsfsm.QueueARN(s.cfg.Region, x.Account, m.Source)
	}
	return all
}
