package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/test/rig"
)

// messageBody is large enough for a blob in one case of four.
func messageBody(number int) string {
	return strings.Repeat(strconv.Itoa(number)+" ", []int{1, 10, 100, 10_000}[number/3%4])
}

func queueName(number int) *string { return aws.String("queue-" + strconv.Itoa(number)) }

// createMessage sends a message to a queue of its own, in which a receive does not hide it.
func createMessage(ctx context.Context, cfg aws.Config, number int) error {
	client := sqs.NewFromConfig(cfg)
	_, err := client.CreateQueue(ctx, &sqs.CreateQueueInput{
		QueueName: queueName(number), Attributes: map[string]string{"VisibilityTimeout": "0"},
	})
	if err == nil {
		_, err = client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: queueName(number), MessageBody: aws.String(messageBody(number))})
	}
	return err
}

func checkMessage(ctx context.Context, cfg aws.Config, number int) error {
	out, err := sqs.NewFromConfig(cfg).ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: queueName(number), WaitTimeSeconds: 5})
	if err != nil {
		return fmt.Errorf("message %d: %w", number, err)
	}
	if len(out.Messages) != 1 || *out.Messages[0].Body != messageBody(number) {
		return fmt.Errorf("message %d is missing or has a wrong body", number)
	}
	return nil
}

// fate is what is known of a message.
type fate int

const (
	perhapsSent fate = iota
	sent
	perhapsDeleted
	deleted
)

const messageGroups = 3

// queueing sends numbered messages and consumes them, each request through another node. Every acknowledged message must
// arrive, and none after its acknowledged deletion. In a FIFO queue none may overtake an acknowledged one of its group.
type queueing struct {
	*client
	name  string
	fifo  bool
	topic string // ARN of the FIFO topic through which the first message group goes
	fates []fate // by number
}

func newQueueing(r *run, fifo bool) *queueing {
	if fifo {
		return &queueing{client: newClient(r, 1005), name: "ordeal.fifo", fifo: true}
	}
	return &queueing{client: newClient(r, 1004), name: "ordeal"}
}

func (q *queueing) anyConfig() aws.Config {
	return clientConfig(q.cluster, q.cluster.Nodes[q.rand.IntN(len(q.cluster.Nodes))])
}

func (q *queueing) anyNode() *sqs.Client { return sqs.NewFromConfig(q.anyConfig()) }

// subscribe creates a topic that delivers to the queue.
func (q *queueing) subscribe(ctx context.Context) error {
	client := sns.NewFromConfig(q.anyConfig())
	topic, err := client.CreateTopic(ctx, &sns.CreateTopicInput{Name: &q.name, Attributes: map[string]string{"FifoTopic": "true"}})
	if err != nil {
		return err
	}
	q.topic = *topic.TopicArn
	_, err = q.anyNode().SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: &q.name, Attributes: map[string]string{
		"Policy": `{"Statement":{"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"},"Action":"sqs:*","Resource":"*"}}`,
	}})
	if err == nil {
		_, err = client.Subscribe(ctx, &sns.SubscribeInput{
			TopicArn: &q.topic, Protocol: aws.String("sqs"), Endpoint: aws.String(strings.Replace(q.topic, ":sns:", ":sqs:", 1)),
			Attributes: map[string]string{"RawMessageDelivery": "true"},
		})
	}
	return err
}

func (q *queueing) work(ctx context.Context) error {
	attributes := map[string]string{"VisibilityTimeout": "2", "FifoQueue": strconv.FormatBool(q.fifo)}
	err := rig.Await(ctx, "a queue", func(ctx context.Context) error {
		_, err := q.anyNode().CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &q.name, Attributes: attributes})
		if err == nil && q.fifo {
			err = q.subscribe(ctx)
		}
		return err
	})
	for err == nil {
		select {
		case <-time.After(30 * time.Millisecond):
		case <-ctx.Done():
			return nil
		}
		step := q.send
		if q.rand.IntN(4) == 0 {
			step = q.consume
		}
		if err = step(ctx); !errors.Is(err, errViolation) && codeOf(err) == "" {
			err = nil
		}
	}
	return err
}

func (q *queueing) send(ctx context.Context) (err error) {
	number := len(q.fates)
	in := &sqs.SendMessageInput{QueueUrl: &q.name, MessageBody: aws.String(messageBody(number))}
	if q.fifo {
		in.MessageGroupId, in.MessageDeduplicationId = aws.String(strconv.Itoa(number%messageGroups)), aws.String(strconv.Itoa(number))
	}
	q.fates = append(q.fates, perhapsSent)
	if q.fifo && number%messageGroups == 0 {
		_, err = sns.NewFromConfig(q.anyConfig()).Publish(ctx, &sns.PublishInput{
			TopicArn: &q.topic, Message: in.MessageBody, MessageGroupId: in.MessageGroupId, MessageDeduplicationId: in.MessageDeduplicationId,
		})
	} else {
		_, err = q.anyNode().SendMessage(ctx, in)
	}
	if err == nil {
		q.fates[number] = sent
	}
	return err
}

func (q *queueing) consume(ctx context.Context) error {
	out, err := q.anyNode().ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &q.name, MaxNumberOfMessages: 10})
	if err != nil || len(out.Messages) == 0 {
		return err
	}
	var entries []types.DeleteMessageBatchRequestEntry
	for _, m := range out.Messages {
		id, _, _ := strings.Cut(*m.Body, " ")
		if err := q.arrived(id, *m.Body); err != nil {
			return fmt.Errorf("%w: %s: message %.20s %w", errViolation, q.name, id, err)
		}
		entries = append(entries, types.DeleteMessageBatchRequestEntry{Id: &id, ReceiptHandle: m.ReceiptHandle})
	}
	done, err := q.anyNode().DeleteMessageBatch(ctx, &sqs.DeleteMessageBatchInput{QueueUrl: &q.name, Entries: entries})
	if err != nil {
		return err
	}
	for _, entry := range done.Successful {
		number, err := strconv.Atoi(*entry.Id)
		if err != nil {
			return fmt.Errorf("%w: %w", errViolation, err)
		}
		q.fates[number] = deleted
	}
	return nil
}

func (q *queueing) arrived(id, body string) error {
	number, err := strconv.Atoi(id)
	switch {
	case err != nil || number >= len(q.fates) || body != messageBody(number):
		return errors.New("was never sent with this body")
	case q.fates[number] == deleted:
		return errors.New("was deleted before")
	}
	for before := number - messageGroups; q.fifo && before >= 0; before -= messageGroups {
		if q.fates[before] == sent {
			return fmt.Errorf("has overtaken %d", before)
		}
	}
	q.fates[number] = perhapsDeleted
	return nil
}

func (q *queueing) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for number := 0; number < len(q.fates); {
		if q.fates[number] != sent {
			number++
		} else if err := q.consume(ctx); err != nil {
			return fmt.Errorf("%s: waiting for message %d: %w", q.name, number, err)
		}
	}
	q.say("%d messages of %s checked", len(q.fates), q.name)
	return nil
}
