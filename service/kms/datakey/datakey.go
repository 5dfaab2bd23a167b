// Package datakey has the data keys of resources that get many small writes, such as queues and log groups. Each write is
// stored with its sealed key.
package datakey

import (
	"fmt"
	"io"
	"maps"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/seal"
	"hive/service/kms/keystore"
)

// Key encrypts what this node writes to a resource for a while.
type Key struct {
	*seal.Box
	Sealed []byte
	ends   time.Time // by the monotonic clock
}

// Use binds a key to a resource of an account.
type Use struct {
	Account  fsm.AccountID
	Resource string
}

type keyID struct {
	Use
	master fsm.CustomerKeyID
}

// Cache reuses keys, because random nonces allow a master key to seal only 2^32 of them.
type Cache struct {
	control fsm.Source
	masters *keystore.Store
	rand    io.Reader

	mu      sync.Mutex // guards the fields below
	current map[keyID]Key
	sweepAt int // the size at which ended keys are dropped
}

// New returns an empty Cache.
func New(control fsm.Source, masters *keystore.Store, rand io.Reader) *Cache {
	return &Cache{control: control, masters: masters, rand: rand, current: map[keyID]Key{}}
}

// Current returns the key for new data, which lasts for reuse. master seals it, or the account's own key if that is nil.
func (c *Cache) Current(use Use, master *fsm.CustomerKey, reuse time.Duration) (key Key, err error) {
	id := keyID{Use: use}
	if master != nil {
		id.master = master.ID
	}
	if key, ok := c.get(id); ok {
		return key, nil
	}
	plain, err := c.masters.Draw(seal.KeySize)
	if err != nil {
		return key, err
	}
	if master != nil {
		key.Sealed, err = c.masters.Encrypt(master, plain, use.Resource)
	} else {
		err = c.control.View(func(v *fsm.View) (err error) {
			key.Sealed, err = c.masters.Seal(v, use.Account, use.Resource, plain)
			return err
		})
	}
	if err != nil {
		return key, fmt.Errorf("seal a data key: %w", err)
	}
	if key.Box, err = seal.New(plain, c.rand); err == nil {
		key.ends = time.Now().Add(reuse)
		c.put(id, key)
	}
	return key, err
}

func (c *Cache) get(id keyID) (Key, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.current[id]
	return key, time.Now().Before(key.ends)
}

func (c *Cache) put(id keyID, key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current[id] = key; len(c.current) > c.sweepAt {
		maps.DeleteFunc(c.current, func(_ keyID, key Key) bool { return time.Now().After(key.ends) })
		c.sweepAt = 2 * len(c.current)
	}
}

// Open unseals a key. It has the errors of keystore.Store.Open.
func (c *Cache) Open(use Use, sealed []byte) (box *seal.Box, err error) {
	err = c.control.View(func(v *fsm.View) error {
		plain, err := c.masters.Open(v, use.Account, use.Resource, sealed)
		if err == nil {
			box, err = seal.New(plain, c.rand)
		}
		return err
	})
	return box, err
}
