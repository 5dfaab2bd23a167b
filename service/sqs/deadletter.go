package sqs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"hive/fsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

type redrivePolicy struct {
	Target      string      `json:"deadLetterTargetArn"`
	MaxReceives json.Number `json:"maxReceiveCount"` // also accepts a number in a string
}

type redriveAllowPolicy struct {
	Permission string   `json:"redrivePermission"`
	Sources    []string `json:"sourceQueueArns,omitempty"`
}

func readJSON(text string, into any) bool {
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(into) == nil && !d.More()
}

func writeJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // the two policies have only strings and valid numbers
	}
	return string(text)
}

func (s *Service) redrivePolicyOf(x *sqsfsm.Queue) string {
	if x.DeadLetterQueue == "" {
		return ""
	}
	target := sqsfsm.QueueARN(s.cfg.Region, x.Account, x.DeadLetterQueue)
	return writeJSON(redrivePolicy{target, json.Number(decimal(x.MaxReceives))})
}

func redriveAllowPolicyOf(x *sqsfsm.Queue) string {
	if x.RedrivePermission == "" {
		return ""
	}
	return writeJSON(redriveAllowPolicy{x.RedrivePermission, x.RedriveSources})
}

func (s *Service) setRedrivePolicy(v *fsm.View, x *sqsfsm.Queue, text string) error {
	if x.DeadLetterQueue, x.MaxReceives = "", 0; text == "" {
		return nil
	}
	refuse := func(reason string) error { return invalidValue(text, "RedrivePolicy", reason) }
	var p redrivePolicy
	if !readJSON(text, &p) {
		return refuse("Redrive policy is not a valid JSON map with deadLetterTargetArn and maxReceiveCount.")
	}
	target, found := sqsfsm.QueueByARN(v, s.cfg.Region, x.Account, p.Target)
	switch count, err := strconv.ParseInt(string(p.MaxReceives), 10, 64); {
	case p.Target == "":
		return refuse("Redrive policy does not contain mandatory attribute: deadLetterTargetArn.")
	case p.MaxReceives == "":
		return refuse("Redrive policy does not contain mandatory attribute: maxReceiveCount.")
	case err != nil || count < 1 || count > 1000:
		return refuse("Invalid value for maxReceiveCount: valid values are from 1 to 1000 both inclusive.")
	case !found:
		return refuse("Dead letter target does not exist.")
	case target.Name == x.Name:
		return refuse("A queue cannot be its own dead-letter queue.")
	case target.FIFO() != x.FIFO():
		return refuse("Dead-letter queue must be same type of queue as the source.")
	case !target.AcceptsDeadLetters(s.arn(x)):
		return refuse("The RedriveAllowPolicy of the dead-letter queue does not allow this source queue.")
	default:
		x.DeadLetterQueue, x.MaxReceives = target.Name, count
		return nil
	}
}

const (
	maxRedriveSources = 10
	maxARN            = 200
)

func setRedriveAllowPolicy(x *sqsfsm.Queue, text string) error {
	var p redriveAllowPolicy
	refuse := func(reason string) error { return invalidValue(text, "RedriveAllowPolicy", reason) }
	switch {
	case text == "":
	case !readJSON(text, &p) || !slices.Contains([]string{"allowAll", "denyAll", "byQueue"}, p.Permission):
		return refuse("It must be a JSON map whose redrivePermission is allowAll, denyAll or byQueue.")
	case (p.Permission == "byQueue") != (len(p.Sources) > 0) || len(p.Sources) > maxRedriveSources:
		return refuse("Specify 1 to 10 sourceQueueArns with byQueue, and none otherwise.")
	case slices.ContainsFunc(p.Sources, func(arn string) bool { return !strings.HasPrefix(arn, "arn:aws:sqs:") || len(arn) > maxARN }):
		return refuse("sourceQueueArns must be the ARNs of queues.")
	}
	x.RedrivePermission, x.RedriveSources = p.Permission, p.Sources
	return nil
}

