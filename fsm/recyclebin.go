package fsm

import (
	"cmp"
	"iter"
)

// Recycled is a deleted volume, snapshot or image that a retention rule keeps for a time.
//
// The record of a volume or a snapshot stays in its table, so whatever looks after data goes on finding it: sweeps, the settling and moving of
// logs, backups and the rotation of keys. It has no Account there and is shared with nobody, so every operation refuses it as somebody else's.
// An image has no data, and its record moves here.
type Recycled struct {
	Meta
	ID      string    `cbor:"1,keyasint"` // of the resource
	Account AccountID `cbor:"2,keyasint"`
	Entered int64     `cbor:"3,keyasint"` // Unix ms
	Until   int64     `cbor:"4,keyasint"` // Unix ms
	Tags    []Tag     `cbor:"5,keyasint,omitempty"`

	Size   int64       `cbor:"6,keyasint,omitempty"` // GiB of a volume
	Public bool        `cbor:"7,keyasint,omitempty"` // of a snapshot
	Users  []AccountID `cbor:"8,keyasint,omitempty"` // of a snapshot
	Image  *Image      `cbor:"9,keyasint,omitempty"`
}

// RecycleBin has the retained resources of all accounts, by their ids. ByHour finds them by the end of their retention.
var RecycleBin = NewTable(Schema[string, Recycled]{
	Name: "recycle-bin", Watch: countRecycled,
	Indexes: []TableIndex[Recycled]{
		{ByAccount, func(x *Recycled) []string { return Under(x.Account) }},
		{ByHour, func(x *Recycled) []string { return []string{hourOf(x.Until)} }},
	},
})

var recycleKinds = []KindEntry{
	{580, Control, func() Command { return new(RestoreRecycled) }},
	{581, Control, func() Command { return new(ExpireRecycled) }},
}

// Holder returns the account whose key seals the volume's key, also while the volume is in the recycle bin.
func (x *Volume) Holder() AccountID { return cmp.Or(x.Account, x.RecycledBy) }

// Holder returns the account whose key seals the snapshot's key, also while the snapshot is in the recycle bin.
func (s *Snapshot) Holder() AccountID { return cmp.Or(s.Account, s.RecycledBy) }

func (x *Recycled) quota() string {
	switch {
	case x.Image != nil:
		return QuotaImages
	case x.Size > 0:
		return QuotaVolumes
	}
	return QuotaSnapshots
}

// countRecycled has retained resources count towards their quotas. Otherwise an account could fill the disks by creating and deleting.
func countRecycled(w *Writer, _ string, old, now *Recycled) {
	x, more := Either(old, now), one(now)-one(old)
	w.AddUsage(x.Account, x.quota(), more)
	w.AddUsage(x.Account, QuotaVolumeGiB, more*x.Size)
}

// retention returns the entry for a resource that is deleted at now (Unix ms), and whether a rule keeps it. Nothing is kept if now is 0.
func retention(v *View, account AccountID, id string, now int64) (Recycled, bool) {
	if now == 0 {
		return Recycled{}, false
	}
	days := RetentionDays(v, account, id)
	return Recycled{ID: id, Account: account, Entered: now, Until: now + int64(days)*dayMillis, Tags: TagsOf(v, id)}, days > 0
}

// discardVolume deletes a volume, into the recycle bin if a rule says so.
func discardVolume(w *Writer, x Volume, now int64) {
	entry, kept := retention(&w.View, x.Account, string(x.ID), now)
	dropVolume(w, x)
	if !kept {
		return
	}
	entry.Size = x.Size
	x.Account, x.RecycledBy, x.Attachment = "", x.Account, nil
	Volumes.Put(w, x.ID, x)
	RecycleBin.Put(w, entry.ID, entry)
}

// discardSnapshot deletes a snapshot, into the recycle bin if a rule says so and it has content or will get it.
func discardSnapshot(w *Writer, s Snapshot, now int64) {
	entry, kept := retention(&w.View, s.Account, string(s.ID), now)
	Snapshots.Delete(w, s.ID)
	resourceTags.Delete(w, string(s.ID))
	if !kept || s.State == SnapshotError || s.State == SnapshotPending && s.Direct {
		return
	}
	entry.Public, entry.Users = s.Public, s.Users
	s.Account, s.RecycledBy, s.Public, s.Users, s.Fast = "", s.Account, false, nil, nil
	Snapshots.Put(w, s.ID, s)
	RecycleBin.Put(w, entry.ID, entry)
}

