package s3import

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"time"

	"hive/fsm"
	"hive/s3"
)

// step is what a version of the source needs.
type step struct {
	s3.ImportVersion
	present    bool   // it is in Hive already
	conflict   bool   // it cannot be added without replacing or hiding a user's write
	superseded bool   // it is the source's current version, but a user's write stays current
	before     uint64 // its position must be lower
}

// identity tells the versions of a key apart. The ID is not enough for null versions, which are overwritten.
func identity(x s3.ImportVersion) string {
	if x.Imported.Version != fsm.NullVersion {
		return x.Imported.Version
	}
	return fmt.Sprintln(x.Imported.ETag, x.Size, x.Modified, x.Marker)
}

// plan matches the versions of a key at the source and in Hive, both with the newest first, and returns the steps from
// the oldest to the newest.
func plan(there []version, here []s3.ImportVersion) []step {
	ids, userNull := map[string]fsm.VersionID{}, false
	for _, x := range here {
		if x.Imported != nil {
			ids[identity(x)] = x.ID
		}
		ids[string(x.ID)] = x.ID // a replica, or the source's host name already points to this cluster
		userNull = userNull || x.Null && (x.Imported == nil || x.Imported.Edited)
	}
	before, userCurrent := uint64(math.MaxUint64), len(here) > 0 && here[0].Imported == nil
	if userCurrent {
		before = here[0].ID.At()
	}
	var steps []step
	seen := map[string]bool{}
	for i, v := range there {
		if seen[v.ID] { // a listing can repeat versions after a page that ends in a null version
			continue
		}
		seen[v.ID] = true
		s := step{before: before, superseded: i == 0 && userCurrent, ImportVersion: s3.ImportVersion{
			Key: v.Key, Null: v.ID == fsm.NullVersion, Marker: v.marker(), Size: v.Size,
			Modified: v.LastModified.UnixMilli(), Imported: &fsm.Imported{Version: v.ID, ETag: v.ETag},
		}}
		if s.ID, s.present = ids[identity(s.ImportVersion)]; s.present {
			before = min(before, s.ID.At())
		}
		s.conflict = !s.present && s.Null && userNull
		steps = append(steps, s)
	}
	slices.Reverse(steps)
	var after uint64
	for i := range steps {
		if s := &steps[i]; !s.present && !s.conflict {
			s.place(after)
		}
		after = max(after, steps[i].ID.At())
	}
	return steps
}

// spacing separates versions whose times are equal or out of order, and leaves positions between them.
const spacing = uint64(time.Microsecond)

// place chooses the version's ID. Hive orders versions by the time in their IDs, so the ID has the modification time,
// adjusted to lie between its neighbors. IDs of another Hive are kept.
func (s *step) place(after uint64) {
	modified := uint64(max(s.Modified, 0)) * uint64(time.Millisecond)
	own := fsm.VersionID(s.Imported.Version)
	at := own.At()
	if own.Valid() && after < at && at < s.before && max(at, modified)-min(at, modified) < uint64(time.Hour) {
		s.ID = own
		return
	}
	if s.conflict = s.before <= after+1; s.conflict {
		return
	}
	at = max(modified, after+spacing)
	if at+spacing > s.before {
		at = after + min(spacing, (s.before-after)/2)
	}
	sum := sha256.Sum256([]byte(s.Key + "\x00" + identity(s.ImportVersion)))
	s.ID = fsm.NewVersionID(at, [12]byte(sum[:]))
}
