package messages

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"hive/fsm"
	"hive/internal/seal"
)

// keyUse binds a data key to its queue, and messageUse a ciphertext to its message.
func keyUse(q fsm.QueueID) string        { return "queue/" + string(q) }
func messageUse(id fsm.MessageID) string { return "message/" + string(id[:]) }

// DataKey encrypts the messages that this node sends to a queue for a while. The zero value stores them in the clear.
type DataKey struct {
	box    *seal.Box
	sealed []byte
	ends   time.Time // by the monotonic clock
}

type dataKeyID struct {
	queue fsm.QueueID
	key   fsm.CustomerKeyID
}

// dataKeys are reused, because random nonces allow a key to seal only 2^32 others.
type dataKeys struct {
	mu      sync.Mutex // guards the fields below
	current map[dataKeyID]DataKey
	sweepAt int // the size at which ended keys are dropped
}

func (k *dataKeys) get(id dataKeyID) (DataKey, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	key := k.current[id]
	return key, time.Now().Before(key.ends)
}

func (k *dataKeys) put(id dataKeyID, key DataKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.current == nil {
		k.current = map[dataKeyID]DataKey{}
	}
	if k.current[id] = key; len(k.current) > k.sweepAt {
		maps.DeleteFunc(k.current, func(_ dataKeyID, key DataKey) bool { return time.Now().After(key.ends) })
		k.sweepAt = 2 * len(k.current)
	}
}

// Owned is a queue with the account whose keys encrypt it.
type Owned struct {
	Queue   fsm.QueueID
	Account fsm.AccountID
}

// DataKey returns the key for new messages of a queue, which lasts for reuse. master seals it, or the account's own key
// if that is nil.
func (s *Store) DataKey(q Owned, master *fsm.CustomerKey, reuse time.Duration) (key DataKey, err error) {
	id := dataKeyID{queue: q.Queue}
	if master != nil {
		id.key = master.ID
	}
	if key, ok := s.keys.get(id); ok {
		return key, nil
	}
	plain, err := s.cfg.Keys.Draw(seal.KeySize)
	if err != nil {
		return key, err
	}
	if master != nil {
		key.sealed, err = s.cfg.Keys.Encrypt(master, plain, keyUse(q.Queue))
	} else {
		err = s.cfg.Control.View(func(v *fsm.View) (err error) {
			key.sealed, err = s.cfg.Keys.Seal(v, q.Account, keyUse(q.Queue), plain)
			return err
		})
	}
	if err != nil {
		return key, fmt.Errorf("seal a data key: %w", err)
	}
	if key.box, err = seal.New(plain, s.cfg.Rand); err == nil {
		key.ends = time.Now().Add(reuse)
		s.keys.put(id, key)
	}
	return key, err
}

// Encode returns the stored form of a message's content: CBOR, encrypted with the key.
func (k DataKey) Encode(id fsm.MessageID, content any) (fsm.MessageContent, error) {
	data, err := cbor.Marshal(content)
	if err == nil && k.box != nil {
		data, err = k.box.Seal(data, messageUse(id))
	}
	return fsm.MessageContent{Key: k.sealed, Data: data}, err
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
	err = d.store.cfg.Control.View(func(v *fsm.View) error {
		plain, err := d.store.cfg.Keys.Open(v, d.queue.Account, keyUse(d.queue.Queue), sealed)
		if err == nil {
			box, err = seal.New(plain, d.store.cfg.Rand)
		}
		return err
	})
	d.boxes[string(sealed)] = box
	return box, err
}
