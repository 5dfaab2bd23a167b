package ec2

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// Keys is the key store, as this package needs it.
type Keys interface {
	// Create makes the first key of an account, unless it has one.
	Create(ctx context.Context, account fsm.AccountID) error
	// Draw returns a new data key of size bytes, in the clear.
	Draw(size int) ([]byte, error)
	// Seal seals a data key with the account's own key, which must exist. Encrypt seals one with a key of KMS. Open opens both.
	Seal(v *fsm.View, account fsm.AccountID, use string, key []byte) ([]byte, error)
	Encrypt(x *fsm.CustomerKey, key []byte, use string) ([]byte, error)
	Open(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error)
}

// defaultKey is the name that AWS gives to the key which it manages for the volumes of an account. Here it is the account's key ring.
const defaultKey = "alias/aws/ebs"

// Operations of KMS that a caller must be allowed: to seal the key of new data, and to get at data that exist.
const (
	kmsSeal = "GenerateDataKeyWithoutPlaintext"
	kmsOpen = "Decrypt"
)

// keyUser is a request that may need keys. A decision cannot make a key or ask the authorizer, because it runs inside a view. So it
// ends with an error that says what it lacks, and withKeys sees to that and repeats it.
type keyUser struct {
	account fsm.AccountID
	caller  *principal.Caller // nil for Hive's own work for the account
	dry     bool              // no key is to be made
	allowed map[keyUse]bool
}

func keyUserOf(c *principal.Caller, dry *bool) *keyUser {
	u := &keyUser{account: base.Account(c), caller: c, dry: aws.ToBool(dry)}
	if u.account.Managed() {
		u.caller = nil
	}
	return u
}

// keyUse is an operation of KMS on a key. As an error, it means that nobody has asked yet whether the caller may.
type keyUse struct {
	key       fsm.CustomerKeyID // "" for the AWS managed key
	operation string
	resource  string // id of the volume or snapshot, for the encryption context
}

// once returns what an authorization is remembered by. New resources get other random ids with each repetition of a
// decision, so the first id stands for all of them.
func (k keyUse) once() keyUse {
	if k.operation == kmsSeal {
		k.resource = ""
	}
	return k
}

// contextID returns the id in a snapshot's encryption context: that of its volume, if it was taken of one.
func contextID(x fsm.Snapshot) string {
	if x.Volume == "" || x.Direct || x.Recoded {
		return string(x.ID)
	}
	return string(x.Volume)
}

// may returns use as an error until the caller is authorized. No policy can deny the AWS managed key to the root user.
func (u *keyUser) may(use keyUse) error {
	if u.caller == nil || u.allowed[use.once()] || use.key == "" && u.caller.Root {
		return nil
	}
	return use
}

func (k keyUse) Error() string { return "kms:" + k.operation + " is not authorized yet" }

// errNoKey means that the account needs its first key.
var errNoKey = errors.New("the account has no encryption key")

// withKeys runs decide until it has the keys and permissions that it needs.
func (s *Service) withKeys(ctx context.Context, u *keyUser, decide func() error) error {
	for created := false; ; {
		var use keyUse
		err := decide()
		switch {
		case errors.As(err, &use):
			err = s.authorizeKey(ctx, u, use)
		case !errors.Is(err, errNoKey) || created:
			return err
		case s.cfg.Keys == nil:
			return base.Bad(base.CodeUnsupported, "Encrypted volumes are not supported: this node has no key store.")
		default:
			created, err = true, s.cfg.Keys.Create(ctx, u.account)
		}
		if err != nil {
			return err
		}
	}
}

func (s *Service) authorizeKey(ctx context.Context, u *keyUser, use keyUse) error {
	ask := principal.KeyUse{Operation: use.operation, Context: map[string]string{"aws:ebs:id": use.resource}}
	if use.key != "" {
		ask.Key = s.customerKeyARN(u.account, use.key)
	}
	may, err := s.cfg.MayUseKey(ctx, u.caller, ask)
	if err != nil {
		return err
	}
	if !may {
		return protocol.Errorf(http.StatusForbidden, "UnauthorizedOperation",
			"You are not authorized to perform this operation. It requires the permission kms:%s on %s.",
			use.operation, cmp.Or(ask.Key, defaultKey))
	}
	if u.allowed == nil {
		u.allowed = map[keyUse]bool{}
	}
	u.allowed[use.once()] = true
	return nil
}

