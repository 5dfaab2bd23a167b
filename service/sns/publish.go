package sns

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// Publish stores a message, which is then delivered to the topic's subscribers.
func (s *Service) Publish(ctx context.Context, c *principal.Caller, in *sdk.PublishInput) (*sdk.PublishOutput, error) {
	switch {
	case in.PhoneNumber != nil:
		return nil, invalid("PhoneNumber", "SMS is not supported.")
	case (in.TopicArn == nil) == (in.TargetArn == nil):
		return nil, invalid("TopicArn or TargetArn", "Specify one of them.")
	}
	x, err := s.topic(c, *cmp.Or(in.TopicArn, in.TargetArn))
	if err != nil {
		return nil, err
	}
	n, refusal := readEntry(&x, &types.PublishBatchRequestEntry{
		Message: in.Message, Subject: in.Subject, MessageStructure: in.MessageStructure, MessageAttributes: in.MessageAttributes,
		MessageGroupId: in.MessageGroupId, MessageDeduplicationId: in.MessageDeduplicationId,
	})
	if refusal != nil {
		return nil, refusal
	}
	err = s.publish(ctx, c, &x, []*notification{n})
	return &sdk.PublishOutput{MessageId: aws.String(n.id()), SequenceNumber: operation.Optional(n.sequenceNumber())}, err
}

// topic is find without asking the leader. Like the caller's policies, the record is current when the request has been
// authenticated.
func (s *Service) topic(c *principal.Caller, arn string) (x snsfsm.Topic, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		x, err = s.find(v, c.Account, arn)
		return err
	})
	return x, err
}

const maxBatch = 10

var entryID = regexp.MustCompile(`^[A-Za-z0-9_-]{1,80}$`)

func checkBatch(entries []types.PublishBatchRequestEntry) error {
	switch {
	case len(entries) == 0:
		return bad("EmptyBatchRequest", "The batch request doesn't contain any entries.")
	case len(entries) > maxBatch:
		return bad("TooManyEntriesInBatchRequest", "The batch request contains more entries than permissible.")
	}
	total := 0
	for i, e := range entries {
		if !entryID.MatchString(*e.Id) {
			return bad("InvalidBatchEntryId", "The Id of a batch entry in a batch request contains an impermissible character.")
		}
		if slices.ContainsFunc(entries[:i], func(other types.PublishBatchRequestEntry) bool { return *other.Id == *e.Id }) {
			return bad("BatchEntryIdsNotDistinct", "Two or more batch entries in the request have the same Id.")
		}
		total += sizeOf(&e)
	}
	if total > maxSize {
		return bad("BatchRequestTooLong", "The length of all the messages put together is more than the limit.")
	}
	return nil
}

// PublishBatch stores the valid messages of a batch in one write.
func (s *Service) PublishBatch(
	ctx context.Context, c *principal.Caller, in *sdk.PublishBatchInput,
) (*sdk.PublishBatchOutput, error) {
	x, err := s.topic(c, *in.TopicArn)
	if err := cmp.Or(err, checkBatch(in.PublishBatchRequestEntries)); err != nil {
		return nil, err
	}
	out := &sdk.PublishBatchOutput{Successful: []types.PublishBatchResultEntry{}, Failed: []types.BatchResultErrorEntry{}}
	var valid []*notification
	for _, e := range in.PublishBatchRequestEntries {
		if refusal := new(notification).readOrder(&x, &e); refusal != nil && x.FIFO() {
			return nil, refusal // as in AWS, the others do not overtake it
		}
		if n, refusal := readEntry(&x, &e); refusal != nil {
			out.Failed = append(out.Failed, types.BatchResultErrorEntry{Id: e.Id, Code: &refusal.Code, Message: &refusal.Message, SenderFault: true})
		} else {
			valid, out.Successful = append(valid, n), append(out.Successful, types.PublishBatchResultEntry{Id: e.Id})
		}
	}
	if len(valid) > 0 {
		err = s.publish(ctx, c, &x, valid)
	}
	for i, n := range valid {
		out.Successful[i].MessageId, out.Successful[i].SequenceNumber = aws.String(n.id()), operation.Optional(n.sequenceNumber())
	}
	return out, err
}

