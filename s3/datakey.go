package s3

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"hive/awsd/auth/principal"
	"hive/fsm"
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
	// SealAgain seals a sealed data key with the account's latest key. It returns nil if that changes nothing.
	SealAgain(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error)
	// Open opens a sealed data key.
	Open(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error)
	// Encrypt seals a data key with a key that an account has made in KMS. Decrypt opens it.
	Encrypt(x *fsm.CustomerKey, plain []byte, use string) ([]byte, error)
	Decrypt(x *fsm.CustomerKey, sealed []byte, use string) ([]byte, error)
}

// The account's key ring is shown as the key that AWS manages for S3 in each account.
const managedKey = "alias/aws/s3"

func (s *Service) keyScope(owner fsm.AccountID) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: owner, Managed: managedKey}
}

// kmsKey returns the key that the bucket's owner has made in KMS under a name, or nil if the name stands for the owner's key
// ring: its alias (also as "aws/s3"), its id, the ARNs of both, and no name.
func (s *Service) kmsKey(ctx context.Context, owner fsm.AccountID, name string) (*fsm.CustomerKey, error) {
	if name == "" || "alias/"+name == managedKey || s.keyScope(owner).IsManagedAlias(name) {
		return nil, nil //nolint:nilnil // nil is the key ring
	}
	var found *fsm.CustomerKey
	find := func(v *fsm.View) error {
		if x, ok := s.keyScope(owner).Resolve(v, name); ok {
			found = x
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

// aliasToKeep returns the name of a key if it is an alias ARN. Terraform accepts only ARNs for an object's key, and
// uploads the object again unless it reads back the same one.
func (s *Service) aliasToKeep(name string) (alias string, err error) {
	if !strings.HasPrefix(name, "arn:") || !strings.Contains(name, ":alias/") {
		return "", nil
	}
	err = s.local(s.cfg.Control, func(v *fsm.View) error {
		if fsm.LevelReached(v, 3) {
			alias = name
		}
		return nil
	})
	return alias, err
}

// keyARN returns the ARN of an object's KMS key.
func (s *Service) keyARN(owner fsm.AccountID, c *fsm.Crypt) (arn string) {
	keys := s.keyScope(owner)
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		arn = keys.NameOf(v, c.CustomerKey, c.KeyAlias)
		return nil
	})
	// The request has already succeeded, so a state that is closing only costs it the preferred name.
	switch {
	case err == nil:
		return arn
	case c.CustomerKey == "":
		return keys.ARN(managedKey)
	}
	return keys.ARN("key/" + string(c.CustomerKey))
}

// objectScope is a scope with the key of an object, which is a part of its encryption context.
type objectScope struct {
	scope
	key string
}

// keyUse returns a request to KMS for the object. Its encryption context has the client's pairs and the ARN of the
// object, or of the bucket if the object has an S3 Bucket Key.
func (sc objectScope) keyUse(operation string, c *fsm.Crypt) (principal.KeyUse, error) {
	pairs, err := decodeContext(c.Context)
	if err != nil {
		return principal.KeyUse{}, fmt.Errorf("encryption context: %w", err)
	}
	const arnKey = "aws:s3:arn"
	out := map[string]string{arnKey: sc.bucket.Resource()}
	if !c.BucketKey {
		out[arnKey] += "/" + sc.key
	}
	for name, value := range pairs {
		if strings.ToLower(name) != arnKey { // as condition keys are compared; a client cannot claim another object
			out[name] = value
		}
	}
	return principal.KeyUse{Operation: operation, Context: out}, nil
}

// decodeContext reads an encryption context as requests have it: JSON in base64.
func decodeContext(header string) (pairs map[string]string, err error) {
	text, err := base64.StdEncoding.DecodeString(header)
	if err == nil && header != "" {
		err = json.Unmarshal(text, &pairs)
	}
	return pairs, err
}

// mayUse refuses a key that is not enabled, and a caller who may not use it. x is nil for the AWS managed key.
func (s *Service) mayUse(ctx context.Context, sc objectScope, c *fsm.Crypt, x *fsm.CustomerKey, op string) error {
	if c.Kind != fsm.SSEKMS {
		return nil
	}
	use, err := sc.keyUse(op, c)
	if err != nil {
		return err
	}
	if x != nil {
		use.Key = s.keyScope(x.Account).ARN("key/" + string(x.ID))
		switch x.Fault() {
		case fsm.KeyPendingDeletion:
			return pendingKMSKey.says(use.Key + " is pending deletion.")
		case fsm.KeyNotSymmetric:
			return wrongKMSKey.says(use.Key + " is not a symmetric encryption key.")
		case fsm.KeyPendingImport:
			return pendingKMSKey.says(use.Key + " is pending import.")
		case fsm.KeyDisabled:
			return disabledKMSKey.says(use.Key + " is disabled.")
		}
	}
	may, err := s.cfg.MayUseKey(ctx, sc.caller, use)
	if err == nil && !may {
		name := cmp.Or(use.Key, managedKey)
		err = accessDenied.says("Access Denied: the request requires the permission kms:" + op + " on " + name + ".")
	}
	return err
}

// MayEncrypt refuses a caller who may not use the KMS key of a bucket's default encryption for an object.
func (s *Service) MayEncrypt(ctx context.Context, c *principal.Caller, bucket fsm.BucketName, key string) error {
	_, err := s.encrypt(ctx, objectScope{scope{caller: c, bucket: bucket}, key}, cryptWish{})
	return err
}

// mayRename refuses a caller who may not decrypt an object, or encrypt it under its new name. The name is a part of the
// encryption context, so a rename would get around conditions on it.
func (s *Service) mayRename(ctx context.Context, r *renaming) error {
	if r.crypt == nil || r.crypt.Kind != fsm.SSEKMS || r.crypt.BucketKey {
		return nil
	}
	x, err := s.kmsKey(ctx, ownerFor(r.caller, r.bucket), string(r.crypt.CustomerKey))
	if err != nil {
		return err
	}
	if err := s.mayUse(ctx, objectScope{r.scope, r.cmd.From}, r.crypt, x, "Decrypt"); err != nil {
		return err
	}
	return s.mayUse(ctx, objectScope{r.scope, r.cmd.To}, r.crypt, x, "GenerateDataKey")
}

// encryptUnder draws a data key and seals it with a key of KMS.
func (s *Service) encryptUnder(x *fsm.CustomerKey, use string) (sealed, key []byte, err error) {
	key = make([]byte, dataKeySize)
	if _, err := io.ReadFull(s.cfg.Rand, key); err != nil {
		return nil, nil, fmt.Errorf("generate a data key: %w", err)
	}
	sealed, err = s.cfg.Keys.Encrypt(x, key, use)
	return sealed, key, err
}

var errNoKey = errors.New("the account has no encryption key")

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
		return nil, fmt.Errorf("generate a data key: %w", err)
	}
	box, err := seal.New(customer, s.cfg.Rand)
	if err != nil {
		return nil, err
	}
	if e.Key, err = box.Seal(e.key, customerUse); err != nil {
		return nil, err
	}
	e.cipher, err = newGCM(e.key)
	return e, err
}

// customerUse binds a data key that a client's key has sealed.
const customerUse = "object"

// These are the errors of requests for an object or an upload whose SSE-C key is missing or is another one.
var (
	errNeedsKey = errors.New("the customer-provided key is required")
	errOtherKey = errors.New("the customer-provided key does not match")
)

// dataKey opens the key of an object's data. customer is the client's key or nil.
func (s *Service) dataKey(ctx context.Context, sc objectScope, owner fsm.AccountID, c *fsm.Crypt, customer []byte) (key []byte, err error) {
	use := fsm.ObjectKeyUse(sc.bucket, c.Context)
	switch {
	case c.CustomerKey != "":
		x, err := s.kmsKey(ctx, owner, string(c.CustomerKey))
		if err != nil {
			return nil, err
		}
		if err := s.mayUse(ctx, sc, c, x, "Decrypt"); err != nil {
			return nil, err
		}
		return s.cfg.Keys.Decrypt(x, c.Key, use)
	case c.Kind != fsm.SSEC:
		if err := s.mayUse(ctx, sc, c, nil, "Decrypt"); err != nil {
			return nil, err
		}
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