// usableKey returns a key of KMS if it is enabled and the caller may use it. The AWS managed key is nil.
func (s *Service) usableKey(v *fsm.View, u *keyUser, use keyUse) (*fsm.CustomerKey, error) {
	if use.key == "" {
		return nil, u.may(use)
	}
	x, ok := fsm.CustomerKeys.Get(v, use.key)
	fault := x.Fault()
	if !ok {
		fault = "is deleted. Data encrypted with it cannot be decrypted"
	}
	if fault == fsm.KeyUsable {
		return &x, u.may(use)
	}
	return nil, base.Bad("CustomerKeyHasBeenRevoked", "The KMS key cannot be accessed: %s %s.", s.customerKeyARN(u.account, use.key), fault)
}

// mayOpen refuses a request that gets at encrypted data, unless their key is usable.
func (s *Service) mayOpen(v *fsm.View, u *keyUser, sealed []byte, resource string) error {
	if len(sealed) == 0 {
		return nil
	}
	id, _ := fsm.KeyOf(sealed)
	_, err := s.usableKey(v, u, keyUse{id, kmsOpen, resource})
	return err
}

// mayStart refuses the start of instances if the key of one of their volumes is not usable.
func (s *Service) mayStart(ctx context.Context, c *principal.Caller, ids []string) error {
	keys := keyUserOf(c, nil)
	return s.withKeys(ctx, keys, func() error {
		return s.Steps.Read(ctx, func(v *fsm.View) error {
			for _, id := range ids {
				i, _ := fsm.Instances.Get(v, fsm.InstanceID(id))
				if i.Account != keys.account || i.State != fsm.InstanceStopped {
					continue
				}
				for _, x := range fsm.VolumesOf(v, i.ID) {
					if err := s.mayOpen(v, keys, x.Key, string(x.ID)); err != nil {
						return err
					}
				}
			}
			return nil
		})
	})
}

// keyNamed returns the key of KMS that a request names by its id, an alias, or the ARN of either. "" is the account's key ring.
func (s *Service) keyNamed(v *fsm.View, account fsm.AccountID, name string) (fsm.CustomerKeyID, error) {
	if tenants, ok := fsm.CustomerKeys.Get(v, fsm.CustomerKeyID(name)); ok && account.Managed() {
		account = tenants.Account
	}
	x, ok := s.keyScope(account).Resolve(v, name)
	if !ok {
		return "", base.Invalid("The account has no KMS key '%s'. Specify the ID, an alias or the ARN of one of its keys.", name)
	}
	if x == nil {
		return "", nil
	}
	if !x.Symmetric() {
		return "", base.Invalid("The KMS key '%s' has the key spec %s. Use a symmetric encryption key.", name, x.Spec)
	}
	return x.ID, nil
}

// keyWish is what a request says about the encryption of new data.
type keyWish struct {
	encrypted bool
	key       string // as the request names it; "" for the source's, or else the account's default
	resource  string // id of the new volume or snapshot, once it has one
}

func keyWishOf(encrypted *bool, key *string) keyWish {
	return keyWish{encrypted: aws.ToBool(encrypted), key: aws.ToString(key)}
}

// check refuses a key without encryption.
func (w keyWish) check() error {
	if w.key != "" && !w.encrypted {
		return base.Bad("InvalidParameterDependency", "The parameter KmsKeyId requires the parameter Encrypted to be set.")
	}
	return nil
}

// encrypt gives a new volume the key of its data if it is encrypted: because the request says so, because the account's settings do, or
// because its snapshot is. It is the last step of a decision, so that a request which is refused makes no key.
func (s *Service) encrypt(v *fsm.View, u *keyUser, x *fsm.Volume, wish keyWish) (err error) {
	if x.Key, err = s.volumeKey(v, u, x, wish); err == nil {
		x.KeyName = storedKeyName(v, s.KeyName(v, u.account, x.Key, wish.key))
	}
	return err
}

