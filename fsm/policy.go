package fsm

import (
	"fmt"
	"iter"
	"strings"
	"unicode/utf8"
)

// InlinePolicy is a policy that is embedded in an IAM user, group or role.
type InlinePolicy struct {
	Meta
	Name     string `cbor:"1,keyasint"`
	Document string `cbor:"2,keyasint"` // JSON, as it was given
}

// PolicyAttachment attaches a managed policy to an IAM user, group or role.
type PolicyAttachment struct {
	Meta
	ARN string `cbor:"1,keyasint"`
}

// PolicyUse counts the uses of a managed policy in an account.
type PolicyUse struct {
	Attached   int // IAM users, groups and roles that it is attached to
	Boundaries int // users and roles that have it as their permissions boundary
}

// policyUse is the record of a PolicyUse.
type policyUse struct {
	Meta
	Attached   int `cbor:"1,keyasint,omitempty"`
	Boundaries int `cbor:"2,keyasint,omitempty"`
}

var (
	inlinePolicies = NewTable(Schema[pairKey, InlinePolicy]{Name: "iam-inline-policy", Watch: watchPair[InlinePolicy]("Inline Policy")})          // key: entity, name
	attachments    = NewTable(Schema[pairKey, PolicyAttachment]{Name: "iam-attachment", Watch: watchPair[PolicyAttachment]("Policy Attachment")}) // key: entity, ARN
	attachedTo     = NewTable(Schema[pairKey, membership]{Name: "iam-attached-to"})                                                               // key: ARN, entity
	boundaryOf     = NewTable(Schema[pairKey, membership]{Name: "iam-boundary-of"})                                                               // key: ARN, entity
	policyUses     = NewTable(Schema[pairKey, policyUse]{Name: "iam-policy-use"})                                                                 // key: ARN, ""
)

func InlinePolicyOf(v *View, account AccountID, owner EntityID, name string) (InlinePolicy, bool) {
	return inlinePolicies.Get(v, keyOfPair(account, string(owner), name))
}

// InlinePoliciesOf returns an entity's inline policies in order of name.
func InlinePoliciesOf(v *View, account AccountID, owner EntityID) []InlinePolicy {
	var out []InlinePolicy
	for _, p := range inlinePolicies.Scan(v, keyOfPair(account, string(owner), "")) {
		out = append(out, p)
	}
	return out
}

// AttachedPoliciesOf returns the managed policies attached to an entity, in order of ARN.
func AttachedPoliciesOf(v *View, account AccountID, owner EntityID) []PolicyAttachment {
	var out []PolicyAttachment
	for _, a := range attachments.Scan(v, keyOfPair(account, string(owner), "")) {
		out = append(out, a)
	}
	return out
}

// AttachedTo yields the ids of the entities of an account that a managed policy is attached to, in order, beginning
// with the first at or after start.
func AttachedTo(v *View, account AccountID, arn string, start EntityID) iter.Seq[EntityID] {
	return entitiesOf(v, attachedTo, account, arn, start)
}

// BoundaryUses yields, in the same way, the ids of the users and roles that have a managed policy as their permissions
// boundary.
func BoundaryUses(v *View, account AccountID, arn string, start EntityID) iter.Seq[EntityID] {
	return entitiesOf(v, boundaryOf, account, arn, start)
}

func entitiesOf(v *View, table *Table[pairKey, membership], account AccountID, arn string, start EntityID) iter.Seq[EntityID] {
	return func(yield func(EntityID) bool) {
		for id := range pairsFrom(v, table, account, arn, string(start)) {
			if !yield(EntityID(id)) {
				return
			}
		}
	}
}

func PolicyUseOf(v *View, account AccountID, arn string) PolicyUse {
	use, _ := policyUses.Get(v, keyOfPair(account, arn, ""))
	return PolicyUse{use.Attached, use.Boundaries}
}

// addUse adds by to the uses of a managed policy.
func addUse(w *Writer, account AccountID, arn string, by PolicyUse) {
	key := keyOfPair(account, arn, "")
	use, _ := policyUses.Get(&w.View, key)
	use.Attached += by.Attached
	use.Boundaries += by.Boundaries
	if use.Attached == 0 && use.Boundaries == 0 {
		policyUses.Delete(w, key)
	} else {
		policyUses.Put(w, key, use)
	}
}

