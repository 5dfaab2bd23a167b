package fsm

import (
	"fmt"
	"slices"
	"strings"
)

// ManagedPolicy is a policy that an account manages itself (a customer managed policy). Its documents are
// PolicyVersions.
type ManagedPolicy struct {
	Meta
	Account     AccountID `cbor:"1,keyasint"`
	ID          EntityID  `cbor:"2,keyasint"`
	Name        string    `cbor:"3,keyasint"` // in its original upper and lower case
	Path        string    `cbor:"4,keyasint"` // begins and ends with a slash
	Description string    `cbor:"5,keyasint,omitempty"`
	Created     int64     `cbor:"6,keyasint"`            // Unix seconds
	Updated     int64     `cbor:"7,keyasint"`            // Unix seconds of the newest version's creation
	Default     int       `cbor:"8,keyasint"`            // number of the default version, which is in force
	Versions    int       `cbor:"9,keyasint"`            // how many there are
	Latest      int       `cbor:"10,keyasint"`           // the highest version number so far
	Tags        []Tag     `cbor:"11,keyasint,omitempty"` // keys are unique per policy, ignoring case
}

// PolicyVersion is one version of a managed policy's document.
type PolicyVersion struct {
	Meta
	Number   int    `cbor:"1,keyasint"` // 3 of "v3"
	Document string `cbor:"2,keyasint"` // JSON, as it was given
	Created  int64  `cbor:"3,keyasint"` // Unix seconds
}

// Entity returns the fields that all entities have.
func (p ManagedPolicy) Entity() Entity { return Entity{p.Account, p.ID, p.Name, p.Path} }

// ARN returns arn:aws:iam::ACCOUNT:policy/PATH/NAME.
func (p ManagedPolicy) ARN() string { return p.Entity().ARN() }

var policies = entities[ManagedPolicy]{
	kind:    PolicyEntity,
	records: NewTable(Schema[entityKey, ManagedPolicy]{Name: "iam-policy", Watch: watchEntity[ManagedPolicy](QuotaPolicies, "Policy")}),
	names:   NewTable(Schema[entityNameKey, EntityID]{Name: "iam-policy-name"}),
	quota:   QuotaPolicies, limit: "PoliciesPerAccount",
}

// VersionsInUse is the name under which UsedOf counts the versions of an account's managed policies. Hive sets no limit
// on them, because AWS's quota is far away.
const VersionsInUse = "policy-versions"

var policyVersions = NewTable(Schema[pairKey, PolicyVersion]{Name: "iam-policy-version", Watch: watchVersion})

func watchVersion(w *Writer, key pairKey, old, now *PolicyVersion) {
	account, _, _ := strings.Cut(string(key), "\x00")
	w.AddUsage(AccountID(account), VersionsInUse, one(now)-one(old))
}

func keyOfVersion(account AccountID, policy EntityID, number int) pairKey {
	return keyOfPair(account, string(policy), fmt.Sprintf("%010d", number))
}

func ManagedPolicyByID(v *View, account AccountID, id EntityID) (ManagedPolicy, bool) {
	return policies.byID(v, account, id)
}

// ManagedPolicyByARN finds a managed policy of an account by its exact ARN, including the path.
func ManagedPolicyByARN(v *View, account AccountID, arn string) (ManagedPolicy, bool) {
	return policies.byARN(v, account, arn)
}

// ManagedPoliciesFrom yields the managed policies of an account in the way that UsersFrom yields users.
func ManagedPoliciesFrom(v *View, account AccountID, start string, yield func(ManagedPolicy) bool) {
	policies.from(v, account, start, yield)
}

func PolicyVersionOf(v *View, account AccountID, policy EntityID, number int) (PolicyVersion, bool) {
	return policyVersions.Get(v, keyOfVersion(account, policy, number))
}

// PolicyVersionsOf returns the versions of a managed policy, newest first.
func PolicyVersionsOf(v *View, account AccountID, policy EntityID) []PolicyVersion {
	var out []PolicyVersion
	for _, version := range policyVersions.Scan(v, keyOfPair(account, string(policy), "")) {
		out = append(out, version)
	}
	slices.Reverse(out)
	return out
}

// ManagedDocument returns the default version's document of a managed policy, and whether the account has the policy.
func ManagedDocument(v *View, account AccountID, arn string) (string, bool) {
	policy, ok := ManagedPolicyByARN(v, account, arn)
	if !ok {
		return "", false
	}
	version, ok := PolicyVersionOf(v, account, policy.ID, policy.Default)
	return version.Document, ok
}

func checkPolicySize(doc string) error {
	if policyText(doc) > MaxManagedPolicyText {
		return OverLimit("PolicySize", MaxManagedPolicyText)
	}
	return nil
}

