package sqs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// outgoing is a valid message of a request.
type outgoing struct {
	content
	delay  int64 // seconds
	handle sqsfsm.MessageHandle
}

// SendMessage adds a message to a queue.
func (s *Service) SendMessage(
	ctx context.Context, c *principal.Caller, in *sdk.SendMessageInput,
) (*sdk.SendMessageOutput, error) {
	x, err := s.queue(c, *in.QueueUrl)
	if err != nil {
		return nil, err
	}
	m, refusal := readEntry(&x, &types.SendMessageBatchRequestEntry{
		MessageBody: in.MessageBody, DelaySeconds: in.DelaySeconds,
		MessageAttributes: in.MessageAttributes, MessageSystemAttributes: in.MessageSystemAttributes,
		MessageGroupId: in.MessageGroupId, MessageDeduplicationId: in.MessageDeduplicationId,
	})
	if refusal != nil {
		return nil, refusal
	}
	if err := s.send(ctx, c, &x, []*outgoing{m}); err != nil {
		return nil, err
	}
	sent := m.result(nil)
	return &sdk.SendMessageOutput{
		MessageId: sent.MessageId, SequenceNumber: sent.SequenceNumber, MD5OfMessageBody: sent.MD5OfMessageBody,
		MD5OfMessageAttributes: sent.MD5OfMessageAttributes, MD5OfMessageSystemAttributes: sent.MD5OfMessageSystemAttributes,
	}, nil
}

// SendMessageBatch adds the valid messages of a batch to a queue, in one write.
func (s *Service) SendMessageBatch(
	ctx context.Context, c *principal.Caller, in *sdk.SendMessageBatchInput,
) (*sdk.SendMessageBatchOutput, error) {
	x, err := s.queue(c, *in.QueueUrl)
	if err != nil {
		return nil, err
	}
	ids, err := checkBatch("SendMessageBatch", in.Entries, func(e types.SendMessageBatchRequestEntry) string { return *e.Id })
	if err != nil {
		return nil, err
	}
	all, refused := make([]*outgoing, len(ids)), make(outcomes, len(ids))
	var valid []*outgoing
	var size int64
	for i := range in.Entries {
		if refusal := new(outgoing).readOrder(&x, &in.Entries[i]); refusal != nil && x.FIFO() {
			return nil, refusal // as in AWS, the others do not overtake it
		}
		if all[i], refused[i] = readEntry(&x, &in.Entries[i]); refused[i] == nil {
			valid, size = append(valid, all[i]), size+all[i].size()
		} else {
			size += int64(len(*in.Entries[i].MessageBody))
		}
	}
	if size > maxSize {
		return nil, bad("AWS.SimpleQueueService.BatchRequestTooLong",
			"Batch requests cannot be longer than %d bytes. You have sent %d bytes.", maxSize, size)
	}
	if len(valid) > 0 {
		if err := s.send(ctx, c, &x, valid); err != nil {
			return nil, err
		}
	}
	out := &sdk.SendMessageBatchOutput{}
	out.Successful, out.Failed = split(refused, ids, func(i int) types.SendMessageBatchResultEntry { return all[i].result(&ids[i]) })
	return out, nil
}

const traceHeader = "AWSTraceHeader"

func (m *outgoing) result(id *string) types.SendMessageBatchResultEntry {
	out := types.SendMessageBatchResultEntry{
		Id: id, MessageId: aws.String(uuid.UUID(m.handle.ID).String()),
		MD5OfMessageBody: digest([]byte(m.Body)), MD5OfMessageAttributes: attributesDigest(m.Attributes),
	}
	if m.Trace != "" {
		out.MD5OfMessageSystemAttributes = attributesDigest([]attribute{{traceHeader, "String", []byte(m.Trace)}})
	}
	if m.handle.Seq != 0 {
		out.SequenceNumber = aws.String(sequenceNumber(m.handle.Seq))
	}
	return out
}

// sequenceNumber has 20 digits like AWS's, so it sorts as text too.
func sequenceNumber(seq uint64) string { return strconv.FormatUint(1e19+seq, 10) }

func readEntry(x *sqsfsm.Queue, in *types.SendMessageBatchRequestEntry) (m *outgoing, refusal *protocol.Error) {
	m = &outgoing{content: content{Body: *in.MessageBody}}
	if m.Attributes, refusal = readAttributes(in.MessageAttributes); refusal != nil {
		return nil, refusal
	}
	if m.Trace, refusal = readTrace(in.MessageSystemAttributes); refusal != nil {
		return nil, refusal
	}
	m.delay = protocol.Given(in.DelaySeconds, x.Delay)
	switch {
	case m.Body == "":
		return nil, missing("MessageBody")
	case m.size() > x.MaxSize:
		return nil, invalid("One or more parameters are invalid. Reason: Message must be shorter than %d bytes.", x.MaxSize)
	case !validText(m.Body):
		return nil, bad("InvalidMessageContents",
			"Invalid binary character was found in the message body, the set of allowed characters is %s", allowedCharacters)
	case m.delay < 0 || m.delay > maxDelay:
		return nil, invalidValue(decimal(m.delay), "DelaySeconds", "DelaySeconds must be >= 0 and <= 900.")
	case x.FIFO() && in.DelaySeconds > 0:
		return nil, invalidValue(decimal(m.delay), "DelaySeconds", notForQueueType)
	case x.FIFO():
		m.delay = x.Delay
	}
	return m, m.readOrder(x, in)
}

