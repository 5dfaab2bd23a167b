package secretsmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

const managedKey = "alias/aws/secretsmanager"

// Error codes for a key that cannot be used.
const (
	encryptionFailure = "EncryptionFailure"
	decryptionFailure = "DecryptionFailure"
)

// value is the content of a version.
type value struct {
	data   []byte
	binary bool
}

// keyUse is an operation of KMS for a version. As an error, it interrupts a function that needs the permission, because
// the authorizer cannot be called inside a view.
type keyUse struct {
	operation       string
	key             fsm.CustomerKeyID
	secret, version string // the encryption context
}

func (k keyUse) Error() string { return "kms:" + k.operation + " is not authorized yet" }

// crypter encrypts and decrypts values on behalf of one caller.
type crypter struct {
	*Service
	caller  *principal.Caller
	decided map[keyUse]bool
	trusted bool // it needs no permission
}

// withKeys runs fn, and repeats it whenever it has asked for a permission that was not decided yet.
func (s *Service) withKeys(ctx context.Context, c *principal.Caller, fn func(*crypter) error) error {
	k := &crypter{Service: s, caller: c, decided: map[keyUse]bool{}}
	for {
		var asked keyUse
		err := fn(k)
		if !errors.As(err, &asked) {
			return err
		}
		use := principal.KeyUse{
			Operation: asked.operation,
			Context:   map[string]string{"SecretARN": asked.secret, "SecretVersionId": asked.version},
		}
		if asked.key != "" {
			use.Key = k.scope().ARN("key/" + string(asked.key))
		}
		if k.decided[asked], err = s.cfg.MayUseKey(ctx, c, use); err != nil {
			return err
		}
	}
}

func (s *Service) keyScope(owner fsm.AccountID) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: owner, Managed: managedKey}
}

func (k *crypter) scope() fsm.KeyScope { return k.keyScope(fsm.AccountID(k.caller.Account)) }

func (k *crypter) permit(v *fsm.View, x *secretsfsm.Secret, version *secretsfsm.SecretVersion, operations ...string) error {
	if k.trusted {
		return nil
	}
	for _, op := range operations {
		use := keyUse{op, version.Key, x.ARN, version.ID}
		if may, decided := k.decided[use]; !decided {
			return use
		} else if !may {
			return bad("AccessDeniedException", "Access to KMS is not allowed. The request requires kms:%s on %s.",
				op, k.scope().KeyARN(v, version.Key))
		}
	}
	return nil
}

// key returns a usable key of the account, or nil for the AWS managed key. code is that of its errors.
func (k *crypter) key(v *fsm.View, name, code string) (*fsm.CustomerKey, error) {
	x, fault := k.scope().Usable(v, cmp.Or(name, managedKey))
	if fault != fsm.KeyUsable {
		return nil, bad(code, "The KMS key %s %s.", name, fault)
	}
	return x, nil
}

// seal stores the value of a version under the secret's present key, and sets the version's key. The cluster's seal key
// also covers what a customer managed key has encrypted, so rotations and backups treat all values alike.
func (k *crypter) seal(d *fsm.Draft, x *secretsfsm.Secret, version *secretsfsm.SecretVersion, content value) error {
	key, err := k.key(d.View(), x.KeyName, encryptionFailure)
	if err != nil {
		return err
	}
	data, at := content.data, x.ValueKey(version.ID)
	if version.Key = ""; key != nil {
		version.Key = key.ID
		if data, err = k.cfg.Keys.Encrypt(key, data, secretsfsm.SecretValueContext(at)); err != nil {
			return fmt.Errorf("encrypt a secret: %w", err)
		}
	}
	if err := k.permit(d.View(), x, version, "GenerateDataKey", "Decrypt"); err != nil {
		return err
	}
	if data, err = k.cfg.Sealer.Seal(data, secretsfsm.SecretValueContext(at)); err != nil {
		return fmt.Errorf("seal a secret: %w", err)
	}
	secretsfsm.SecretValues.Save(d, at, secretsfsm.SecretValue{
		Account: x.Account, Sealed: data, Binary: content.binary, KiB: int64(len(content.data)+1023) / 1024,
	})
	return nil
}

// open returns the value of a version.
func (k *crypter) open(v *fsm.View, x *secretsfsm.Secret, version *secretsfsm.SecretVersion) (value, error) {
	key, err := k.key(v, string(version.Key), decryptionFailure)
	if err != nil {
		return value{}, err
	}
	if err := k.permit(v, x, version, "Decrypt"); err != nil {
		return value{}, err
	}
	at := x.ValueKey(version.ID)
	stored, ok := secretsfsm.SecretValues.Get(v, at)
	if !ok {
		return value{}, fmt.Errorf("version %s of %s has no value", version.ID, x.ARN)
	}
	data, err := k.cfg.Sealer.Open(stored.Sealed, secretsfsm.SecretValueContext(at))
	if err == nil && key != nil {
		data, err = k.cfg.Keys.Decrypt(key, data, secretsfsm.SecretValueContext(at))
	}
	if err != nil {
		return value{}, fmt.Errorf("decrypt version %s of %s: %w", version.ID, x.ARN, err)
	}
	return value{data, stored.Binary}, nil
}