// CreateManagedPolicy creates a managed policy with its first version.
type CreateManagedPolicy struct {
	Policy   ManagedPolicy `cbor:"1,keyasint"` // Record sets Default, Versions, Latest and Updated
	Document string        `cbor:"2,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), a name or id that is taken (ErrExists), a policy beyond the quota,
// and a document that is too long (ErrLimit).
func (c *CreateManagedPolicy) Check(v *View) error {
	if err := policies.checkCreate(v, c.Policy); err != nil {
		return err
	}
	return checkPolicySize(c.Document)
}

func (c *CreateManagedPolicy) Record(w *Writer) {
	p := c.Policy
	p.Default, p.Versions, p.Latest, p.Updated = 1, 1, 1, p.Created
	policies.put(w, p)
	putVersion(w, p, PolicyVersion{Number: 1, Document: c.Document, Created: p.Created})
}

func putVersion(w *Writer, p ManagedPolicy, version PolicyVersion) {
	policyVersions.Put(w, keyOfVersion(p.Account, p.ID, version.Number), version)
}

func removeVersion(w *Writer, p ManagedPolicy, number int) {
	policyVersions.Delete(w, keyOfVersion(p.Account, p.ID, number))
}

// UpdateManagedPolicy replaces a policy's tags. Policy.Rev is the revision that the decision was based on.
type UpdateManagedPolicy struct {
	Policy ManagedPolicy `cbor:"1,keyasint"`
}

// Check refuses an unknown policy (ErrNotFound) and one that was changed since (ErrConflict).
func (c *UpdateManagedPolicy) Check(v *View) error { return policies.checkUpdate(v, c.Policy) }

// Record changes nothing but the tags.
func (c *UpdateManagedPolicy) Record(w *Writer) {
	have, _ := ManagedPolicyByID(&w.View, c.Policy.Account, c.Policy.ID)
	have.Tags = slices.Clone(c.Policy.Tags)
	policies.put(w, have)
}

// DeleteManagedPolicy removes an unused policy with its last version.
type DeleteManagedPolicy struct {
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
}

// Check refuses an unknown policy (ErrNotFound), and one that is attached, is a permissions boundary or has several
// versions (ErrInUse, naming the reason).
func (c *DeleteManagedPolicy) Check(v *View) error {
	p, ok := ManagedPolicyByID(v, c.Account, c.ID)
	if !ok {
		return Refuse(ErrNotFound, "policy", string(c.ID))
	}
	if PolicyUseOf(v, c.Account, p.ARN()) != (PolicyUse{}) {
		return Refuse(ErrInUse, "policy-use", p.ARN())
	}
	if p.Versions > 1 {
		return Refuse(ErrInUse, "policy-versions", p.ARN())
	}
	return nil
}

func (c *DeleteManagedPolicy) Record(w *Writer) {
	p, _ := ManagedPolicyByID(&w.View, c.Account, c.ID)
	removeVersion(w, p, p.Default)
	policies.remove(w, p)
}

// CreatePolicyVersion adds a version to a managed policy.
type CreatePolicyVersion struct {
	Account AccountID     `cbor:"1,keyasint"`
	Policy  EntityID      `cbor:"2,keyasint"`
	Version PolicyVersion `cbor:"3,keyasint"`
	Default bool          `cbor:"4,keyasint,omitempty"` // it becomes the default version
}

// Check refuses an unknown policy (ErrNotFound), a number that is not the next one (ErrConflict), a version beyond the
// limit, and a document that is too long (ErrLimit).
func (c *CreatePolicyVersion) Check(v *View) error {
	p, ok := ManagedPolicyByID(v, c.Account, c.Policy)
	switch {
	case !ok:
		return Refuse(ErrNotFound, "policy", string(c.Policy))
	case c.Version.Number != p.Latest+1:
		return Refuse(ErrConflict, "policy", p.ARN())
	case p.Versions >= MaxPolicyVersions:
		return Refuse(ErrLimit, "policy-versions", p.ARN())
	}
	return checkPolicySize(c.Version.Document)
}

func (c *CreatePolicyVersion) Record(w *Writer) {
	p, _ := ManagedPolicyByID(&w.View, c.Account, c.Policy)
	p.Versions, p.Latest, p.Updated = p.Versions+1, c.Version.Number, c.Version.Created
	if c.Default {
		p.Default = c.Version.Number
	}
	policies.put(w, p)
	putVersion(w, p, c.Version)
}

// DeletePolicyVersion removes a version that is not the default one.
type DeletePolicyVersion struct {
	Account AccountID `cbor:"1,keyasint"`
	Policy  EntityID  `cbor:"2,keyasint"`
	Number  int       `cbor:"3,keyasint"`
}

// Check refuses an unknown policy or version (ErrNotFound) and the default version (ErrInUse).
func (c *DeletePolicyVersion) Check(v *View) error {
	p, err := checkVersion(v, c.Account, c.Policy, c.Number)
	if err == nil && p.Default == c.Number {
		err = Refuse(ErrInUse, "policy-default", p.ARN())
	}
	return err
}

func checkVersion(v *View, account AccountID, id EntityID, number int) (ManagedPolicy, error) {
	p, ok := ManagedPolicyByID(v, account, id)
	if !ok {
		return p, Refuse(ErrNotFound, "policy", string(id))
	}
	if !policyVersions.Has(v, keyOfVersion(account, id, number)) {
		return p, Refuse(ErrNotFound, "policy-version", fmt.Sprintf("%s version v%d", p.ARN(), number))
	}
	return p, nil
}

func (c *DeletePolicyVersion) Record(w *Writer) {
	p, _ := ManagedPolicyByID(&w.View, c.Account, c.Policy)
	p.Versions--
	policies.put(w, p)
	removeVersion(w, p, c.Number)
}

// SetDefaultPolicyVersion chooses the version that is in force.
type SetDefaultPolicyVersion struct {
	Account AccountID `cbor:"1,keyasint"`
	Policy  EntityID  `cbor:"2,keyasint"`
	Number  int       `cbor:"3,keyasint"`
}

// Check refuses an unknown policy or version (ErrNotFound).
func (c *SetDefaultPolicyVersion) Check(v *View) error {
	_, err := checkVersion(v, c.Account, c.Policy, c.Number)
	return err
}

func (c *SetDefaultPolicyVersion) Record(w *Writer) {
	p, _ := ManagedPolicyByID(&w.View, c.Account, c.Policy)
	p.Default = c.Number
	policies.put(w, p)
}

// ownPolicy reports whether an ARN has the form of a policy that the account manages itself.
func ownPolicy(account AccountID, arn string) bool {
	return strings.HasPrefix(arn, "arn:aws:iam::"+string(account)+":policy/")
}