// bind changes the permissions boundary of an entity from old to now; "" is none.
func bind(w *Writer, account AccountID, id EntityID, old, now string) {
	if old == now {
		return
	}
	if old != "" {
		boundaryOf.Delete(w, keyOfPair(account, old, string(id)))
		addUse(w, account, old, PolicyUse{Boundaries: -1})
	}
	if now != "" {
		boundaryOf.Put(w, keyOfPair(account, now, string(id)), membership{})
		addUse(w, account, now, PolicyUse{Boundaries: 1})
	}
}

// checkBoundary refuses a boundary that is not the ARN of a policy (ErrInvalid), and a policy of the account itself
// that does not exist (ErrNotFound). The proposer has checked the policies that AWS manages, because they have no
// records.
func checkBoundary(v *View, account AccountID, arn string) error {
	if arn == "" {
		return nil
	}
	if !validIAM(arn, maxPolicyARN) || !strings.HasPrefix(arn, "arn:") {
		return Refuse(ErrInvalid, "boundary", arn)
	}
	if _, ok := ManagedPolicyByARN(v, account, arn); !ok && ownPolicy(account, arn) {
		return Refuse(ErrNotFound, "boundary", arn)
	}
	return nil
}

// checkNoPolicies refuses the deletion of an entity that has policies (ErrInUse, naming them).
func checkNoPolicies(v *View, e Entity) error {
	for range pairsFrom(v, inlinePolicies, e.Account, string(e.ID), "") {
		return Refuse(ErrInUse, "inline-policies", e.Name)
	}
	for range pairsFrom(v, attachments, e.Account, string(e.ID), "") {
		return Refuse(ErrInUse, "attachments", e.Name)
	}
	return nil
}

// policyOwner is an entity that can have policies, with its limits.
type policyOwner struct {
	Entity
	inline   int // total length of its inline policies, in characters
	attached int
	quota    string // the name, in AWS's error message, of the quota of attached policies
}

func policyOwnerOf(v *View, account AccountID, id EntityID) (policyOwner, error) {
	e, ok := EntityByID(v, account, id)
	if !ok {
		return policyOwner{}, Refuse(ErrNotFound, string(id.Kind()), string(id))
	}
	switch id.Kind() {
	case UserEntity:
		return policyOwner{e, MaxInlineUserPolicyText, MaxAttachedPolicies, "PoliciesPerUser"}, nil
	case GroupEntity:
		return policyOwner{e, MaxInlineGroupPolicyText, MaxAttachedPolicies, "PoliciesPerGroup"}, nil
	case RoleEntity:
		return policyOwner{e, MaxInlineRolePolicyText, MaxAttachedPolicies, "PoliciesPerRole"}, nil
	}
	return policyOwner{}, e.refuse(ErrInvalid)
}

// PutInlinePolicy embeds an inline policy in an IAM user, group or role. It replaces one of the same name.
type PutInlinePolicy struct {
	Account AccountID    `cbor:"1,keyasint"`
	Owner   EntityID     `cbor:"2,keyasint"`
	Policy  InlinePolicy `cbor:"3,keyasint"`
}

// Check refuses an unknown owner (ErrNotFound), and inline policies that together exceed the limit of the owner's kind
// (ErrLimit).
func (c *PutInlinePolicy) Check(v *View) error {
	if !validIAM(c.Policy.Name, maxIAMName) {
		return Refuse(ErrInvalid, "inline-policy", c.Policy.Name)
	}
	owner, err := policyOwnerOf(v, c.Account, c.Owner)
	if err != nil {
		return err
	}
	size := policyText(c.Policy.Document)
	for _, p := range InlinePoliciesOf(v, c.Account, c.Owner) {
		if p.Name != c.Policy.Name {
			size += policyText(p.Document)
		}
	}
	if size > owner.inline {
		return Refuse(ErrLimit, "policy-size", fmt.Sprintf("%d bytes exceeded for %s %s", owner.inline, owner.ID.Kind(), owner.Name))
	}
	return nil
}

