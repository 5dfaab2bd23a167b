// Package keystore keeps the keys with which accounts encrypt their data at rest. It makes data keys, seals them with the account's
// key, and opens them again. It never encrypts data itself, stores no data key, and decides about no permission.
//
// DESIGN.md explains the hierarchy of keys.
package keystore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/seal"
)

// These are the causes of errors that a caller can act on.
var (
	// ErrNone means that the account has no key yet. Create makes one.
	ErrNone = errors.New("the account has no key in the key store")
	// ErrLost means that a key is missing from the key store or does not open. What it encrypts cannot be read.
	ErrLost = errors.New("a key in the key store is missing or corrupt")
	// ErrDeleted means that the account has deleted a customer key. What it encrypts cannot be read, as the account wanted.
	ErrDeleted = errors.New("the KMS key was deleted")
)

// Sealer seals the keys of accounts, implemented by seal.Box with the cluster's seal key.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// Config holds the dependencies of a Store.
type Config struct {
	Group  operation.Group
	Sealer Sealer
	Clock  func() time.Time
	Rand   io.Reader
}

// Store is the key store. It is safe for concurrent use.
type Store struct{ cfg Config }

// New returns the key store of a cluster.
func New(cfg Config) *Store { return &Store{cfg} }

// A sealed data key is: 1 byte format | 4 bytes number of the account's key (big endian) | the data key as package seal writes it.
const (
	format   = 1
	headSize = 5
)

// tries is how often Create decides again after another change has overtaken it.
const tries = 8

// Create makes the first key of an account. It does nothing if the account has one.
func (s *Store) Create(ctx context.Context, account fsm.AccountID) error {
	for try := 1; ; try++ {
		if err := s.cfg.Group.ReadIndex(ctx); err != nil {
			return err
		}
		var cmd fsm.Command
		err := s.cfg.Group.View(func(v *fsm.View) (err error) {
			if !fsm.KeyRings.Has(v, account) {
				cmd, err = s.Rotation(v, account)
			}
			return err
		})
		if err != nil || cmd == nil {
			return err
		}
		if err = s.cfg.Group.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) || try == tries {
			return err
		}
	}
}

// Rotation returns the command that gives an account a new key. That key seals the data keys that are made afterwards. The older keys
// still open theirs.
func (s *Store) Rotation(v *fsm.View, account fsm.AccountID) (fsm.Command, error) {
	key := make([]byte, seal.KeySize)
	if _, err := io.ReadFull(s.cfg.Rand, key); err != nil {
		return nil, fmt.Errorf("generate a key: %w", err)
	}
	d := fsm.NewDraft(v)
	ring, ok := fsm.KeyRings.Read(d, account)
	if !ok {
		id, err := s.NewID()
		if err != nil {
			return nil, err
		}
		ring.ID = string(id)
	}
	number := uint32(1)
	if n := len(ring.Versions); n > 0 {
		number = ring.Versions[n-1].Number + 1
	}
	sealed, err := s.cfg.Sealer.Seal(key, fsm.AccountKeyContext(account, number))
	if err != nil {
		return nil, err
	}
	ring.Versions = append(slices.Clone(ring.Versions), fsm.KeyVersion{Number: number, Created: s.cfg.Clock().UnixMilli(), Sealed: sealed})
	fsm.KeyRings.Save(d, account, ring)
	return d.Command(), nil
}

// box returns the cipher of one of an account's keys.
func (s *Store) box(ring fsm.KeyRing, account fsm.AccountID, number uint32) (*seal.Box, error) {
	i := slices.IndexFunc(ring.Versions, func(x fsm.KeyVersion) bool { return x.Number == number })
	if i < 0 {
		return nil, fmt.Errorf("%w: key %d of account %s is missing", ErrLost, number, account)
	}
	key, err := s.cfg.Sealer.Open(ring.Versions[i].Sealed, fsm.AccountKeyContext(account, number))
	if err != nil {
		return nil, fmt.Errorf("%w: key %d of account %s cannot be decrypted", ErrLost, number, account)
	}
	return seal.New(key, s.cfg.Rand)
}

// NewKey draws a data key of size bytes and returns it sealed with the account's latest key. Only Open with the same use opens it. It
// returns ErrNone if the account has no key.
func (s *Store) NewKey(v *fsm.View, account fsm.AccountID, use string, size int) ([]byte, error) {
	key, err := s.Draw(size)
	if err != nil {
		return nil, err
	}
	return s.Seal(v, account, use, key)
}

// Draw returns a new data key of size bytes, in the clear.
func (s *Store) Draw(size int) ([]byte, error) {
	key := make([]byte, size)
	if _, err := io.ReadFull(s.cfg.Rand, key); err != nil {
		return nil, fmt.Errorf("generate a data key: %w", err)
	}
	return key, nil
}

// Seal is like NewKey, for a data key that there is already.
func (s *Store) Seal(v *fsm.View, account fsm.AccountID, use string, key []byte) ([]byte, error) {
	ring, ok := fsm.KeyRings.Get(v, account)
	if !ok || len(ring.Versions) == 0 {
		return nil, ErrNone
	}
	number := ring.Versions[len(ring.Versions)-1].Number
	box, err := s.box(ring, account, number)
	if err != nil {
		return nil, err
	}
	sealed, err := box.Seal(key, use)
	if err != nil {
		return nil, err
	}
	return append(binary.BigEndian.AppendUint32([]byte{format}, number), sealed...), nil
}

// Open returns a data key. It returns ErrLost if the account's key is missing, or if the sealed key is damaged or for another use.
//
// It also opens what Encrypt has sealed with a customer key of the account, even a disabled one, so that a volume in use survives the
// restart of its node. It returns ErrDeleted if that key is gone.
func (s *Store) Open(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error) {
	if id, ok := fsm.KeyOf(sealed); ok {
		return s.openWith(v, account, id, use, sealed)
	}
	if len(sealed) < headSize || sealed[0] != format {
		return nil, fmt.Errorf("%w: the data key of %s is malformed", ErrLost, use)
	}
	ring, _ := fsm.KeyRings.Get(v, account)
	box, err := s.box(ring, account, binary.BigEndian.Uint32(sealed[1:]))
	if err != nil {
		return nil, err
	}
	key, err := box.Open(sealed[headSize:], use)
	if err != nil {
		return nil, fmt.Errorf("%w: the data key of %s cannot be decrypted", ErrLost, use)
	}
	return key, nil
}

// SealAgain seals a data key with the account's latest key. It returns nil if that has sealed it already, or a customer key has.
func (s *Store) SealAgain(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error) {
	if _, ok := fsm.KeyOf(sealed); ok {
		return nil, nil
	}
	ring, _ := fsm.KeyRings.Get(v, account)
	if n := len(ring.Versions); n > 0 && len(sealed) >= headSize && binary.BigEndian.Uint32(sealed[1:]) == ring.Versions[n-1].Number {
		return nil, nil
	}
	key, err := s.Open(v, account, use, sealed)
	if err != nil {
		return nil, err
	}
	return s.Seal(v, account, use, key)
}
