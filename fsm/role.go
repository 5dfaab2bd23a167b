package fsm

import (
	"slices"
	"strings"
)

// Role is an IAM role.
type Role struct {
	Meta
	Account     AccountID `cbor:"1,keyasint"`
	ID          EntityID  `cbor:"2,keyasint"`
	Name        string    `cbor:"3,keyasint"` // in its original upper and lower case
	Path        string    `cbor:"4,keyasint"` // begins and ends with a slash
	Created     int64     `cbor:"5,keyasint"` // Unix seconds
	Trust       string    `cbor:"6,keyasint"` // JSON, as it was given: the trust policy
	MaxSession  int32     `cbor:"7,keyasint"` // seconds
	Description string    `cbor:"8,keyasint,omitempty"`
	Tags        []Tag     `cbor:"9,keyasint,omitempty"`  // keys are unique per role, ignoring case
	Boundary    string    `cbor:"10,keyasint,omitempty"` // ARN of its permissions boundary
	// ServiceLinked is the service that the role is linked to ("autoscaling.amazonaws.com"). Only that service's
	// operations can change the role.
	ServiceLinked string `cbor:"11,keyasint,omitempty"`
	// Trusted are the users and roles that Trust names, with the ids that they had when the policy was set.
	Trusted []Trusted `cbor:"12,keyasint,omitempty"`
}

// Trusted is a user or role of any account of the cluster.
type Trusted struct {
	ARN string   `cbor:"1,keyasint"`
	ID  EntityID `cbor:"2,keyasint"`
}

// TrustNow returns the role's trust policy with the present ARNs of the users and roles in it. Deleted ones are
// replaced by their ids, so that a later entity with the same name is not trusted. Source: "AWS JSON policy elements:
// Principal".
func (r Role) TrustNow(v *View) string { return WithCurrentNames(v, r.Trust, r.Trusted) }

func WithCurrentNames(v *View, policy string, trusted []Trusted) string {
	if len(trusted) == 0 {
		return policy
	}
	var names []string // replaced in one pass, because the present name of one may be the former name of another
	for _, t := range trusted {
		now := string(t.ID)
		if e, ok := EntityByID(v, accountInARN(t.ARN), t.ID); ok {
			now = e.ARN()
		}
		if now != t.ARN {
			escaped := strings.ReplaceAll(t.ARN, "/", `\/`) // some JSON encoders escape the slash
			names = append(names, `"`+t.ARN+`"`, `"`+now+`"`, `"`+escaped+`"`, `"`+now+`"`)
		}
	}
	return strings.NewReplacer(names...).Replace(policy)
}

// Entity returns the fields that all entities have.
func (r Role) Entity() Entity { return Entity{r.Account, r.ID, r.Name, r.Path} }

// ARN returns arn:aws:iam::ACCOUNT:role/PATH/NAME.
func (r Role) ARN() string { return r.Entity().ARN() }

var roles = entities[Role]{
	kind:    RoleEntity,
	records: NewTable(Schema[entityKey, Role]{Name: "iam-role", Watch: watchEntity[Role](QuotaRoles, "Role")}),
	names:   NewTable(Schema[entityNameKey, EntityID]{Name: "iam-role-name"}),
	quota:   QuotaRoles, limit: "RolesPerAccount",
}

func RoleByID(v *View, account AccountID, id EntityID) (Role, bool) {
	return roles.byID(v, account, id)
}

// RoleByName finds a role of an account by its name, ignoring case.
func RoleByName(v *View, account AccountID, name string) (Role, bool) {
	return roles.byName(v, account, name)
}

// RoleByARN finds a role of an account by its exact ARN, including the path.
func RoleByARN(v *View, account AccountID, arn string) (Role, bool) {
	return roles.byARN(v, account, arn)
}

// RolesFrom yields the roles of an account in the way that UsersFrom yields users.
func RolesFrom(v *View, account AccountID, start string, yield func(Role) bool) {
	roles.from(v, account, start, yield)
}

// check refuses a trust policy that is too long (ErrLimit) and an unknown permissions boundary (ErrNotFound).
func (r Role) check(v *View) error {
	if policyText(r.Trust) > MaxTrustPolicyText {
		return OverLimit("ACLSizePerRole", MaxTrustPolicyText)
	}
	return checkBoundary(v, r.Account, r.Boundary)
}

type CreateRole struct {
	Role Role `cbor:"1,keyasint"`
	// Attach is the ARN of the AWS managed policy that a service-linked role has from the start.
	Attach string `cbor:"2,keyasint,omitempty"`
}

// Check refuses an unknown account or boundary (ErrNotFound), a name or id that is taken (ErrExists), a role beyond the
// quota, and a trust policy that is too long (ErrLimit).
func (c *CreateRole) Check(v *View) error {
	if err := roles.checkCreate(v, c.Role); err != nil {
		return err
	}
	if c.Attach != "" && (!validIAM(c.Attach, maxPolicyARN) || !strings.HasPrefix(c.Attach, "arn:aws:iam::aws:")) {
		return Refuse(ErrInvalid, "attachment", c.Attach)
	}
	return c.Role.check(v)
}

func (c *CreateRole) Record(w *Writer) {
	roles.put(w, c.Role)
	bind(w, c.Role.Account, c.Role.ID, "", c.Role.Boundary)
	if c.Attach != "" {
		(&AttachPolicy{Account: c.Role.Account, Owner: c.Role.ID, ARN: c.Attach}).Record(w)
	}
}

// UpdateRole replaces a role's trust policy, maximum session duration, description, tags and boundary. Role.Rev is the
// revision that the decision was based on.
type UpdateRole struct {
	Role Role `cbor:"1,keyasint"`
}

// Check refuses an unknown role or boundary (ErrNotFound), a role that was changed since (ErrConflict), and a trust
// policy that is too long (ErrLimit).
func (c *UpdateRole) Check(v *View) error {
	if err := roles.checkUpdate(v, c.Role); err != nil {
		return err
	}
	return c.Role.check(v)
}

// Record does not change the account, id, name, path, service and time of creation.
func (c *UpdateRole) Record(w *Writer) {
	have, _ := RoleByID(&w.View, c.Role.Account, c.Role.ID)
	bind(w, have.Account, have.ID, have.Boundary, c.Role.Boundary)
	have.Trust, have.Trusted = c.Role.Trust, slices.Clone(c.Role.Trusted)
	have.MaxSession, have.Description = c.Role.MaxSession, c.Role.Description
	have.Tags, have.Boundary = slices.Clone(c.Role.Tags), c.Role.Boundary
	roles.put(w, have)
}

// DeleteRole removes a role and its use of a permissions boundary.
type DeleteRole struct {
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
}

// Check refuses an unknown role (ErrNotFound), and one that is in an instance profile or has policies (ErrInUse, naming
// them).
func (c *DeleteRole) Check(v *View) error {
	role, ok := RoleByID(v, c.Account, c.ID)
	if !ok {
		return Refuse(ErrNotFound, "role", string(c.ID))
	}
	for range pairsFrom(v, profilesOfRole, c.Account, string(c.ID), "") {
		return Refuse(ErrInUse, "profile-roles", role.Name)
	}
	return checkNoPolicies(v, role.Entity())
}

func (c *DeleteRole) Record(w *Writer) {
	role, _ := RoleByID(&w.View, c.Account, c.ID)
	bind(w, c.Account, c.ID, role.Boundary, "")
	roles.remove(w, role)
	lastUses.Delete(w, keyOfUse(c.Account, "role", string(c.ID)))
}
