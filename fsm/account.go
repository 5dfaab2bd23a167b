package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// EntityID identifies an IAM entity for ever. It has a prefix for the kind of entity and 17 characters. A renamed
// entity keeps its id, so records refer to an entity by id.
//
//	AIDA user   AGPA group   AROA role   AIPA instance profile   ANPA managed policy
type EntityID string

// AccessKeyID identifies an access key and is unique in the cluster. It is "AKIA" and 16 characters, or a text that an
// operator chose.
type AccessKeyID string

// Limits of IAM, as in AWS ("IAM and AWS STS quotas").
const (
	MaxUsersPerAccount    = 5000
	MaxAccessKeysPerOwner = 2
	MaxGroupsPerUser      = 10
	MaxAttachedPolicies   = 10
	MaxPolicyVersions     = 5
	// These count the characters of all inline policies of an entity, or of one document. White space does not count.
	MaxInlineUserPolicyText  = 2048
	MaxInlineGroupPolicyText = 5120
	MaxInlineRolePolicyText  = 10240
	MaxManagedPolicyText     = 6144
	MaxTrustPolicyText       = 2048
	maxIAMName               = 128 // bytes of any name; the handlers apply AWS's own limits
	maxIAMPath               = 512
)

// Account is an AWS account.
type Account struct {
	Meta
	ID      AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint,omitempty"`
	Created int64     `cbor:"3,keyasint"` // Unix seconds
	// Suspended denies every request on behalf of the account until it is resumed. Its instances go on running.
	Suspended bool `cbor:"5,keyasint,omitempty"`
	// EventKeys counts the rotations of the account's credentials for events. Their passwords depend on it.
	EventKeys uint64 `cbor:"6,keyasint,omitempty"`
}

var accounts = NewTable(Schema[AccountID, Account]{Name: "account", Watch: watchAccount})

func watchAccount(w *Writer, id AccountID, old, now *Account) {
	if old != nil && now != nil && old.Name == now.Name && old.Suspended == now.Suspended {
		return // only its credentials for events changed
	}
	w.Publish(Notice{
		Source: "hive.cluster", DetailType: "Hive Account Change",
		Detail: map[string]string{
			"account": string(id), "name": Either(old, now).Name, "change": changeOf(old, now),
			"suspended#": strconv.FormatBool(Either(old, now).Suspended),
		},
	})
}

// AccountOf returns an account's record, and whether there is one.
func AccountOf(v *View, id AccountID) (Account, bool) { return accounts.Get(v, id) }

// Accounts returns the accounts from start on, in order of id.
func Accounts(v *View, start AccountID) []Account {
	var out []Account
	for _, a := range accounts.From(v, start) {
		out = append(out, a)
	}
	return out
}

var iamKinds = []KindEntry{
	{200, Control, func() Command { return new(CreateAccount) }},
	{201, Control, func() Command { return new(CreateUser) }},
	{202, Control, func() Command { return new(UpdateUser) }},
	{203, Control, func() Command { return new(DeleteUser) }},
	{204, Control, func() Command { return new(CreateAccessKey) }},
	{205, Control, func() Command { return new(UpdateAccessKey) }},
	{206, Control, func() Command { return new(DeleteAccessKey) }},
	{207, Control, func() Command { return new(PutInlinePolicy) }},
	{208, Control, func() Command { return new(DeleteInlinePolicy) }},
	{209, Control, func() Command { return new(AttachPolicy) }},
	{210, Control, func() Command { return new(DetachPolicy) }},
	{265, Control, func() Command { return new(UpdateAccount) }},
	{266, Control, func() Command { return new(SetQuota) }},
	{267, Control, func() Command { return new(DeleteAccount) }},
	{268, Control, func() Command { return new(EraseAccount) }},
}

// CreateAccount creates an account together with the access keys of its root user. An account without them would be one
// that nobody can use.
type CreateAccount struct {
	Account  Account     `cbor:"1,keyasint"`
	RootKeys []AccessKey `cbor:"2,keyasint"`
}

