package fsm

import (
	"iter"
	"strings"
)

// IAMGroup is a group of IAM users.
type IAMGroup struct {
	Meta
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
	Name    string    `cbor:"3,keyasint"` // in its original upper and lower case
	Path    string    `cbor:"4,keyasint"` // begins and ends with a slash
	Created int64     `cbor:"5,keyasint"` // Unix seconds
}

// Entity returns the fields that all entities have.
func (g IAMGroup) Entity() Entity { return Entity{g.Account, g.ID, g.Name, g.Path} }

// ARN returns arn:aws:iam::ACCOUNT:group/PATH/NAME.
func (g IAMGroup) ARN() string { return g.Entity().ARN() }

var groups = entities[IAMGroup]{
	kind:    GroupEntity,
	records: NewTable(Schema[entityKey, IAMGroup]{Name: "iam-group", Watch: watchEntity[IAMGroup](QuotaIAMGroups, "Group")}),
	names:   NewTable(Schema[entityNameKey, EntityID]{Name: "iam-group-name"}),
	quota:   QuotaIAMGroups, limit: "GroupsPerAccount",
}

func IAMGroupByID(v *View, account AccountID, id EntityID) (IAMGroup, bool) {
	return groups.byID(v, account, id)
}

// IAMGroupByName finds an IAM group of an account by its name, ignoring case.
func IAMGroupByName(v *View, account AccountID, name string) (IAMGroup, bool) {
	return groups.byName(v, account, name)
}

// IAMGroupsFrom yields the IAM groups of an account in the way that UsersFrom yields users.
func IAMGroupsFrom(v *View, account AccountID, start string, yield func(IAMGroup) bool) {
	groups.from(v, account, start, yield)
}

// membership is an empty record. Its key says which two things belong together.
type membership struct{ Meta }

// pairKey is an account, a zero byte, the id of a thing, a zero byte, and the id of another thing that belongs to it.
type pairKey string

func keyOfPair(account AccountID, of, what string) pairKey {
	return pairKey(Key(string(account), of, what))
}

var (
	groupsOfUser = NewTable(Schema[pairKey, membership]{Name: "iam-user-in-group"})
	usersOfGroup = NewTable(Schema[pairKey, membership]{Name: "iam-group-has-user", Watch: watchPair[membership]("Group Membership")})
)

// watchPair publishes changes of things that belong to an entity, such as its policies or members.
func watchPair[V any](what string) func(*Writer, pairKey, *V, *V) {
	return func(w *Writer, key pairKey, old, now *V) {
		part := strings.SplitN(string(key), "\x00", 3)
		owner, ok := EntityByID(&w.View, AccountID(part[0]), EntityID(part[1]))
		if !ok {
			return // the whole account is being deleted
		}
		w.Publish(Notice{
			Source: "aws.iam", DetailType: "Hive IAM " + what + " Change", Account: owner.Account, Resources: []string{owner.ARN()},
			Detail: map[string]string{"id": part[1], "name": part[2], "change": changeOf(old, now)},
		})
	}
}

// pairsFrom yields the things that belong to one thing of an account, in order, beginning at start.
func pairsFrom[V any](v *View, table *Table[pairKey, V], account AccountID, of, start string) iter.Seq[string] {
	return func(yield func(string) bool) {
		prefix := string(keyOfPair(account, of, ""))
		for key := range table.From(v, keyOfPair(account, of, start)) {
			if len(key) < len(prefix) || string(key[:len(prefix)]) != prefix || !yield(string(key[len(prefix):])) {
				return
			}
		}
	}
}

// GroupsOfUser returns the IAM groups that a user is in, in order of id.
func GroupsOfUser(v *View, account AccountID, user EntityID) []IAMGroup {
	var out []IAMGroup
	for id := range pairsFrom(v, groupsOfUser, account, string(user), "") {
		if g, ok := IAMGroupByID(v, account, EntityID(id)); ok {
			out = append(out, g)
		}
	}
	return out
}

// UsersOfGroup yields the users in an IAM group in order of id, beginning with the first id at or after start.
func UsersOfGroup(v *View, account AccountID, group, start EntityID) iter.Seq[User] {
	return func(yield func(User) bool) {
		for id := range pairsFrom(v, usersOfGroup, account, string(group), string(start)) {
			if u, ok := UserByID(v, account, EntityID(id)); ok && !yield(u) {
				return
			}
		}
	}
}