// volumeKey returns the sealed data key of a new volume, or nil if it is not encrypted.
func (s *Service) volumeKey(v *fsm.View, u *keyUser, x *fsm.Volume, wish keyWish) (_ []byte, err error) {
	wish.resource = cmp.Or(string(x.Builder), string(x.ID))
	if from, ok := fsm.Snapshots.Get(v, x.Snapshot); ok && len(from.Key) > 0 {
		return s.inheritKey(v, u, from, wish)
	}
	settings, _ := fsm.EBSSettingsOf.Get(v, u.account)
	if !wish.encrypted && !settings.Encrypt {
		return nil, nil
	}
	with := settings.Key
	if wish.key != "" {
		if with, err = s.keyNamed(v, u.account, wish.key); err != nil {
			return nil, err
		}
	}
	use := keyUse{with, kmsSeal, wish.resource}
	return s.sealKey(v, u, use, x.Lineage, func() ([]byte, error) { return s.cfg.Keys.Draw(fsm.VolumeKeySize) })
}

// inheritKey returns the sealed key of what is made of an encrypted snapshot. They share their data, and so its key. The request can have
// another key seal it.
func (s *Service) inheritKey(v *fsm.View, u *keyUser, from fsm.Snapshot, wish keyWish) ([]byte, error) {
	if err := s.mayOpen(v, u, from.Key, contextID(from)); err != nil || wish.key == "" {
		return from.Key, err
	}
	with, err := s.keyNamed(v, u.account, wish.key)
	if has, _ := fsm.KeyOf(from.Key); err != nil || with == has {
		return from.Key, err
	}
	return s.sealKey(v, u, keyUse{with, kmsSeal, wish.resource}, from.Lineage, func() ([]byte, error) {
		return s.cfg.Keys.Open(v, from.Account, fsm.VolumeKeyUse(from.Lineage), from.Key)
	})
}

// sealKey seals a data key of a lineage with a key of KMS, or with the account's key ring if use names none.
func (s *Service) sealKey(v *fsm.View, u *keyUser, use keyUse, lineage string, dataKey func() ([]byte, error)) (_ []byte, err error) {
	customer, err := s.usableKey(v, u, use)
	if err != nil {
		return nil, err
	}
	if u.dry {
		return nil, nil
	}
	if s.cfg.Keys == nil || customer == nil && !fsm.KeyRings.Has(v, u.account) {
		return nil, errNoKey
	}
	key, err := dataKey()
	if err != nil {
		return nil, err
	}
	if customer != nil {
		return s.cfg.Keys.Encrypt(customer, key, fsm.VolumeKeyUse(lineage))
	}
	return s.cfg.Keys.Seal(v, u.account, fsm.VolumeKeyUse(lineage), key)
}

func (s *Service) customerKeyARN(account fsm.AccountID, id fsm.CustomerKeyID) string {
	return s.keyScope(account).ARN("key/" + string(id))
}

// KeyName returns the KmsKeyId of the data that has a sealed key, or "" if it is not encrypted. It prefers the name
// that the request gave, because Terraform replaces a resource whose key reads back differently.
func (s *Service) KeyName(v *fsm.View, account fsm.AccountID, sealed []byte, given string) string {
	if len(sealed) == 0 {
		return ""
	}
	id, _ := fsm.KeyOf(sealed)
	return s.keyScope(account).NameOf(v, id, given)
}

// volumeKeyName is KeyName for a volume. One from before level 3 keeps the alias ARN of the AWS managed key, so that
// an upgrade does not make Terraform replace it.
func (s *Service) volumeKeyName(v *fsm.View, x *fsm.Volume) string {
	return s.KeyName(v, x.Account, x.Key, cmp.Or(x.KeyName, s.keyScope(x.Account).ARN(defaultKey)))
}

// storedKeyName returns name once all nodes can read the fields for it.
func storedKeyName(v *fsm.View, name string) string {
	if !fsm.LevelReached(v, 3) {
		return ""
	}
	return name
}

func (s *Service) keyScope(owner fsm.AccountID) fsm.KeyScope {
	return fsm.KeyScope{Region: s.Region, Account: owner, Managed: defaultKey}
}