// Check refuses an id that is not 12 digits (ErrInvalid), an existing account or key (ErrExists), keys that do not
// belong to the root user (ErrInvalid), and more keys than allowed (ErrLimit).
func (c *CreateAccount) Check(v *View) error {
	id := c.Account.ID
	if !id.Valid() {
		return Refuse(ErrInvalid, "account", string(id))
	}
	if accounts.Has(v, id) {
		return Refuse(ErrExists, "account", string(id))
	}
	if len(c.RootKeys) > MaxAccessKeysPerOwner {
		return errKeyQuota()
	}
	for i, key := range c.RootKeys {
		if key.Account != id || !key.Root() || !key.valid() || i > 0 && key.ID == c.RootKeys[0].ID {
			return Refuse(ErrInvalid, "access-key", string(key.ID))
		}
		if accessKeyOwners.Has(v, key.ID) {
			return Refuse(ErrExists, "access-key", string(key.ID))
		}
	}
	return nil
}

func (c *CreateAccount) Record(w *Writer) {
	accounts.Put(w, c.Account.ID, c.Account)
	for _, key := range c.RootKeys {
		putAccessKey(w, key)
	}
}

// UpdateAccount replaces an account's name, its suspension and its credentials for events. Account.Rev is the revision
// that the decision was based on.
type UpdateAccount struct {
	Account Account `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound) and one that was changed since (ErrConflict).
func (c *UpdateAccount) Check(v *View) error {
	have, ok := accounts.Get(v, c.Account.ID)
	switch {
	case !ok:
		return Refuse(ErrNotFound, "account", string(c.Account.ID))
	case have.Rev != c.Account.Rev:
		return Refuse(ErrConflict, "account", string(c.Account.ID))
	}
	return nil
}

// Record does not change the id and the time of creation.
func (c *UpdateAccount) Record(w *Writer) {
	have, _ := accounts.Get(&w.View, c.Account.ID)
	have.Name, have.Suspended, have.EventKeys = c.Account.Name, c.Account.Suspended, c.Account.EventKeys
	accounts.Put(w, have.ID, have)
}

// DeleteAccount is the form of EraseAccount that earlier versions recorded. It leaves terminated instances and similar
// records behind. It stays because logs contain it.
type DeleteAccount struct {
	ID AccountID `cbor:"1,keyasint"`
	// Entities allows the deletion of an account that still has users, groups, roles, policies and the like. They are
	// deleted with it.
	Entities bool `cbor:"2,keyasint,omitempty"`
}

// Check refuses an unknown account (ErrNotFound), the last account of the cluster (ErrDenied), and an account that
// still has resources (ErrInUse, naming them: "3 instances, 1 buckets").
func (c *DeleteAccount) Check(v *View) error {
	if !accounts.Has(v, c.ID) {
		return Refuse(ErrNotFound, "account", string(c.ID))
	}
	if all := tenants(v); len(all) == 1 && all[0].ID == c.ID {
		return Refuse(ErrDenied, "account", string(c.ID))
	}
	if has := holds(v, c.ID, !c.Entities); len(has) > 0 {
		return Errorf(ErrInUse, "%s", strings.Join(has, ", "))
	}
	return nil
}

func (c *DeleteAccount) Record(w *Writer) {
	for _, key := range Collect(accessKeys.Scan(&w.View, accessKeyKey(Key(string(c.ID), "")))) {
		accessKeyOwners.Delete(w, key.ID)
	}
	if alias := SettingsOf(&w.View, c.ID).Alias; alias != "" {
		accountAliases.Delete(w, alias)
	}
	if issuer, ok := TokenIssuerOf(&w.View, c.ID); ok {
		tokenIssuerIDs.Delete(w, issuer.ID)
	}
	if id, ok := defaultVPCs.Get(&w.View, c.ID); ok {
		dropDefaultVPC(w, id)
	}
	for _, table := range accountTables {
		table.dropOf(w, c.ID)
	}
	accounts.Delete(w, c.ID)
}

// EraseAccount removes an account and every record of it. The account may have only what every account gets: the root
// user's keys, the default network and settings.
type EraseAccount struct {
	ID AccountID `cbor:"1,keyasint"`
	// Entities allows the deletion of an account that still has users, groups, roles, policies and the like. They are
	// deleted with it.
	Entities bool `cbor:"2,keyasint,omitempty"`
}

func (c *EraseAccount) Check(v *View) error { return (&DeleteAccount{c.ID, c.Entities}).Check(v) }

func (c *EraseAccount) Record(w *Writer) {
	for id := range Instances.By(&w.View, ByAccount, string(c.ID)) { // terminated ones
		EBSOptimized.Delete(w, id)
		VariablesOf.Delete(w, id)
		Recoveries.Delete(w, id)
	}
	emptyRecycleBin(w, c.ID)
	for _, t := range resources {
		t.erase(w, c.ID)
	}
	(&DeleteAccount{c.ID, c.Entities}).Record(w)
}

// dropDefaultVPC removes an account's default network, which must have no interfaces.
func dropDefaultVPC(w *Writer, id VPCID) {
	for _, s := range Collect(Subnets.By(&w.View, ByVPC, string(id))) {
		Subnets.Delete(w, s.ID)
		resourceTags.Delete(w, string(s.ID))
	}
	for _, g := range Collect(SecurityGroups.By(&w.View, ByVPC, string(id))) {
		SecurityGroups.Delete(w, g.ID)
		resourceTags.Delete(w, string(g.ID))
	}
	VPCs.Delete(w, id)
	resourceTags.Delete(w, string(id))
}

// Collect collects the records of a scan, so that the caller can write to the table while it loops over them.
func Collect[K, V any](scan iter.Seq2[K, V]) (out []V) {
	for _, r := range scan {
		out = append(out, r)
	}
	return out
}

// accountTables are the tables whose keys begin with the account that a record belongs to. Their records are deleted
// with the account.
var accountTables = []*rawTable{
	quotas.raw, clientTokens.raw, auditEvents.raw, openCalls.raw, lastUses.raw, accountSettings.raw,
	users.records.raw, users.names.raw, groups.records.raw, groups.names.raw, roles.records.raw, roles.names.raw,
	profiles.records.raw, profiles.names.raw, policies.records.raw, policies.names.raw, policyVersions.raw,
	groupsOfUser.raw, usersOfGroup.raw, inlinePolicies.raw, attachments.raw, attachedTo.raw, boundaryOf.raw,
	policyUses.raw, profilesOfRole.raw, accessKeys.raw, loginProfiles.raw, userCredentials.raw, mfaDevices.raw,
	userMFA.raw, oidcProviders.raw, samlProviders.raw, serverCertificates.raw, jobs.raw, tokenIssuers.raw,
	DeclinedNetworks.raw, HostedZones.raw, RecordSets.raw, ZoneChanges.raw, KeyRings.raw, EBSSettingsOf.raw,
	EC2SettingsOf.raw, resourceTags.raw, AccessPoints.raw, AccountBlocks.raw, ReplicationTargets.raw,
	DelegationSets.raw, DNSHealthChecks.raw, AccountCAs.raw, CertificateOrders.raw,
}

// Valid reports whether the id is 12 digits.
func (id AccountID) Valid() bool {
	return len(id) == 12 && strings.Trim(string(id), "0123456789") == ""
}

// Canonical returns the canonical user id: 64 hex digits by which S3 identifies the account in owners, grants and
// policies.
func (id AccountID) Canonical() string {
	sum := sha256.Sum256([]byte("hive canonical user " + id))
	return hex.EncodeToString(sum[:])
}

// validIAM reports whether a name can be part of a key. It must be printable ASCII, so that every version lower-cases
// it alike. The handlers apply AWS's finer rules; this one keeps the tables consistent whatever a proposer sends.
func validIAM(name string, longest int) bool {
	return name != "" && len(name) <= longest && !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' })
}

// tenants returns the accounts except the managed ones.
func tenants(v *View) []Account {
	return slices.DeleteFunc(Accounts(v, ""), func(a Account) bool { return a.ID.Managed() })
}

// FirstAccount returns the account that init created, or "" if there is none yet.
func FirstAccount(v *View) AccountID {
	all := tenants(v)
	if len(all) == 0 {
		return ""
	}
	return slices.MinFunc(all, func(a, b Account) int { return cmp.Compare(a.Created, b.Created) }).ID
}
