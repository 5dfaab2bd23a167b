package sqs

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/sqs/messages"
)

const managedKey = "alias/aws/sqs"

func (s *Service) keyScope(x *fsm.Queue) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: x.Account, Managed: managedKey}
}

// keyUse binds a data key to its queue, and messageUse a ciphertext to its message.
func keyUse(x *fsm.Queue) string         { return "queue/" + string(x.ID) }
func messageUse(id fsm.MessageID) string { return "message/" + string(id[:]) }

// kmsKey returns a usable key of the queue's account, or nil for the AWS managed key.
func (s *Service) kmsKey(x *fsm.Queue, name string) (key *fsm.CustomerKey, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		var ok bool
		switch key, ok = s.keyScope(x).Resolve(v, name); {
		case !ok:
			return bad("KMS.NotFoundException", "The account has no KMS key %s.", name)
		case key == nil:
		case !key.Symmetric():
			return bad("KMS.InvalidKeyUsageException", "The KMS key %s is not a symmetric encryption key.", name)
		case key.PendingImport() || key.Deletion != 0:
			return bad("KMS.InvalidStateException", "The KMS key %s is pending deletion or import.", name)
		case key.Disabled:
			return bad("KMS.DisabledException", "The KMS key %s is disabled.", name)
		}
		return nil
	})
	return key, err
}

// permitKey returns the key with a name if the caller may use it for a queue. "" needs no permission, and returns nil.
func (s *Service) permitKey(
	ctx context.Context, c *principal.Caller, x *fsm.Queue, name string, operations ...string,
) (*fsm.CustomerKey, error) {
	if name == "" {
		return nil, nil
	}
	key, err := s.kmsKey(x, name)
	if err != nil {
		return nil, err
	}
	use := principal.KeyUse{Context: map[string]string{"aws:sqs:arn": s.arn(x)}}
	if key != nil {
		use.Key = s.keyScope(x).ARN("key/" + string(key.ID))
	}
	for _, use.Operation = range operations {
		if may, err := s.cfg.MayUseKey(ctx, c, use); err != nil {
			return nil, err
		} else if !may {
			return nil, bad("KMS.AccessDeniedException", "The request requires kms:%s on the key %s.", use.Operation, name)
		}
	}
	return key, nil
}

// dataKey encrypts the messages that this node sends to a queue within its reuse period. The zero value stores them in
// the clear.
type dataKey struct {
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
	current map[dataKeyID]dataKey
	sweepAt int // the size at which ended keys are dropped
}

func (k *dataKeys) get(id dataKeyID) (dataKey, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	key := k.current[id]
	return key, time.Now().Before(key.ends)
}

func (k *dataKeys) put(id dataKeyID, key dataKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.current == nil {
		k.current = map[dataKeyID]dataKey{}
	}
	if k.current[id] = key; len(k.current) > k.sweepAt {
		maps.DeleteFunc(k.current, func(_ dataKeyID, key dataKey) bool { return time.Now().After(key.ends) })
		k.sweepAt = 2 * len(k.current)
	}
}

// dataKey returns the key for new messages of a queue. master seals it, or the account's own key if that is nil.
func (s *Service) dataKey(x *fsm.Queue, master *fsm.CustomerKey) (key dataKey, err error) {
	id := dataKeyID{queue: x.ID}
	if master != nil {
		id.key = master.ID
	} else if !x.ManagedEncryption && x.KeyName == "" {
		return dataKey{}, nil
	}
	if key, ok := s.keys.get(id); ok {
		return key, nil
	}
	plain, err := s.cfg.Keys.Draw(seal.KeySize)
	if err != nil {
		return key, err
	}
	if master != nil {
		key.sealed, err = s.cfg.Keys.Encrypt(master, plain, keyUse(x))
	} else {
		err = s.cfg.Control.View(func(v *fsm.View) (err error) {
			key.sealed, err = s.cfg.Keys.Seal(v, x.Account, keyUse(x), plain)
			return err
		})
	}
	if err != nil {
		return key, fmt.Errorf("seal a data key: %w", err)
	}
	if key.box, err = seal.New(plain, s.cfg.Rand); err == nil {
		key.ends = time.Now().Add(time.Duration(x.KeyReuse) * time.Second)
		s.keys.put(id, key)
	}
	return key, err
}

func (k dataKey) encode(id fsm.MessageID, m *content) (fsm.MessageContent, error) {
	data, err := cbor.Marshal(m)
	if err == nil && k.box != nil {
		data, err = k.box.Seal(data, messageUse(id))
	}
	return fsm.MessageContent{Key: k.sealed, Data: data}, err
}

// decoder reads the messages of one receive.
type decoder struct {
	*Service
	queue *fsm.Queue
	// caller must be allowed to use the messages' KMS keys. It is nil for messages that only move to another queue.
	caller *principal.Caller
	boxes  map[string]*seal.Box // by sealed key
}

func (s *Service) newDecoder(x *fsm.Queue, c *principal.Caller) *decoder {
	return &decoder{s, x, c, map[string]*seal.Box{}}
}

func (d *decoder) decode(ctx context.Context, m *messages.Received) (*content, error) {
	box, err := d.box(ctx, m.Content.Key)
	if err != nil {
		return nil, err
	}
	data, err := d.cfg.Messages.Data(ctx, m)
	if err == nil && box != nil {
		data, err = box.Open(data, messageUse(m.Message.ID))
	}
	out := new(content)
	if err == nil {
		err = cbor.Unmarshal(data, out)
	}
	if err != nil {
		return nil, fmt.Errorf("read message %d of %s: %w", m.Message.Seq, d.queue.ID, err)
	}
	return out, nil
}

func (d *decoder) box(ctx context.Context, sealed []byte) (box *seal.Box, err error) {
	if box = d.boxes[string(sealed)]; box != nil || len(sealed) == 0 {
		return box, nil
	}
	if id, ok := fsm.KeyOf(sealed); ok && d.caller != nil {
		if _, err := d.permitKey(ctx, d.caller, d.queue, string(id), "Decrypt"); err != nil {
			return nil, err
		}
	}
	err = d.cfg.Control.View(func(v *fsm.View) error {
		plain, err := d.cfg.Keys.Open(v, d.queue.Account, keyUse(d.queue), sealed)
		if err == nil {
			box, err = seal.New(plain, d.cfg.Rand)
		}
		return err
	})
	d.boxes[string(sealed)] = box
	return box, err
}
