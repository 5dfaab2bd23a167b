package fsm

// AccessKey is an access key id with its secret. It belongs to a user or to an account's root user.
type AccessKey struct {
	Meta
	Account  AccountID   `cbor:"1,keyasint"`
	User     EntityID    `cbor:"2,keyasint,omitempty"` // empty for the root user
	ID       AccessKeyID `cbor:"3,keyasint"`
	Secret   []byte      `cbor:"4,keyasint"` // sealed for "access-key/" and the id
	Inactive bool        `cbor:"5,keyasint,omitempty"`
	Created  int64       `cbor:"6,keyasint"` // Unix seconds
}

// Root reports whether the key belongs to the account's root user.
func (k AccessKey) Root() bool { return k.User == "" }

// SealContext returns the context that binds the sealed secret to this key.
func (id AccessKeyID) SealContext() string { return "access-key/" + string(id) }

func (k AccessKey) refuse(cause error) error { return Refuse(cause, "access-key", string(k.ID)) }

func (k AccessKey) valid() bool {
	return k.Account.Valid() && validIAM(string(k.ID), maxIAMName) && len(k.Secret) > 0 &&
		(k.Root() || validIAM(string(k.User), maxIAMName))
}

// accessKeyOwner maps an access key id to its owner.
type accessKeyOwner struct {
	Account AccountID `cbor:"1,keyasint"`
	User    EntityID  `cbor:"2,keyasint,omitempty"`
}

// accessKeyKey is an account, a zero byte, a user's id or nothing, a zero byte and a key id.
type accessKeyKey string

func keyOfAccessKey(account AccountID, user EntityID, id AccessKeyID) accessKeyKey {
	return accessKeyKey(Key(string(account), string(user), string(id)))
}

var (
	accessKeys      = NewTable(Schema[accessKeyKey, AccessKey]{Name: "iam-access-key"})
	accessKeyOwners = NewTable(Schema[AccessKeyID, accessKeyOwner]{Name: "iam-access-key-owner"})
)

// AccessKeyByID returns the key with that id, in whatever account it is.
func AccessKeyByID(v *View, id AccessKeyID) (AccessKey, bool) {
	owner, ok := accessKeyOwners.Get(v, id)
	if !ok {
		return AccessKey{}, false
	}
	return accessKeys.Get(v, keyOfAccessKey(owner.Account, owner.User, id))
}

// AccessKeysOf returns the keys of a user, or of the root user when the id is empty, in order of id.
func AccessKeysOf(v *View, account AccountID, user EntityID) []AccessKey {
	var out []AccessKey
	for _, key := range accessKeys.Scan(v, keyOfAccessKey(account, user, "")) {
		out = append(out, key)
	}
	return out
}

// AccessKeysIn returns the keys of an account's root user and users.
func AccessKeysIn(v *View, account AccountID) []AccessKey {
	return Collect(accessKeys.Scan(v, accessKeyKey(Key(string(account), ""))))
}

func putAccessKey(w *Writer, key AccessKey) {
	accessKeys.Put(w, keyOfAccessKey(key.Account, key.User, key.ID), key)
	accessKeyOwners.Put(w, key.ID, accessKeyOwner{Account: key.Account, User: key.User})
}

func errKeyQuota() error {
	return OverLimit("AccessKeysPerUser", MaxAccessKeysPerOwner)
}

// CreateAccessKey adds an access key to a user or to the root user.
type CreateAccessKey struct {
	Key AccessKey `cbor:"1,keyasint"`
}

// Check refuses an unknown owner (ErrNotFound), an id that any account uses already (ErrExists), and a key beyond the
// limit (ErrLimit).
func (c *CreateAccessKey) Check(v *View) error {
	k := c.Key
	if !k.valid() {
		return k.refuse(ErrInvalid)
	}
	if !accounts.Has(v, k.Account) {
		return Refuse(ErrNotFound, "account", string(k.Account))
	}
	if !k.Root() && !users.has(v, k.Account, k.User) {
		return Refuse(ErrNotFound, "user", string(k.User))
	}
	if accessKeyOwners.Has(v, k.ID) {
		return k.refuse(ErrExists)
	}
	if len(AccessKeysOf(v, k.Account, k.User)) >= MaxAccessKeysPerOwner {
		return errKeyQuota()
	}
	return nil
}

func (c *CreateAccessKey) Record(w *Writer) { putAccessKey(w, c.Key) }

// UpdateAccessKey enables or disables an access key.
type UpdateAccessKey struct {
	Account  AccountID   `cbor:"1,keyasint"`
	User     EntityID    `cbor:"2,keyasint,omitempty"` // empty for the root user
	ID       AccessKeyID `cbor:"3,keyasint"`
	Inactive bool        `cbor:"4,keyasint,omitempty"`
}

// Check refuses a key that this owner does not have (ErrNotFound).
func (c *UpdateAccessKey) Check(v *View) error { return checkAccessKey(v, c.Account, c.User, c.ID) }

func checkAccessKey(v *View, account AccountID, user EntityID, id AccessKeyID) error {
	if !accessKeys.Has(v, keyOfAccessKey(account, user, id)) {
		return Refuse(ErrNotFound, "access-key", string(id))
	}
	return nil
}

func (c *UpdateAccessKey) Record(w *Writer) {
	key, _ := accessKeys.Get(&w.View, keyOfAccessKey(c.Account, c.User, c.ID))
	key.Inactive = c.Inactive
	putAccessKey(w, key)
}

// DeleteAccessKey removes a key.
type DeleteAccessKey struct {
	Account AccountID   `cbor:"1,keyasint"`
	User    EntityID    `cbor:"2,keyasint,omitempty"` // empty for the root user
	ID      AccessKeyID `cbor:"3,keyasint"`
}

// Check refuses a key that this owner does not have (ErrNotFound).
func (c *DeleteAccessKey) Check(v *View) error { return checkAccessKey(v, c.Account, c.User, c.ID) }

func (c *DeleteAccessKey) Record(w *Writer) {
	accessKeys.Delete(w, keyOfAccessKey(c.Account, c.User, c.ID))
	accessKeyOwners.Delete(w, c.ID)
	lastUses.Delete(w, keyOfUse(c.Account, "key", string(c.ID)))
}
