package fsm

// LastUsed is the time and purpose of the last use of an access key or a role. It is a separate record, so that a use
// never conflicts with a change of the key or role.
type LastUsed struct {
	Meta
	Time    int64  `cbor:"1,keyasint"`           // Unix seconds
	Region  string `cbor:"2,keyasint,omitempty"` // "eu-north-1"
	Service string `cbor:"3,keyasint,omitempty"` // signing name: "s3"
}

// Use reports the use of an access key, or of a role if Key is empty.
type Use struct {
	Account AccountID   `cbor:"1,keyasint"`
	Key     AccessKeyID `cbor:"2,keyasint,omitempty"`
	Role    EntityID    `cbor:"3,keyasint,omitempty"`
	Last    LastUsed    `cbor:"4,keyasint"`
}

// maxUses limits how many uses one command can report.
const maxUses = 20_000

// lastUsedKey is an account, a zero byte, "key" or "role", a zero byte and an id.
type lastUsedKey string

func (u Use) key() lastUsedKey {
	if u.Role != "" {
		return keyOfUse(u.Account, "role", string(u.Role))
	}
	return keyOfUse(u.Account, "key", string(u.Key))
}

func keyOfUse(account AccountID, kind, id string) lastUsedKey {
	return lastUsedKey(Key(string(account), kind, id))
}

var lastUses = NewTable(Schema[lastUsedKey, LastUsed]{Name: "iam-last-used"})

// KeyLastUsed returns the last use of an access key, and whether it was ever used.
func KeyLastUsed(v *View, account AccountID, id AccessKeyID) (LastUsed, bool) {
	return lastUses.Get(v, keyOfUse(account, "key", string(id)))
}

// RoleLastUsed returns the last request with a session of a role, and whether there ever was one.
func RoleLastUsed(v *View, account AccountID, id EntityID) (LastUsed, bool) {
	return lastUses.Get(v, keyOfUse(account, "role", string(id)))
}

var sessionKinds = []KindEntry{
	{260, Control, func() Command { return new(RecordUses) }},
}

// RecordUses records the uses that the proposing node has seen since its last report.
type RecordUses struct {
	Uses []Use `cbor:"1,keyasint"`
}

// Check refuses too many uses at once, and malformed ids (ErrInvalid).
func (c *RecordUses) Check(*View) error {
	if len(c.Uses) > maxUses {
		return Refuse(ErrInvalid, "uses", number(len(c.Uses)))
	}
	for _, u := range c.Uses {
		id := string(u.Key) + string(u.Role)
		if !u.Account.Valid() || (u.Key == "") == (u.Role == "") || !validIAM(id, maxIAMName) || len(u.Last.Region)+len(u.Last.Service) > maxIAMName {
			return Refuse(ErrInvalid, "use", id)
		}
	}
	return nil
}

// Record skips keys and roles that no longer exist, and uses that are older than the recorded one.
func (c *RecordUses) Record(w *Writer) {
	for _, u := range c.Uses {
		if have, ok := lastUses.Get(&w.View, u.key()); ok && have.Time >= u.Last.Time {
			continue
		}
		if u.there(&w.View) {
			lastUses.Put(w, u.key(), u.Last)
		}
	}
}

// there reports whether the key or role still exists.
func (u Use) there(v *View) bool {
	if u.Role != "" {
		return roles.has(v, u.Account, u.Role)
	}
	owner, ok := accessKeyOwners.Get(v, u.Key)
	return ok && owner.Account == u.Account
}