const (
	notForQueueType = "The request include parameter that is not valid for this queue type."
	maxTrace        = 1024
)

func readTrace(given map[string]types.MessageSystemAttributeValue) (trace string, refusal *protocol.Error) {
	for name, value := range given {
		trace = aws.ToString(value.StringValue)
		if name != traceHeader {
			return "", invalid("Message system attribute name '%.256s' is invalid.", name)
		}
		if *value.DataType != "String" || trace == "" || len(trace) > maxTrace || !validText(trace) {
			return "", invalidValue(trace, traceHeader, "It must be a String of 1 to 1024 characters.")
		}
	}
	return trace, nil
}

// printable is the form of the IDs of message groups, deduplication and receive attempts.
var printable = regexp.MustCompile(`^[!-~]{1,128}$`)

func checkPrintable(parameter string, value *string) *protocol.Error {
	if value == nil || printable.MatchString(*value) {
		return nil
	}
	return invalidValue(*value, parameter,
		parameter+" can only include alphanumeric and punctuation characters. 1 to 128 in length.")
}

// readOrder sets the message's group and deduplication ID.
func (m *outgoing) readOrder(x *sqsfsm.Queue, in *types.SendMessageBatchRequestEntry) *protocol.Error {
	m.Group, m.Deduplication = aws.ToString(in.MessageGroupId), aws.ToString(in.MessageDeduplicationId)
	switch {
	case !x.FIFO() && in.MessageDeduplicationId != nil:
		return invalidValue(m.Deduplication, "MessageDeduplicationId", notForQueueType)
	case !x.FIFO():
	case in.MessageGroupId == nil:
		return missing("MessageGroupId")
	case in.MessageDeduplicationId == nil && !x.ContentDeduplication:
		return invalid("The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly")
	case in.MessageDeduplicationId == nil:
		sum := sha256.Sum256([]byte(m.Body))
		m.Deduplication = hex.EncodeToString(sum[:])
	}
	if refusal := checkPrintable("MessageGroupId", in.MessageGroupId); refusal != nil {
		return refusal
	}
	return checkPrintable("MessageDeduplicationId", in.MessageDeduplicationId)
}

// The first letter of a deduplication key tells its kind. A space cannot be in the IDs that follow.
const (
	onceSent     = "s"
	onceReceived = "r"
	onceMoved    = "m"
)

// send stores messages and sets their handles.
func (s *Service) send(ctx context.Context, c *principal.Caller, x *sqsfsm.Queue, all []*outgoing) error {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	master, err := s.permitKey(ctx, c, x, x.KeyName, "GenerateDataKey", "Decrypt")
	if err != nil {
		return err
	}
	batch := messages.Batch{Owned: owned(x), Relayed: c.Delivery != nil && c.Delivery.Name == principal.TopicService}
	for _, m := range all {
		m.Sender = c.UserID
		if m.handle.ID, err = s.newMessageID(); err != nil {
			return err
		}
		stored, err := s.newMessage(x, master, m)
		if err != nil {
			return err
		}
		if x.GroupDeduplication {
			stored.Once = onceSent + m.Deduplication + " " + m.Group
		} else if x.FIFO() {
			stored.Once = onceSent + m.Deduplication
		}
		batch.Messages = append(batch.Messages, stored)
	}
	if !x.FIFO() {
		return translate(s.cfg.Messages.Send(ctx, batch))
	}
	handles, err := s.cfg.Messages.SendOnce(ctx, batch)
	for i, h := range handles {
		all[i].handle = h
	}
	return translate(err)
}

func (s *Service) newMessageID() (sqsfsm.MessageID, error) {
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	if err != nil {
		return sqsfsm.MessageID{}, fmt.Errorf("generate a message ID: %w", err)
	}
	return sqsfsm.MessageID(id), nil
}

// newMessage returns the record of a message, encrypted under master as far as the queue's settings say.
func (s *Service) newMessage(x *sqsfsm.Queue, master *fsm.CustomerKey, m *outgoing) (stored sqsfsm.NewMessage, err error) {
	stored.ID, stored.Sent = m.handle.ID, s.now()
	if m.delay > 0 {
		stored.Visible = stored.Sent + m.delay*1000
	}
	if x.FIFO() {
		stored.Group = m.Group
	}
	key, err := s.dataKey(x, master)
	if err == nil {
		stored.Content, err = key.Encode(stored.ID, &m.content)
	}
	return stored, err
}
