// Package seal encrypts secrets in replicated records, so that a log or a snapshot does not reveal them. It uses
// AES-256-GCM with the cluster's seal key. It never stores the key. The caller supplies the context that binds a
// ciphertext to its record.
package seal

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
)

// KeySize is the length of a seal key in bytes.
const KeySize = 32

// ErrSealed means that a sealed value does not open: it has another key or another record, or was altered.
var ErrSealed = errors.New("cannot decrypt sealed value: wrong key or record")

// A sealed value is: 1 byte version | 12 bytes nonce | ciphertext | 16 bytes tag. The tag also authenticates the
// version byte and the context (NIST SP 800-38D). Nonces are random, so one key is safe for 2^32 values.
const (
	version   = 1
	nonceSize = 12
	overhead  = 1 + nonceSize + 16
)

// Box seals and opens values. Usually it has one key. While that is rotated it has two: the first one seals, and both open. It is safe for
// concurrent use.
type Box struct {
	ring atomic.Pointer[ring]

	mu      sync.Mutex    // guards the fields below
	random  io.Reader     // need not be safe for concurrent use
	changed chan struct{} // see Changed
}

type ring struct {
	keys  []byte
	aeads []cipher.AEAD
}

// New returns a Box for keys of KeySize bytes each, one after the other. It reads its nonces from random.
func New(keys []byte, random io.Reader) (*Box, error) {
	b := &Box{random: random, changed: make(chan struct{})}
	return b, b.SetKeys(keys)
}

// SetKeys replaces the keys.
func (b *Box) SetKeys(keys []byte) error {
	if len(keys) == 0 || len(keys)%KeySize != 0 {
		return fmt.Errorf("seal key is %d bytes, expected %d", len(keys), KeySize)
	}
	next := &ring{keys: bytes.Clone(keys)}
	for key := range slices.Chunk(next.keys, KeySize) {
		block, err := aes.NewCipher(key)
		if err != nil {
			return fmt.Errorf("seal key: %w", err)
		}
		aead, err := cipher.NewGCM(block)
		if err != nil {
			return fmt.Errorf("seal key: %w", err)
		}
		next.aeads = append(next.aeads, aead)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if had := b.ring.Swap(next); had != nil && !bytes.Equal(had.keys[:KeySize], keys[:KeySize]) {
		close(b.changed)
		b.changed = make(chan struct{})
	}
	return nil
}

// Keys returns the keys, as New takes them.
func (b *Box) Keys() []byte { return b.ring.Load().keys }

// Changed returns a channel that is closed when another key seals.
func (b *Box) Changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// Seal encrypts plain for the record that context identifies ("access-key/AKIA…"). Open needs the same context.
func (b *Box) Seal(plain []byte, context string) ([]byte, error) {
	out := make([]byte, 1+nonceSize, len(plain)+overhead)
	out[0] = version
	b.mu.Lock()
	_, err := io.ReadFull(b.random, out[1:])
	b.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("generate a nonce: %w", err)
	}
	return b.ring.Load().aeads[0].Seal(out, out[1:], plain, associated(context)), nil
}

// Open decrypts a value from Seal with the same context, or returns ErrSealed.
func (b *Box) Open(sealed []byte, context string) ([]byte, error) {
	plain, _, err := b.open(sealed, context)
	return plain, err
}

// Renew seals a value again, or returns nil if it has the present key already.
func (b *Box) Renew(sealed []byte, context string) ([]byte, error) {
	plain, key, err := b.open(sealed, context)
	if err != nil || key == 0 {
		return nil, err
	}
	return b.Seal(plain, context)
}

// open also returns which key has opened the value.
func (b *Box) open(sealed []byte, context string) (plain []byte, key int, err error) {
	if len(sealed) < overhead || sealed[0] != version {
		return nil, 0, fmt.Errorf("%s: %w", context, ErrSealed)
	}
	for i, aead := range b.ring.Load().aeads {
		if plain, err = aead.Open(nil, sealed[1:1+nonceSize], sealed[1+nonceSize:], associated(context)); err == nil {
			return plain, i, nil
		}
	}
	return nil, 0, fmt.Errorf("%s: %w", context, ErrSealed)
}

func associated(context string) []byte { return append([]byte{version}, context...) }
