package messages

import (
	"context"
	"fmt"
	"time"

	"github.com/fxamacker/cbor/v2"

	"hive/fsm"
	"hive/internal/seal"
	"hive/service/kms/datakey"
	"hive/service/sqs/sqsfsm"
)

// messageUse binds a ciphertext to its message.
func messageUse(id sqsfsm.MessageID) string { return "message/" + string(id[:]) }

// DataKey encrypts the messages that this node sends to a queue for a while. The zero value stores them in the clear.
type DataKey struct{ key datakey.Key }

// Owned is a queue with the account whose keys encrypt it.
type Owned struct {
	Queue   sqsfsm.QueueID
	Account fsm.AccountID
}

func (q Owned) keyUse() datakey.Use {
	return datakey.Use{Account: q.Account, Resource: "queue/" + string(q.Queue)}
}

// DataKey returns the key for new messages of a queue, which lasts for reuse. master seals it, or the account's own key
// if that is nil.
func (s *Store) DataKey(q Owned, master *fsm.CustomerKey, reuse time.Duration) (DataKey, error) {
	key, err := s.keys.Current(q.keyUse(), master, reuse)
	return DataKey{key}, err
}

// Encode returns the stored form of a message's content: CBOR, encrypted with the key.
func (k DataKey) Encode(id sqsfsm.MessageID, content any) (sqsfsm.MessageContent, error) {
	data, err := cbor.Marshal(content)
	if err == nil && k.key.Box != nil {
		data, err = k.key.Seal(data, messageUse(id))
	}
	return sqsfsm.MessageContent{Key: k.key.Sealed, Data: data}, err
}

// Decoder reads the contents of a queue's messages, for one goroutine.
type Decoder struct {
	store  *Store
	queue  Owned
	permit func(context.Context, fsm.CustomerKeyID) error
	boxes  map[string]*seal.Box // by sealed key
}

// NewDecoder returns a Decoder that asks permit before it uses a customer managed key, unless permit is nil.
func (s *Store) NewDecoder(q Owned, permit func(context.Context, fsm.CustomerKeyID) error) *Decoder {
	return &Decoder{s, q, permit, map[string]*seal.Box{}}
}

// Decode reads messages, and returns what wrap makes of each. It leaves out a message that cannot be read, with the rest
// of its message group, so that it does not hold up the others. It returns an error only if none can be read.
// A message whose content is lost holds up nothing.
func Decode[Content, Out any](
	ctx context.Context, d *Decoder, taken []Received, wrap func(*Received, *Content) Out,
) (all []Out, failure error) {
	blocked := map[string]bool{}
	for i := range taken {
		m, content := &taken[i], new(Content)
		if m.Message.Group != "" && blocked[m.Message.Group] {
			continue
		}
		if err := d.decode(ctx, m, content); err != nil {
			if d.store.setAsideIfLost(ctx, d.queue.Queue, m) {
				continue
			}
			blocked[m.Message.Group], failure = true, fmt.Errorf("read message %d of %s: %w", m.Message.Seq, d.queue.Queue, err)
			continue
		}
		all = append(all, wrap(m, content))
	}
	if failure == nil || len(all) == 0 {
		return all, failure
	}
	d.store.cfg.Log.Warn("skipping messages that cannot be read", "err", failure)
	return all, nil
}

func (d *Decoder) decode(ctx context.Context, m *Received, into any) error {
	box, err := d.box(ctx, m.Content.Key)
	if err != nil {
		return err
	}
	data, err := d.store.data(ctx, m)
	if err == nil && box != nil {
		data, err = box.Open(data, messageUse(m.Message.ID))
	}
	if err != nil {
		return err
	}
	return cbor.Unmarshal(data, into)
}

func (d *Decoder) box(ctx context.Context, sealed []byte) (box *seal.Box, err error) {
	if box = d.boxes[string(sealed)]; box != nil || len(sealed) == 0 {
		return box, nil
	}
	if id, ok := fsm.KeyOf(sealed); ok && d.permit != nil {
		if err := d.permit(ctx, id); err != nil {
			return nil, err
		}
	}
	box, err = d.store.keys.Open(d.queue.keyUse(), sealed)
	d.boxes[string(sealed)] = box
	return box, err
}
