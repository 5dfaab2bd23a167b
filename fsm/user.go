package fsm

import "slices"

// User is an IAM user.
type User struct {
	Meta
	Account  AccountID `cbor:"1,keyasint"`
	ID       EntityID  `cbor:"2,keyasint"`
	Name     string    `cbor:"3,keyasint"`           // in its original upper and lower case
	Path     string    `cbor:"4,keyasint"`           // begins and ends with a slash
	Created  int64     `cbor:"5,keyasint"`           // Unix seconds
	Tags     []Tag     `cbor:"6,keyasint,omitempty"` // keys are unique per user, ignoring case
	Boundary string    `cbor:"7,keyasint,omitempty"` // ARN of its permissions boundary
}

// Tag is a label on a resource.
type Tag struct {
	Key   string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint,omitempty"`
}

// Entity returns the fields that all entities have.
func (u User) Entity() Entity { return Entity{u.Account, u.ID, u.Name, u.Path} }

// ARN returns arn:aws:iam::ACCOUNT:user/PATH/NAME.
func (u User) ARN() string { return u.Entity().ARN() }

var users = entities[User]{
	kind:    UserEntity,
	records: NewTable(Schema[entityKey, User]{Name: "iam-user", Watch: watchEntity[User](QuotaUsers, "User")}),
	names:   NewTable(Schema[entityNameKey, EntityID]{Name: "iam-user-name"}),
	quota:   QuotaUsers, limit: "UsersPerAccount",
}

func UserByID(v *View, account AccountID, id EntityID) (User, bool) {
	return users.byID(v, account, id)
}

// UserByName finds a user of an account by its name, ignoring case.
func UserByName(v *View, account AccountID, name string) (User, bool) {
	return users.byName(v, account, name)
}

// UsersFrom yields the users of an account in order of name (in lower case), beginning with the first name at or after
// start. It ends when yield returns false.
func UsersFrom(v *View, account AccountID, start string, yield func(User) bool) {
	users.from(v, account, start, yield)
}

type CreateUser struct {
	User User `cbor:"1,keyasint"`
}

// Check refuses an unknown account or boundary (ErrNotFound), a name or id that is taken (ErrExists), and a user beyond
// the quota (ErrLimit).
func (c *CreateUser) Check(v *View) error {
	if err := users.checkCreate(v, c.User); err != nil {
		return err
	}
	return checkBoundary(v, c.User.Account, c.User.Boundary)
}

func (c *CreateUser) Record(w *Writer) {
	users.put(w, c.User)
	bind(w, c.User.Account, c.User.ID, "", c.User.Boundary)
}

// UpdateUser replaces a user's name, path, tags and boundary. User.Rev is the revision that the decision was based on.
type UpdateUser struct {
	User User `cbor:"1,keyasint"`
}

// Check refuses an unknown user or boundary (ErrNotFound), a user that was changed since (ErrConflict), and a name that
// another user has (ErrExists).
func (c *UpdateUser) Check(v *View) error {
	if err := users.checkUpdate(v, c.User); err != nil {
		return err
	}
	return checkBoundary(v, c.User.Account, c.User.Boundary)
}

// Record does not change the account, id and time of creation.
func (c *UpdateUser) Record(w *Writer) {
	have, _ := UserByID(&w.View, c.User.Account, c.User.ID)
	bind(w, have.Account, have.ID, have.Boundary, c.User.Boundary)
	old := have.Name
	have.Name, have.Path, have.Tags, have.Boundary = c.User.Name, c.User.Path, slices.Clone(c.User.Tags), c.User.Boundary
	users.rename(w, old, have)
}

// DeleteUser removes a user and its use of a permissions boundary.
type DeleteUser struct {
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
}

// Check refuses an unknown user (ErrNotFound), and one that has access keys, IAM groups or policies (ErrInUse, naming
// them).
func (c *DeleteUser) Check(v *View) error {
	user, ok := UserByID(v, c.Account, c.ID)
	switch {
	case !ok:
		return Refuse(ErrNotFound, "user", string(c.ID))
	case len(AccessKeysOf(v, c.Account, c.ID)) > 0:
		return Refuse(ErrInUse, "access-keys", user.Name)
	case len(GroupsOfUser(v, c.Account, c.ID)) > 0:
		return Refuse(ErrInUse, "memberships", user.Name)
	}
	if err := userHolds(v, user); err != nil {
		return err
	}
	return checkNoPolicies(v, user.Entity())
}

func (c *DeleteUser) Record(w *Writer) {
	user, _ := UserByID(&w.View, c.Account, c.ID)
	bind(w, c.Account, c.ID, user.Boundary, "")
	users.remove(w, user)
}
