package sqs

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net/http"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// A receipt handle is base64 of: 8 bytes sequence number | 16 bytes message ID | 8 bytes receipt | the queue's ID.
const receiptSize = 32

func receiptHandle(q sqsfsm.QueueID, r messages.Receipt) string {
	b := append(binary.BigEndian.AppendUint64(nil, r.Seq), r.ID[:]...)
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint64(b, r.Receipt), q...))
}

// readReceipts parses the handles of a queue's messages.
func readReceipts(q sqsfsm.QueueID, handles []string) ([]messages.Receipt, outcomes) {
	all, refused := make([]messages.Receipt, len(handles)), make(outcomes, len(handles))
	for i, handle := range handles {
		b, err := base64.RawURLEncoding.DecodeString(handle)
		if err != nil || len(b) < receiptSize || sqsfsm.QueueID(b[receiptSize:]) != q {
			refused[i] = protocol.Errorf(http.StatusNotFound, "ReceiptHandleIsInvalid",
				`The input receipt handle "%.200s" is not a valid receipt handle.`, handle)
			continue
		}
		all[i].Seq, all[i].ID = binary.BigEndian.Uint64(b), sqsfsm.MessageID(b[8:24])
		all[i].Receipt = binary.BigEndian.Uint64(b[24:])
	}
	return all, refused
}

// DeleteMessage deletes a received message.
func (s *Service) DeleteMessage(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteMessageInput,
) (*sdk.DeleteMessageOutput, error) {
	refused, err := s.delete(ctx, c, *in.QueueUrl, []string{*in.ReceiptHandle})
	return &sdk.DeleteMessageOutput{}, refused.only(err)
}

// DeleteMessageBatch deletes received messages in one write.
func (s *Service) DeleteMessageBatch(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteMessageBatchInput,
) (*sdk.DeleteMessageBatchOutput, error) {
	type entry = types.DeleteMessageBatchRequestEntry
	ids, err := checkBatch("DeleteMessageBatch", in.Entries, func(e entry) string { return *e.Id })
	if err != nil {
		return nil, err
	}
	refused, err := s.delete(ctx, c, *in.QueueUrl, operation.Each(in.Entries, func(e entry) string { return *e.ReceiptHandle }))
	out := &sdk.DeleteMessageBatchOutput{}
	out.Successful, out.Failed = split(refused, ids, func(i int) types.DeleteMessageBatchResultEntry {
		return types.DeleteMessageBatchResultEntry{Id: &ids[i]}
	})
	return out, err
}

// delete accepts any handle that a standard queue has issued for a message. A FIFO queue refuses one whose visibility
// timeout has ended, as in AWS, because another consumer may have the message group by then.
func (s *Service) delete(ctx context.Context, c *principal.Caller, url string, handles []string) (outcomes, error) {
	x, err := s.queue(c, url)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	receipts, refused := readReceipts(x.ID, handles)
	if x.FIFO() {
		standing, err := s.cfg.Messages.Check(ctx, x.ID, receipts)
		if err != nil {
			return nil, translate(err)
		}
		for i, now := range standing {
			if now.Message != nil && (!now.Latest || !now.Message.Hidden(s.now())) {
				refused[i] = invalidValue(handles[i], "ReceiptHandle", "The receipt handle has expired.")
			}
		}
	}
	var valid []sqsfsm.MessageHandle
	for i, r := range receipts {
		if refused[i] == nil {
			valid = append(valid, r.MessageHandle)
		}
	}
	if len(valid) > 0 {
		err = s.cfg.Messages.Delete(ctx, x.ID, valid)
	}
	return refused, translate(err)
}

type visibilityEntry = types.ChangeMessageVisibilityBatchRequestEntry

// ChangeMessageVisibility sets how much longer a received message stays in flight.
func (s *Service) ChangeMessageVisibility(
	ctx context.Context, c *principal.Caller, in *sdk.ChangeMessageVisibilityInput,
) (*sdk.ChangeMessageVisibilityOutput, error) {
	entry := visibilityEntry{ReceiptHandle: in.ReceiptHandle, VisibilityTimeout: in.VisibilityTimeout}
	refused, err := s.changeVisibility(ctx, c, *in.QueueUrl, []visibilityEntry{entry})
	return &sdk.ChangeMessageVisibilityOutput{}, refused.only(err)
}

// ChangeMessageVisibilityBatch is ChangeMessageVisibility for several messages, in one write.
func (s *Service) ChangeMessageVisibilityBatch(
	ctx context.Context, c *principal.Caller, in *sdk.ChangeMessageVisibilityBatchInput,
) (*sdk.ChangeMessageVisibilityBatchOutput, error) {
	ids, err := checkBatch("ChangeMessageVisibilityBatch", in.Entries, func(e visibilityEntry) string { return *e.Id })
	if err != nil {
		return nil, err
	}
	refused, err := s.changeVisibility(ctx, c, *in.QueueUrl, in.Entries)
	out := &sdk.ChangeMessageVisibilityBatchOutput{}
	out.Successful, out.Failed = split(refused, ids, func(i int) types.ChangeMessageVisibilityBatchResultEntry {
		return types.ChangeMessageVisibilityBatchResultEntry{Id: &ids[i]}
	})
	return out, err
}

func (s *Service) changeVisibility(
	ctx context.Context, c *principal.Caller, url string, entries []visibilityEntry,
) (outcomes, error) {
	x, err := s.queue(c, url)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	handles := operation.Each(entries, func(e visibilityEntry) string { return *e.ReceiptHandle })
	for { // a conflict leaves one more entry refused, so this ends
		receipts, refused := readReceipts(x.ID, handles)
		standing, err := s.cfg.Messages.Check(ctx, x.ID, receipts)
		if err != nil {
			return nil, translate(err)
		}
		var changes []sqsfsm.VisibilityChange
		for i, r := range receipts {
			if refused[i] != nil {
				continue
			}
			change := sqsfsm.VisibilityChange{MessageHandle: r.MessageHandle, Receipt: r.Receipt}
			if change.Until, refused[i] = s.hiddenUntil(entries[i], standing[i]); refused[i] == nil {
				changes = append(changes, change)
			}
		}
		if err := s.cfg.Messages.Hide(ctx, x.ID, changes); !errors.Is(err, fsm.ErrConflict) {
			return refused, translate(err)
		}
	}
}

func (s *Service) hiddenUntil(e visibilityEntry, standing messages.Standing) (int64, *protocol.Error) {
	now, seconds := s.now(), protocol.Given(e.VisibilityTimeout, 0)
	switch until := now + seconds*1000; {
	case seconds < 0 || seconds > maxVisibility:
		return 0, invalidValue(decimal(seconds), "VisibilityTimeout", "Must be between 0 and 43200.")
	case !standing.Latest:
		return 0, invalidValue(*e.ReceiptHandle, "ReceiptHandle",
			"Message does not exist or is not available for visibility timeout change.")
	case standing.Message.Group != "" && !standing.Message.Hidden(now):
		return 0, invalidValue(*e.ReceiptHandle, "ReceiptHandle", "The receipt handle has expired.")
	case (until-standing.Message.LastReceive)/1000 > maxVisibility:
		return 0, invalidValue(decimal(seconds), "VisibilityTimeout",
			"Total VisibilityTimeout for the message is beyond the limit [43200 seconds]")
	default:
		return until, nil
	}
}