// publish adds messages to the topic's queue, and sets their IDs.
func (s *Service) publish(ctx context.Context, c *principal.Caller, x *snsfsm.Topic, all []*notification) error {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	master, err := s.permitKey(ctx, c, x)
	if err != nil {
		return err
	}
	for _, n := range all {
		id, err := s.newUUID()
		if err != nil {
			return err
		}
		n.ID, n.Time, n.master = sqsfsm.MessageID(id), s.now(), master
	}
	batch, err := s.newBatch(messages.Owned{Queue: x.ID, Account: x.Account}, all, x.FIFO())
	if err != nil {
		return err
	}
	if x.FIFO() {
		err = s.publishOnce(ctx, x, batch, all)
	} else {
		err = s.cfg.Messages.Send(ctx, batch)
	}
	if err == nil {
		s.count(x, "NumberOfMessagesPublished", len(all))
	}
	return translate(err)
}

func (s *Service) publishOnce(ctx context.Context, x *snsfsm.Topic, batch messages.Batch, all []*notification) error {
	for i, n := range all {
		if batch.Messages[i].Once = n.Deduplication; x.Attributes["FifoThroughputScope"] == "MessageGroup" {
			batch.Messages[i].Once += " " + n.Group
		}
	}
	handles, err := s.cfg.Messages.SendOnce(ctx, batch)
	for i, h := range handles {
		all[i].ID, all[i].Seq = h.ID, h.Seq
	}
	return err
}

const keyReuse = 5 * time.Minute

// newBatch returns the records of messages for the queue of a topic or a subscription. They are always encrypted.
func (s *Service) newBatch(q messages.Owned, all []*notification, ordered bool) (messages.Batch, error) {
	batch := messages.Batch{Owned: q}
	for _, n := range all {
		key, err := s.cfg.Messages.DataKey(q, n.master, keyReuse)
		if err != nil {
			return batch, err
		}
		m := sqsfsm.NewMessage{Message: sqsfsm.Message{ID: n.ID, Sent: n.Time}}
		if m.Content, err = key.Encode(n.ID, n); err != nil {
			return batch, err
		}
		if ordered {
			m.Group = n.Group
		}
		batch.Messages = append(batch.Messages, m)
	}
	return batch, nil
}

// permitKey returns the topic's customer managed key if the caller may use it, or nil if it has none.
func (s *Service) permitKey(ctx context.Context, c *principal.Caller, x *snsfsm.Topic) (key *fsm.CustomerKey, err error) {
	name, fault := x.Attributes["KmsMasterKeyId"], fsm.KeyUsable
	if name == "" {
		return nil, nil
	}
	scope := fsm.KeyScope{Region: s.cfg.Region, Account: x.Account, Managed: "alias/aws/sns"}
	err = s.cfg.Control.View(func(v *fsm.View) error { key, fault = scope.Usable(v, name); return nil })
	use := principal.KeyUse{Context: map[string]string{"aws:sns:topicArn": s.arn(x)}}
	switch {
	case err != nil:
		return nil, err
	case fault == fsm.KeyMissing:
		return nil, bad("KMSNotFound", "The KMS key %s %s.", name, fault)
	case fault == fsm.KeyDisabled:
		return nil, bad("KMSDisabled", "The KMS key %s %s.", name, fault)
	case fault != fsm.KeyUsable:
		return nil, bad("KMSInvalidState", "The KMS key %s %s.", name, fault)
	case key != nil:
		use.Key = scope.ARN("key/" + string(key.ID))
	}
	for _, use.Operation = range []string{"GenerateDataKey", "Decrypt"} {
		if may, err := s.cfg.MayUseKey(ctx, c, use); err != nil {
			return nil, err
		} else if !may {
			return nil, bad("KMSAccessDenied", "The request requires kms:%s on the key %s.", use.Operation, name)
		}
	}
	return key, nil
}

func (n *notification) id() string { return uuid.UUID(n.ID).String() }

// sequenceNumber has 20 digits like AWS's. It is "" for a message of a standard topic.
func (n *notification) sequenceNumber() string {
	if n.Seq == 0 {
		return ""
	}
	return strconv.FormatUint(1e19+n.Seq, 10)
}