// policyText counts the characters of a document without JSON's white space.
func policyText(doc string) int {
	return utf8.RuneCountInString(doc) - strings.Count(doc, " ") - strings.Count(doc, "\t") -
		strings.Count(doc, "\r") - strings.Count(doc, "\n")
}

func (c *PutInlinePolicy) Record(w *Writer) {
	inlinePolicies.Put(w, keyOfPair(c.Account, string(c.Owner), c.Policy.Name), c.Policy)
}

// DeleteInlinePolicy removes an inline policy from an IAM user, group or role.
type DeleteInlinePolicy struct {
	Account AccountID `cbor:"1,keyasint"`
	Owner   EntityID  `cbor:"2,keyasint"`
	Name    string    `cbor:"3,keyasint"`
}

// Check refuses a policy that the owner does not have (ErrNotFound).
func (c *DeleteInlinePolicy) Check(v *View) error {
	if !inlinePolicies.Has(v, keyOfPair(c.Account, string(c.Owner), c.Name)) {
		return Refuse(ErrNotFound, string(c.Owner.Kind())+"-policy", c.Name)
	}
	return nil
}

func (c *DeleteInlinePolicy) Record(w *Writer) {
	inlinePolicies.Delete(w, keyOfPair(c.Account, string(c.Owner), c.Name))
}

// AttachPolicy attaches a managed policy to an IAM user, group or role. It changes nothing when the policy is attached
// already. The proposer has checked the policies that AWS manages, because they have no records.
type AttachPolicy struct {
	Account AccountID `cbor:"1,keyasint"`
	Owner   EntityID  `cbor:"2,keyasint"`
	ARN     string    `cbor:"3,keyasint"`
}

// Check refuses an unknown owner or policy (ErrNotFound) and a policy beyond the limit (ErrLimit).
func (c *AttachPolicy) Check(v *View) error {
	if !validIAM(c.ARN, maxPolicyARN) || !strings.HasPrefix(c.ARN, "arn:") {
		return Refuse(ErrInvalid, "attachment", c.ARN)
	}
	owner, err := policyOwnerOf(v, c.Account, c.Owner)
	if err != nil {
		return err
	}
	if _, ok := ManagedPolicyByARN(v, c.Account, c.ARN); !ok && ownPolicy(c.Account, c.ARN) {
		return Refuse(ErrNotFound, "attachable", c.ARN)
	}
	if attachments.Has(v, keyOfPair(c.Account, string(c.Owner), c.ARN)) {
		return nil
	}
	if len(AttachedPoliciesOf(v, c.Account, c.Owner)) >= owner.attached {
		return OverLimit(owner.quota, owner.attached)
	}
	return nil
}

// maxPolicyARN is AWS's limit on the length of an ARN in IAM.
const maxPolicyARN = 2048

func (c *AttachPolicy) Record(w *Writer) {
	key := keyOfPair(c.Account, string(c.Owner), c.ARN)
	if attachments.Has(&w.View, key) {
		return
	}
	attachments.Put(w, key, PolicyAttachment{ARN: c.ARN})
	attachedTo.Put(w, keyOfPair(c.Account, c.ARN, string(c.Owner)), membership{})
	addUse(w, c.Account, c.ARN, PolicyUse{Attached: 1})
}

// DetachPolicy detaches a managed policy from an IAM user, group or role.
type DetachPolicy struct {
	Account AccountID `cbor:"1,keyasint"`
	Owner   EntityID  `cbor:"2,keyasint"`
	ARN     string    `cbor:"3,keyasint"`
}

// Check refuses a policy that is not attached to the owner (ErrNotFound).
func (c *DetachPolicy) Check(v *View) error {
	if !attachments.Has(v, keyOfPair(c.Account, string(c.Owner), c.ARN)) {
		return Refuse(ErrNotFound, "attachment", c.ARN)
	}
	return nil
}

func (c *DetachPolicy) Record(w *Writer) {
	attachments.Delete(w, keyOfPair(c.Account, string(c.Owner), c.ARN))
	attachedTo.Delete(w, keyOfPair(c.Account, c.ARN, string(c.Owner)))
	addUse(w, c.Account, c.ARN, PolicyUse{Attached: -1})
}
