package fsm

import "slices"

// An account can tag a resource of another account that it sees: a peering connection, or a shared image or snapshot. As in AWS, each account
// has tags of its own on it and does not see those of others. The tags of the owner are under the resource's id, as they are for resources
// that nobody else sees. Those of other accounts are under the account and the id.

// TagsBy returns the tags that an account has given to a resource, in order of key.
func TagsBy(v *View, account AccountID, resource string) []Tag {
	if t, ok := resourceTags.Get(v, resource); ok && t.Account == account {
		return t.Tags
	}
	t, _ := resourceTags.Get(v, Key(string(account), resource))
	return t.Tags
}

// ResourceSeen reports whether an account has a resource or sees it although it belongs to another account.
func ResourceSeen(v *View, account AccountID, id string) bool {
	return ResourceExists(v, account, id) || seenByGuest(v, account, id)
}

func seenByGuest(v *View, account AccountID, id string) bool {
	t := tableOf(id)
	return t != nil && t.sharedWith(v, account, id)
}

func (t *rawTable) sharedWith(v *View, account AccountID, id string) bool {
	if t.guest == nil {
		return false
	}
	x, ok := t.load(v, id)
	return ok && t.owner(x) != account && t.guest(v, x, account)
}

// TagChange is a command that changes tags of an account's own resources. Earlier versions have it too.
type TagChange interface {
	Command
	of() (AccountID, []string)
	apply(have []Tag) []Tag
}

func (c *AddTags) of() (AccountID, []string)    { return c.Account, c.Resources }
func (c *RemoveTags) of() (AccountID, []string) { return c.Account, c.Resources }

// TagShared returns the command that does what c says if c also names resources of other accounts, which the account sees. It returns c if
// there are none. It refuses what c refuses.
func TagShared(v *View, c TagChange) (Command, error) {
	account, ids := c.of()
	if !slices.ContainsFunc(ids, func(id string) bool { return seenByGuest(v, account, id) }) {
		return c, c.Check(v)
	}
	d := NewDraft(v)
	for _, id := range ids {
		key := id
		switch {
		case seenByGuest(v, account, id):
			key = Key(string(account), id)
			d.read(tableOf(id).name, "", id)
		case !ResourceExists(v, account, id):
			return nil, RefuseID(ErrNotFound, id)
		}
		have, _ := resourceTags.Read(d, key)
		switch now := c.apply(have.Tags); {
		case len(now) > MaxResourceTags:
			return nil, RefuseID(ErrLimit, id)
		case len(now) > 0:
			resourceTags.Save(d, key, ResourceTags{Account: account, Resource: id, Tags: now})
		case len(have.Tags) > 0:
			resourceTags.Remove(d, key)
		}
	}
	return d.Command(), nil
}

// dropGuestTags removes the tags of those accounts that no longer see a resource of another account. x is nil when the resource is removed.
func (t *rawTable) dropGuestTags(w *Writer, id string, x any) {
	var gone []string
	for key, tags := range resourceTags.By(&w.View, ByResource, id) {
		if key != id && (x == nil || !t.guest(&w.View, x, tags.Account)) {
			gone = append(gone, key)
		}
	}
	for _, key := range gone {
		resourceTags.Delete(w, key)
	}
}
