package keystore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/google/uuid"

	"hive/fsm"
	"hive/internal/seal"
)

// Customer keys belong to an account as its own ring does, but the account creates, disables and deletes them.
//
// A ciphertext of a customer key is: fsm.KeyHead | 4 bytes number of the key's version (big endian) | the data as package seal writes it.
const customerHead = fsm.KeyHeadSize + 4

// ErrCiphertext means that a ciphertext was not made by a customer key, was altered, or has another encryption context.
var ErrCiphertext = errors.New("the ciphertext cannot be decrypted")

// NewID draws the id of a customer key.
func (s *Store) NewID() (fsm.CustomerKeyID, error) {
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	return fsm.CustomerKeyID(id.String()), err
}

// Renew adds a version to a customer key. New data is encrypted with it.
func (s *Store) Renew(x *fsm.CustomerKey) error {
	key := make([]byte, seal.KeySize)
	if _, err := io.ReadFull(s.cfg.Rand, key); err != nil {
		return fmt.Errorf("generate a key: %w", err)
	}
	return s.AddVersion(x, key)
}

// AddVersion seals key material and adds it to a customer key.
func (s *Store) AddVersion(x *fsm.CustomerKey, key []byte) error {
	number := newest(x) + 1
	sealed, err := s.cfg.Sealer.Seal(key, fsm.CustomerKeyContext(x.ID, number))
	if err != nil {
		return err
	}
	x.Versions = append(slices.Clone(x.Versions), fsm.KeyVersion{Number: number, Created: s.cfg.Clock().UnixMilli(), Sealed: sealed})
	return nil
}

// newest returns the number of a key's last version, or 0 if it has none.
func newest(x *fsm.CustomerKey) uint32 {
	if len(x.Versions) == 0 {
		return 0
	}
	return x.Versions[len(x.Versions)-1].Number
}

// Material returns the secret of an HMAC key or the private key of an asymmetric key.
func (s *Store) Material(x *fsm.CustomerKey) ([]byte, error) { return s.version(x, 1) }

func (s *Store) version(x *fsm.CustomerKey, number uint32) ([]byte, error) {
	if x.PendingImport() {
		return nil, fmt.Errorf("%w: import the material of %s again", ErrDeleted, x.ID)
	}
	i := slices.IndexFunc(x.Versions, func(v fsm.KeyVersion) bool { return v.Number == number })
	if i < 0 {
		return nil, ErrCiphertext
	}
	key, err := s.cfg.Sealer.Open(x.Versions[i].Sealed, fsm.CustomerKeyContext(x.ID, number))
	if err != nil {
		return nil, fmt.Errorf("%w: version %d of key %s cannot be decrypted", ErrLost, number, x.ID)
	}
	return key, nil
}

func (s *Store) customerBox(x *fsm.CustomerKey, number uint32) (*seal.Box, error) {
	if !x.Symmetric() {
		return nil, fmt.Errorf("key %s is not a symmetric encryption key", x.ID)
	}
	key, err := s.version(x, number)
	if err != nil {
		return nil, err
	}
	return seal.New(key, s.cfg.Rand)
}

// Encrypt encrypts data with the newest version of a customer key. Decrypt needs the same context.
func (s *Store) Encrypt(x *fsm.CustomerKey, plain []byte, context string) ([]byte, error) {
	number := newest(x)
	box, err := s.customerBox(x, number)
	if err != nil {
		return nil, err
	}
	sealed, err := box.Seal(plain, context)
	if err != nil {
		return nil, err
	}
	head, err := x.ID.Head()
	return append(binary.BigEndian.AppendUint32(head, number), sealed...), err
}

// Decrypt returns the data in a ciphertext of the key.
func (s *Store) Decrypt(x *fsm.CustomerKey, ciphertext []byte, context string) ([]byte, error) {
	if id, ok := fsm.KeyOf(ciphertext); !ok || id != x.ID || len(ciphertext) < customerHead {
		return nil, ErrCiphertext
	}
	box, err := s.customerBox(x, binary.BigEndian.Uint32(ciphertext[fsm.KeyHeadSize:]))
	if err != nil {
		return nil, err
	}
	plain, err := box.Open(ciphertext[customerHead:], context)
	if err != nil {
		return nil, ErrCiphertext
	}
	return plain, nil
}

func (s *Store) openWith(v *fsm.View, account fsm.AccountID, id fsm.CustomerKeyID, use string, sealed []byte) ([]byte, error) {
	x, ok := fsm.CustomerKeys.Get(v, id)
	if !ok || x.Account != account && !account.Managed() { // it has its tenants' volumes
		return nil, fmt.Errorf("%w: %s", ErrDeleted, id)
	}
	key, err := s.Decrypt(&x, sealed, use)
	if errors.Is(err, ErrCiphertext) {
		return nil, fmt.Errorf("%w: the data key of %s cannot be decrypted", ErrLost, use)
	}
	return key, err
}
