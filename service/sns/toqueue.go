package sns

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
)

// maxQueueBatch leaves room below SQS's 1 MiB for attributes.
const maxQueueBatch = 512 << 10

// toQueue sends messages to the queue with an ARN in their order, as SNS's service principal. It returns the error of each.
func (s *Service) toQueue(ctx context.Context, to *subscriber, arn string, all []pending) []error {
	results := make([]error, len(all))
	for next := 0; next < len(all); {
		var entries []types.SendMessageBatchRequestEntry
		var err error
		for size, i := 0, next; i < len(all) && err == nil; i++ {
			var e types.SendMessageBatchRequestEntry
			e, err = s.entryOf(to, all[i].notification, strings.HasSuffix(arn, ".fifo"))
			if size += weight(&e); size > maxQueueBatch && i > next {
				break
			}
			e.Id = aws.String(strconv.Itoa(i))
			entries = append(entries, e)
		}
		if err == nil {
			err = s.sendBatch(ctx, to, &sqs.SendMessageBatchInput{QueueUrl: aws.String(arn[strings.LastIndexByte(arn, ':')+1:]), Entries: entries}, results)
		}
		if err != nil { // nothing may overtake these
			for i := next; i < len(all); i++ {
				results[i] = err
			}
			break
		}
		next += len(entries)
	}
	return results
}

func weight(e *types.SendMessageBatchRequestEntry) int {
	n := len(aws.ToString(e.MessageBody))
	for _, a := range e.MessageAttributes {
		n += len(aws.ToString(a.StringValue)) + len(a.BinaryValue)
	}
	return n
}

// sendBatch sets the results of the entries that fail, whose IDs are their indexes.
func (s *Service) sendBatch(ctx context.Context, to *subscriber, in *sqs.SendMessageBatchInput, results []error) error {
	by := principal.Service{Name: principal.TopicService, SourceARN: s.arn(to.topic), SourceAccount: string(to.Account)}
	answer, err := s.cfg.SQS.Call(ctx, by.Caller(s.cfg.Region), "SendMessageBatch", in)
	if err != nil {
		return err
	}
	out, ok := answer.(*sqs.SendMessageBatchOutput)
	if !ok {
		return fmt.Errorf("SendMessageBatch has returned a %T", answer)
	}
	for _, failure := range out.Failed {
		i, err := strconv.Atoi(*failure.Id)
		if err != nil {
			return err
		}
		results[i] = invalid("Message", *failure.Message)
	}
	return nil
}

func (s *Service) entryOf(to *subscriber, n *notification, fifo bool) (e types.SendMessageBatchRequestEntry, err error) {
	body, err := s.body(to, n)
	e = types.SendMessageBatchRequestEntry{MessageBody: &body, MessageGroupId: operation.Optional(n.Group)}
	if fifo {
		e.MessageDeduplicationId = &n.Deduplication
	}
	if !to.raw(n) {
		return e, err
	}
	e.MessageAttributes = map[string]types.MessageAttributeValue{}
	for name, a := range n.Attributes {
		value := types.MessageAttributeValue{DataType: &a.Type, BinaryValue: a.Value}
		if !a.binary() {
			value.StringValue, value.BinaryValue = aws.String(string(a.Value)), nil
		}
		e.MessageAttributes[name] = value
	}
	return e, err
}