// moveDeadLetters moves the messages that have been received too often, and returns the others. Without a dead-letter
// queue that accepts them, they stay in their queue.
func (s *Service) moveDeadLetters(ctx context.Context, x *sqsfsm.Queue, taken []messages.Received) ([]messages.Received, error) {
	exhausted := func(m messages.Received) bool { return x.DeadLetterQueue != "" && m.Message.Receives > x.MaxReceives }
	if !slices.ContainsFunc(taken, exhausted) {
		return taken, nil
	}
	target, err := s.byName(x.Account, x.DeadLetterQueue)
	if err != nil || target == nil || !target.AcceptsDeadLetters(s.arn(x)) {
		return taken, err
	}
	dead := slices.DeleteFunc(slices.Clone(taken), func(m messages.Received) bool { return !exhausted(m) })
	all, err := s.newDecoder(x, nil).decodeAll(ctx, dead)
	if err == nil {
		err = s.transfer(ctx, x, target, all, true)
	}
	if err == nil && len(all) == len(dead) {
		return slices.DeleteFunc(taken, exhausted), nil
	}
	// They are tried again after their visibility timeout. Until then, nothing may overtake them in their groups.
	s.cfg.Log.Warn("cannot move all dead letters", "queue", x.ID, "to", target.ID, "err", err)
	return slices.DeleteFunc(taken, func(m messages.Received) bool {
		sameGroup := func(other messages.Received) bool { return other.Message.Group == m.Message.Group }
		return exhausted(m) || x.FIFO() && slices.ContainsFunc(dead, sameGroup)
	}), nil
}

// byName returns a queue, or nil.
func (s *Service) byName(account fsm.AccountID, name string) (found *sqsfsm.Queue, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		if x, ok := sqsfsm.Queues.Get(v, sqsfsm.QueueKey(account, name)); ok {
			found = &x
		}
		return nil
	})
	return found, err
}

// transfer moves received messages to another queue, which may be in another index group. It adds them there before it
// deletes them here. If it is interrupted, they become visible again, and the next attempt is deduplicated.
func (s *Service) transfer(ctx context.Context, from, to *sqsfsm.Queue, all []incoming, dead bool) error {
	batch := messages.Batch{Owned: owned(to), Moved: dead, Relayed: true}
	var handles []sqsfsm.MessageHandle
	for _, m := range all {
		stored, err := s.moved(from, to, m, dead)
		if err != nil {
			return err
		}
		stored.Once = fmt.Sprintf("%s%s %d %x", onceMoved, from.ID, m.Message.Seq, m.Message.ID)
		batch.Messages, handles = append(batch.Messages, stored), append(handles, m.Message.Handle())
	}
	if err := s.cfg.Messages.Send(ctx, batch); err != nil {
		return err
	}
	return s.cfg.Messages.Drop(ctx, from.ID, handles)
}

// moved returns a message's record in its next queue. A dead letter stays the same message, and a redriven one is new.
func (s *Service) moved(from, to *sqsfsm.Queue, m incoming, dead bool) (stored sqsfsm.NewMessage, err error) {
	next := &outgoing{content: *m.content, handle: m.Message.Handle()}
	if next.Source = from.Name; !dead {
		next.Source, next.delay = "", to.Delay
		if next.handle.ID, err = s.newMessageID(); err != nil {
			return stored, err
		}
	}
	if to.FIFO() {
		next.Deduplication = uuid.UUID(m.Message.ID).String()
	}
	// A message keeps its customer managed key, or else a move would get around that key's policy.
	var master *fsm.CustomerKey
	if id, ok := fsm.KeyOf(m.Content.Key); ok {
		master, err = s.kmsKey(to, string(id))
	} else if to.KeyName != "" {
		master, err = s.kmsKey(to, to.KeyName)
	}
	if err != nil {
		return stored, err
	}
	if stored, err = s.newMessage(to, master, next); dead {
		stored.Receives, stored.FirstReceive = m.Message.Receives-1, m.Message.FirstReceive
		if !to.FIFO() { // as in AWS, its retention still counts from when it was sent
			stored.Sent = m.Message.Sent
		}
	}
	return stored, err
}
