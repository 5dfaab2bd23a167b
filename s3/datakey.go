package s3

import (
	"context"
	"errors"
	"fmt"
	"io"

	"hive/fsm"
	"hive/iam/principal"
	"hive/internal/fastaes"
	"hive/internal/seal"
)

// Keys is the key store, implemented by package keystore.
type Keys interface {
	// Create makes the first key of an account, unless it has one.
	Create(ctx context.Context, account fsm.AccountID) error
	// NewKey draws a data key of size bytes and returns it sealed with the account's key.
	NewKey(v *fsm.View, account fsm.AccountID, use string, size int) ([]byte, error)
	// Seal seals a data key with the account's key.
	Seal(v *fsm.View, account fsm.AccountID, use string, key []byte) ([]byte, error)
	// Open opens a sealed data key.
	Open(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error)
	// Encrypt seals a data key with a key that an account has made in KMS. Decrypt opens it.
	Encrypt(x *fsm.CustomerKey, plain []byte, use string) ([]byte, error)
	Decrypt(x *fsm.CustomerKey, sealed []byte, use string) ([]byte, error)
}

// The account's key ring is shown as the key that AWS manages for S3 in each account.
const managedKey = "alias/aws/s3"

func (s *Service) keyARN(owner fsm.AccountID, name string) string {
	return "arn:aws:kms:" + s.cfg.Region + ":" + string(owner) + ":" + name
}

// kmsKey returns the key that the bucket's owner has made in KMS under a name, or nil if the name stands for the owner's key
// ring: its alias, its id, the ARNs of both, and no name.
func (s *Service) kmsKey(ctx context.Context, owner fsm.AccountID, name string) (*fsm.CustomerKey, error) {
	if name == "" || name == managedKey || name == s.keyARN(owner, managedKey) {
		return nil, nil //nolint:nilnil // nil is the key ring
	}
	var found *fsm.CustomerKey
	find := func(v *fsm.View) error {
		if x, ok := fsm.FindCustomerKey(v, owner, name); ok {
			found = &x
			return nil
		}
		if ring, ok := fsm.KeyRings.Get(v, owner); ok && (name == ring.ID || name == s.keyARN(owner, "key/"+ring.ID)) {
			return nil
		}
		return noSuchKMSKey.says("Key '" + name + "' does not exist")
	}
	err := s.local(s.cfg.Control, find)
	if codeOf(err) == noSuchKMSKey.code { // it may be so new that this node does not have it yet
		err = s.view(ctx, s.cfg.Control, find)
	}
	return found, err
}

// mayUse refuses a key that does not encrypt now, and a caller who may not use it. operation is GenerateDataKey or Decrypt.
func (s *Service) mayUse(ctx context.Context, c *principal.Caller, x *fsm.CustomerKey, operation string) error {
	arn := s.keyARN(x.Account, "key/"+string(x.ID))
	if x.Deletion != 0 {
		return pendingKMSKey.says(arn + " is pending deletion.")
	}
	if x.Disabled {
		return disabledKMSKey.says(arn + " is disabled.")
	}
	may, err := s.cfg.MayUseKey(ctx, c, operation, arn)
	if err == nil && !may {
		err = accessDenied.says("Access Denied: the request needs the permission kms:" + operation + " on " + arn + ".")
	}
	return err
}

// encryptUnder draws a data key and seals it with a key of KMS.
func (s *Service) encryptUnder(ctx context.Context, c *principal.Caller, x *fsm.CustomerKey, use string) (sealed, key []byte, err error) {
	if err := s.mayUse(ctx, c, x, "GenerateDataKey"); err != nil {
		return nil, nil, err
	}
	key = make([]byte, dataKeySize)
	if _, err := io.ReadFull(s.cfg.Rand, key); err != nil {
		return nil, nil, fmt.Errorf("draw a data key: %w", err)
	}
	sealed, err = s.cfg.Keys.Encrypt(x, key, use)
	return sealed, key, err
}

var errNoKey = errors.New("the account has no key to encrypt with")

// newDataKey draws a key that the bucket owner's key ring seals. It creates the ring if there is none.
func (s *Service) newDataKey(ctx context.Context, owner fsm.AccountID, use string) (sealed, key []byte, err error) {
	draw := func(v *fsm.View) (err error) {
		if !fsm.KeyRings.Has(v, owner) {
			return errNoKey
		}
		if sealed, err = s.cfg.Keys.NewKey(v, owner, use, dataKeySize); err == nil {
			key, err = s.cfg.Keys.Open(v, owner, use, sealed)
		}
		return err
	}
	if err = s.local(s.cfg.Control, draw); !errors.Is(err, errNoKey) {
		return sealed, key, err
	}
	if err = s.cfg.Keys.Create(ctx, owner); err == nil {
		err = s.local(s.cfg.Control, draw)
	}
	return sealed, key, err
}

// encryptWith draws a data key and seals it with the client's key, which is not stored.
func (s *Service) encryptWith(customer []byte) (*encryption, error) {
	e := &encryption{Crypt: fsm.Crypt{Kind: fsm.SSEC}, key: make([]byte, dataKeySize)}
	if _, err := io.ReadFull(s.cfg.Rand, e.key); err != nil {
		return nil, fmt.Errorf("draw a data key: %w", err)
	}
	box, err := seal.New(customer, s.cfg.Rand)
	if err != nil {
		return nil, err
	}
	if e.Key, err = box.Seal(e.key, customerUse); err != nil {
		return nil, err
	}
	e.cipher, err = fastaes.NewGCM(e.key)
	return e, err
}

// customerUse binds a data key that a client's key has sealed.
const customerUse = "object"

// These are the errors of requests for an object or an upload whose SSE-C key is missing or is another one.
var (
	errNeedsKey = errors.New("the client must send its key")
	errOtherKey = errors.New("the client has sent another key")
)

// dataKey opens the key of an object's data. customer is the client's key or nil.
func (s *Service) dataKey(ctx context.Context, sc scope, owner fsm.AccountID, c *fsm.Crypt, customer []byte) (key []byte, err error) {
	use := fsm.ObjectKeyUse(sc.bucket, c.Context)
	switch {
	case c.CustomerKey != "":
		x, err := s.kmsKey(ctx, owner, string(c.CustomerKey))
		if err != nil {
			return nil, err
		}
		if err := s.mayUse(ctx, sc.caller, x, "Decrypt"); err != nil {
			return nil, err
		}
		return s.cfg.Keys.Decrypt(x, c.Key, use)
	case c.Kind != fsm.SSEC:
		open := func(v *fsm.View) (err error) { key, err = s.cfg.Keys.Open(v, owner, use, c.Key); return err }
		if err = s.local(s.cfg.Control, open); err != nil { // this node may not have the account's newest key yet
			err = s.view(ctx, s.cfg.Control, open)
		}
		return key, err
	case customer == nil:
		return nil, errNeedsKey
	}
	box, err := seal.New(customer, s.cfg.Rand)
	if err != nil {
		return nil, err
	}
	if key, err = box.Open(c.Key, customerUse); err != nil {
		return nil, errOtherKey
	}
	return key, nil
}
