package fsm

// MaxPreviousPasswords is how many previous passwords of a user can be remembered, as in AWS's password policies.
const MaxPreviousPasswords = 24

// LoginProfile holds a user's password as a hash.
type LoginProfile struct {
	Meta
	Account       AccountID `cbor:"1,keyasint"`
	User          EntityID  `cbor:"2,keyasint"`
	Hash          []byte    `cbor:"3,keyasint"` // bcrypt, sealed for SealContext
	Created       int64     `cbor:"4,keyasint"` // Unix seconds
	Changed       int64     `cbor:"5,keyasint"` // Unix seconds of the last change of the password
	ResetRequired bool      `cbor:"6,keyasint,omitempty"`
	Previous      [][]byte  `cbor:"7,keyasint,omitempty"` // hashes of previous passwords, sealed in the same way, newest first
}

// SealContext returns the context that binds the sealed hashes to this user.
func (p LoginProfile) SealContext() string {
	return "login-profile/" + string(p.Account) + "/" + string(p.User)
}

// userPartKey is an account, a zero byte and a user's id. For things of which a user can have several, a zero byte and
// the thing's id follow.
type userPartKey string

func keyOfUserPart(account AccountID, user EntityID, part ...string) userPartKey {
	return userPartKey(Key(append([]string{string(account), string(user)}, part...)...))
}

var loginProfiles = NewTable(Schema[userPartKey, LoginProfile]{
	Name:  "iam-login-profile",
	Watch: watchOwned[userPartKey]("Login Profile", func(p LoginProfile) (AccountID, EntityID, string) { return p.Account, p.User, string(p.User) }),
})

// LoginProfileOf returns a user's login profile, and whether there is one.
func LoginProfileOf(v *View, account AccountID, user EntityID) (LoginProfile, bool) {
	return loginProfiles.Get(v, keyOfUserPart(account, user))
}

// PutLoginProfile creates a user's login profile if Make is set. Otherwise it replaces the profile, and Profile.Rev is
// the revision that the decision was based on.
type PutLoginProfile struct {
	Profile LoginProfile `cbor:"1,keyasint"`
	Make    bool         `cbor:"2,keyasint,omitempty"`
}

// Check refuses an unknown user (ErrNotFound), what checkPut refuses, and more previous passwords than can be
// remembered (ErrLimit).
func (c *PutLoginProfile) Check(v *View) error {
	p := c.Profile
	user, ok := UserByID(v, p.Account, p.User)
	if !ok {
		return Refuse(ErrNotFound, "user", string(p.User))
	}
	if len(p.Hash) == 0 {
		return Refuse(ErrInvalid, "login-profile", user.Name)
	}
	if len(p.Previous) > MaxPreviousPasswords {
		return OverLimit("PreviousPasswords", MaxPreviousPasswords)
	}
	have, ok := LoginProfileOf(v, p.Account, p.User)
	return checkPut(c.Make, ok, have.Rev, p.Rev, func(cause error) error { return Refuse(cause, "login-profile", user.Name) })
}

// checkPut refuses to create a record that exists (ErrExists), and to replace one that does not exist (ErrNotFound) or
// was changed since it was read (ErrConflict).
func checkPut(make, there bool, have, read uint64, refuse func(cause error) error) error {
	switch {
	case make && there:
		return refuse(ErrExists)
	case !make && !there:
		return refuse(ErrNotFound)
	case !make && have != read:
		return refuse(ErrConflict)
	}
	return nil
}

func (c *PutLoginProfile) Record(w *Writer) {
	loginProfiles.Put(w, keyOfUserPart(c.Profile.Account, c.Profile.User), c.Profile)
}

// DeleteLoginProfile removes a user's password.
type DeleteLoginProfile struct {
	Account AccountID `cbor:"1,keyasint"`
	User    EntityID  `cbor:"2,keyasint"`
}

// Check refuses an unknown user and a user without a login profile (ErrNotFound).
func (c *DeleteLoginProfile) Check(v *View) error {
	user, ok := UserByID(v, c.Account, c.User)
	if !ok {
		return Refuse(ErrNotFound, "user", string(c.User))
	}
	if !loginProfiles.Has(v, keyOfUserPart(c.Account, c.User)) {
		return Refuse(ErrNotFound, "login-profile", user.Name)
	}
	return nil
}

func (c *DeleteLoginProfile) Record(w *Writer) {
	loginProfiles.Delete(w, keyOfUserPart(c.Account, c.User))
}

// userHolds returns an ErrInUse that names a credential, password or device which prevents the user's deletion. It
// returns nil when there is none.
func userHolds(v *View, user User) error {
	if loginProfiles.Has(v, keyOfUserPart(user.Account, user.ID)) {
		return Refuse(ErrInUse, "login-profile", user.Name)
	}
	if len(MFADevicesOf(v, user.Account, user.ID)) > 0 {
		return Refuse(ErrInUse, "mfa-devices", user.Name)
	}
	for _, c := range CredentialsOf(v, user.Account, user.ID) {
		return Refuse(ErrInUse, string(c.Type)+"s", user.Name)
	}
	return nil
}
