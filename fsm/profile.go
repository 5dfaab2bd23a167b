package fsm

import (
	"iter"
	"slices"
)

// InstanceProfile passes a role to an instance.
type InstanceProfile struct {
	Meta
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
	Name    string    `cbor:"3,keyasint"`           // in its original upper and lower case
	Path    string    `cbor:"4,keyasint"`           // begins and ends with a slash
	Created int64     `cbor:"5,keyasint"`           // Unix seconds
	Role    EntityID  `cbor:"6,keyasint,omitempty"` // at most one
	Tags    []Tag     `cbor:"7,keyasint,omitempty"` // keys are unique per profile, ignoring case
}

// Entity returns the fields that all entities have.
func (p InstanceProfile) Entity() Entity { return Entity{p.Account, p.ID, p.Name, p.Path} }

// ARN returns arn:aws:iam::ACCOUNT:instance-profile/PATH/NAME.
func (p InstanceProfile) ARN() string { return p.Entity().ARN() }

var profiles = entities[InstanceProfile]{
	kind:    ProfileEntity,
	records: NewTable(Schema[entityKey, InstanceProfile]{Name: "iam-instance-profile", Watch: watchEntity[InstanceProfile](QuotaInstanceProfiles, "Instance Profile")}),
	names:   NewTable(Schema[entityNameKey, EntityID]{Name: "iam-instance-profile-name"}),
	quota:   QuotaInstanceProfiles, limit: "InstanceProfilesPerAccount",
}

var profilesOfRole = NewTable(Schema[pairKey, membership]{Name: "iam-role-in-profile"})

func InstanceProfileByID(v *View, account AccountID, id EntityID) (InstanceProfile, bool) {
	return profiles.byID(v, account, id)
}

// InstanceProfileByName finds an instance profile of an account by its name, ignoring case.
func InstanceProfileByName(v *View, account AccountID, name string) (InstanceProfile, bool) {
	return profiles.byName(v, account, name)
}

// InstanceProfileByARN finds an instance profile of an account by its exact ARN, including the path.
func InstanceProfileByARN(v *View, account AccountID, arn string) (InstanceProfile, bool) {
	return profiles.byARN(v, account, arn)
}

// InstanceProfilesFrom yields the instance profiles of an account in the way that UsersFrom yields users.
func InstanceProfilesFrom(v *View, account AccountID, start string, yield func(InstanceProfile) bool) {
	profiles.from(v, account, start, yield)
}

// InstanceProfilesOfRole yields the instance profiles that have a role, in order of id, beginning with the first id at
// or after start.
func InstanceProfilesOfRole(v *View, account AccountID, role, start EntityID) iter.Seq[InstanceProfile] {
	return func(yield func(InstanceProfile) bool) {
		for id := range pairsFrom(v, profilesOfRole, account, string(role), string(start)) {
			if p, ok := InstanceProfileByID(v, account, EntityID(id)); ok && !yield(p) {
				return
			}
		}
	}
}

// CreateInstanceProfile creates an instance profile without a role.
type CreateInstanceProfile struct {
	Profile InstanceProfile `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), a name or id that is taken (ErrExists), and a profile beyond the
// quota (ErrLimit).
func (c *CreateInstanceProfile) Check(v *View) error { return profiles.checkCreate(v, c.Profile) }

func (c *CreateInstanceProfile) Record(w *Writer) {
	c.Profile.Role = ""
	profiles.put(w, c.Profile)
}

// UpdateInstanceProfile replaces a profile's tags. Profile.Rev is the revision that the decision was based on.
type UpdateInstanceProfile struct {
	Profile InstanceProfile `cbor:"1,keyasint"`
}

// Check refuses an unknown profile (ErrNotFound) and one that was changed since (ErrConflict).
func (c *UpdateInstanceProfile) Check(v *View) error { return profiles.checkUpdate(v, c.Profile) }

// Record changes nothing but the tags.
func (c *UpdateInstanceProfile) Record(w *Writer) {
	have, _ := InstanceProfileByID(&w.View, c.Profile.Account, c.Profile.ID)
	have.Tags = slices.Clone(c.Profile.Tags)
	profiles.put(w, have)
}

// DeleteInstanceProfile removes a profile without a role. Instances that have it keep its id but get no credentials.
type DeleteInstanceProfile struct {
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
}

// Check refuses an unknown profile (ErrNotFound) and one that has a role (ErrInUse).
func (c *DeleteInstanceProfile) Check(v *View) error {
	profile, ok := InstanceProfileByID(v, c.Account, c.ID)
	if !ok {
		return Refuse(ErrNotFound, "instance-profile", string(c.ID))
	}
	if profile.Role != "" {
		return Refuse(ErrInUse, "profile-roles", profile.Name)
	}
	return nil
}

func (c *DeleteInstanceProfile) Record(w *Writer) {
	profile, _ := InstanceProfileByID(&w.View, c.Account, c.ID)
	profiles.remove(w, profile)
}

type AddRoleToInstanceProfile struct {
	Account AccountID `cbor:"1,keyasint"`
	Profile EntityID  `cbor:"2,keyasint"`
	Role    EntityID  `cbor:"3,keyasint"`
}

// Check refuses an unknown profile or role (ErrNotFound), and a profile that has a role already (ErrLimit).
func (c *AddRoleToInstanceProfile) Check(v *View) error {
	profile, ok := InstanceProfileByID(v, c.Account, c.Profile)
	switch {
	case !ok:
		return Refuse(ErrNotFound, "instance-profile", string(c.Profile))
	case !roles.has(v, c.Account, c.Role):
		return Refuse(ErrNotFound, "role", string(c.Role))
	case profile.Role != "":
		return OverLimit("InstanceSessionsPerInstanceProfile", 1)
	}
	return nil
}

func (c *AddRoleToInstanceProfile) Record(w *Writer) {
	profile, _ := InstanceProfileByID(&w.View, c.Account, c.Profile)
	profile.Role = c.Role
	profiles.put(w, profile)
	profilesOfRole.Put(w, keyOfPair(c.Account, string(c.Role), string(c.Profile)), membership{})
}

type RemoveRoleFromInstanceProfile struct {
	Account AccountID `cbor:"1,keyasint"`
	Profile EntityID  `cbor:"2,keyasint"`
	Role    EntityID  `cbor:"3,keyasint"`
}

// Check refuses an unknown profile, and a role that the profile does not have (ErrNotFound).
func (c *RemoveRoleFromInstanceProfile) Check(v *View) error {
	profile, ok := InstanceProfileByID(v, c.Account, c.Profile)
	if !ok {
		return Refuse(ErrNotFound, "instance-profile", string(c.Profile))
	}
	if profile.Role != c.Role || c.Role == "" {
		return Refuse(ErrNotFound, "profile-role", string(c.Role))
	}
	return nil
}

func (c *RemoveRoleFromInstanceProfile) Record(w *Writer) {
	profile, _ := InstanceProfileByID(&w.View, c.Account, c.Profile)
	profile.Role = ""
	profiles.put(w, profile)
	profilesOfRole.Delete(w, keyOfPair(c.Account, string(c.Role), string(c.Profile)))
}