// recycleImage puts an image that is about to be deregistered into the recycle bin if a rule says so.
func recycleImage(w *Writer, i Image, now int64) {
	if entry, kept := retention(&w.View, i.Account, string(i.ID), now); kept {
		entry.Image = &i
		RecycleBin.Put(w, entry.ID, entry)
	}
}

// RecycledOf returns a resource in an account's recycle bin whose retention has not ended at now (Unix ms).
func RecycledOf(v *View, account AccountID, id string, now int64) (Recycled, bool) {
	x, ok := RecycleBin.Get(v, id)
	if !ok || x.Account != account || x.Until <= now {
		return Recycled{}, false
	}
	return x, true
}

// RestoreRecycled takes a resource out of the recycle bin, with its tags and its sharing.
type RestoreRecycled struct {
	ID      string    `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Now     int64     `cbor:"3,keyasint"` // Unix ms
}

// Check refuses a resource that is not in the account's recycle bin (ErrNotFound). It refuses an image one of whose snapshots the account does not
// have (ErrInvalid with the snapshot's id), and one whose name another image has taken (ErrExists with that image's id).
func (c *RestoreRecycled) Check(v *View) error {
	x, ok := RecycledOf(v, c.Account, c.ID, c.Now)
	if !ok {
		return RefuseID(ErrNotFound, c.ID)
	}
	if x.Image == nil {
		return nil
	}
	for _, m := range x.Image.Mappings {
		if s, _ := Snapshots.Get(v, m.Snapshot); m.Snapshot != "" && s.Account != c.Account {
			return RefuseID(ErrInvalid, m.Snapshot)
		}
	}
	if other, taken := ImageNamed(v, c.Account, x.Image.Name); taken && other.CopyOf == "" && x.Image.CopyOf == "" { // copies may share a name
		return RefuseID(ErrExists, other.ID)
	}
	return nil
}

// Record removes the hidden record before it writes the account's, so that quotas and events see a new resource.
func (c *RestoreRecycled) Record(w *Writer) {
	entry, _ := RecycleBin.Get(&w.View, c.ID)
	x, isVolume := Volumes.Get(&w.View, VolumeID(c.ID))
	s, _ := Snapshots.Get(&w.View, SnapshotID(c.ID))
	purge(w, c.ID)
	switch {
	case entry.Image != nil:
		(&RegisterImage{Image: *entry.Image, Copy: true}).Record(w)
	case isVolume:
		x.Account, x.RecycledBy = c.Account, ""
		Volumes.Put(w, x.ID, x)
	default:
		s.Account, s.RecycledBy, s.Public, s.Users = c.Account, "", entry.Public, entry.Users
		Snapshots.Put(w, s.ID, s)
	}
	putTags(w, c.Account, c.ID, entry.Tags)
}

// purge removes a retained resource for good. Its chunks and logs become garbage.
func purge(w *Writer, id string) {
	RecycleBin.Delete(w, id)
	Volumes.Delete(w, VolumeID(id))
	Snapshots.Delete(w, SnapshotID(id))
}

// emptyRecycleBin removes all retained resources of an account.
func emptyRecycleBin(w *Writer, account AccountID) {
	for _, x := range Collect(RecycleBin.By(&w.View, ByAccount, string(account))) {
		purge(w, x.ID)
	}
}

// RecycledUntil iterates over the ids of the resources whose retention has ended at now (Unix ms).
func RecycledUntil(v *View, now int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		for hour := range RecycleBin.Values(v, ByHour) {
			if hour > hourOf(now) {
				return
			}
			for id, x := range RecycleBin.By(v, ByHour, hour) {
				if x.Until <= now && !yield(id) {
					return
				}
			}
		}
	}
}

// ExpireRecycled removes those of the named resources whose retention has ended.
type ExpireRecycled struct {
	IDs []string `cbor:"1,keyasint"`
	Now int64    `cbor:"2,keyasint"` // Unix ms
}

// Check accepts every command, because Record skips what was restored meanwhile.
func (*ExpireRecycled) Check(*View) error { return nil }

func (c *ExpireRecycled) Record(w *Writer) {
	for _, id := range c.IDs {
		if x, ok := RecycleBin.Get(&w.View, id); ok && x.Until <= c.Now {
			purge(w, id)
		}
	}
}