// CreateIAMGroup creates an IAM group.
type CreateIAMGroup struct {
	Group IAMGroup `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), a name or id that is taken (ErrExists), and an IAM group beyond the
// quota (ErrLimit).
func (c *CreateIAMGroup) Check(v *View) error { return groups.checkCreate(v, c.Group) }

func (c *CreateIAMGroup) Record(w *Writer) { groups.put(w, c.Group) }

// UpdateIAMGroup replaces the name and path of an IAM group. Group.Rev is the revision that the decision was based on.
type UpdateIAMGroup struct {
	Group IAMGroup `cbor:"1,keyasint"`
}

// Check refuses an unknown IAM group (ErrNotFound), one that was changed since (ErrConflict), and a name that another
// one has (ErrExists).
func (c *UpdateIAMGroup) Check(v *View) error { return groups.checkUpdate(v, c.Group) }

// Record does not change the account, id and time of creation.
func (c *UpdateIAMGroup) Record(w *Writer) {
	have, _ := IAMGroupByID(&w.View, c.Group.Account, c.Group.ID)
	old := have.Name
	have.Name, have.Path = c.Group.Name, c.Group.Path
	groups.rename(w, old, have)
}

// DeleteIAMGroup removes an IAM group, which must have no users and no policies.
type DeleteIAMGroup struct {
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`
}

// Check refuses an unknown IAM group (ErrNotFound) and one that has users or policies (ErrInUse, naming them).
func (c *DeleteIAMGroup) Check(v *View) error {
	group, ok := IAMGroupByID(v, c.Account, c.ID)
	if !ok {
		return Refuse(ErrNotFound, "group", string(c.ID))
	}
	for range pairsFrom(v, usersOfGroup, c.Account, string(c.ID), "") {
		return Refuse(ErrInUse, "memberships", group.Name)
	}
	return checkNoPolicies(v, group.Entity())
}

func (c *DeleteIAMGroup) Record(w *Writer) {
	group, _ := IAMGroupByID(&w.View, c.Account, c.ID)
	groups.remove(w, group)
}

// AddUserToGroup adds a user to an IAM group. It changes nothing when the user is in it already.
type AddUserToGroup struct {
	Account AccountID `cbor:"1,keyasint"`
	Group   EntityID  `cbor:"2,keyasint"`
	User    EntityID  `cbor:"3,keyasint"`
}

// Check refuses an unknown IAM group or user (ErrNotFound), and a group beyond the limit per user (ErrLimit).
func (c *AddUserToGroup) Check(v *View) error {
	if err := checkMember(v, c.Account, c.Group, c.User); err != nil {
		return err
	}
	if groupsOfUser.Has(v, keyOfPair(c.Account, string(c.User), string(c.Group))) {
		return nil
	}
	if len(GroupsOfUser(v, c.Account, c.User)) >= MaxGroupsPerUser {
		return OverLimit("GroupsPerUser", MaxGroupsPerUser)
	}
	return nil
}

func checkMember(v *View, account AccountID, group, user EntityID) error {
	if !groups.has(v, account, group) {
		return Refuse(ErrNotFound, "group", string(group))
	}
	if !users.has(v, account, user) {
		return Refuse(ErrNotFound, "user", string(user))
	}
	return nil
}

func (c *AddUserToGroup) Record(w *Writer) {
	if groupsOfUser.Has(&w.View, keyOfPair(c.Account, string(c.User), string(c.Group))) {
		return
	}
	groupsOfUser.Put(w, keyOfPair(c.Account, string(c.User), string(c.Group)), membership{})
	usersOfGroup.Put(w, keyOfPair(c.Account, string(c.Group), string(c.User)), membership{})
}

// RemoveUserFromGroup removes a user from an IAM group. It changes nothing when the user is not in it.
type RemoveUserFromGroup struct {
	Account AccountID `cbor:"1,keyasint"`
	Group   EntityID  `cbor:"2,keyasint"`
	User    EntityID  `cbor:"3,keyasint"`
}

// Check refuses an unknown IAM group or user (ErrNotFound).
func (c *RemoveUserFromGroup) Check(v *View) error {
	return checkMember(v, c.Account, c.Group, c.User)
}

func (c *RemoveUserFromGroup) Record(w *Writer) {
	groupsOfUser.Delete(w, keyOfPair(c.Account, string(c.User), string(c.Group)))
	usersOfGroup.Delete(w, keyOfPair(c.Account, string(c.Group), string(c.User)))
}
