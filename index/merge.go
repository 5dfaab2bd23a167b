package index

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"hive/fsm"
)

// MergeLevel is the cluster level from which empty groups can retire.
const MergeLevel = 4

// Vacancy is what a merge needs to know about a group.
type Vacancy struct {
	Vacant  bool
	Backlog bool // see fsm.HasNotifyBacklog
	Notify  bool // it has a fsm.NotifyCursor
	Owned   fsm.OwnedSpan
	Index   uint64 // of its last log entry
	Notice  uint64 // the index of its last notice, or 0
}

var vacancyQuery = NewQuery("vacancy", func(v *fsm.View, _ struct{}) (Vacancy, error) {
	_, notify := fsm.NotifyCursorOf(v)
	return Vacancy{fsm.Vacant(v), fsm.HasNotifyBacklog(v), notify, v.OwnedSpan(), v.Index(), fsm.NewestNotice(v)}, nil
})

// Vacancy asks a group whether it is empty.
func (r *Router) Vacancy(ctx context.Context, id fsm.GroupID) (Vacancy, error) {
	g, err := r.Group(id)
	if err != nil {
		return Vacancy{}, err
	}
	return vacancyQuery.Ask(ctx, g, struct{}{})
}

// Changing returns the groups that take part in a split or a merge.
func Changing(all []fsm.IndexGroup) map[fsm.GroupID]bool {
	busy := map[fsm.GroupID]bool{}
	for _, g := range all {
		switch {
		case g.Source != "":
			busy[g.ID()], busy[g.Source] = true, true
		case g.Retiring != nil:
			busy[g.ID()], busy[g.Retiring.Heir] = true, true
		case g.Inherits != nil:
			busy[g.ID()] = true
		}
	}
	return busy
}

// HeirOf returns the group whose span ends where that of g starts. An initial group has none.
func HeirOf(all []fsm.IndexGroup, g fsm.IndexGroup) (fsm.IndexGroup, bool) {
	for _, other := range all {
		if g.Start != "" && other.Keyspace == g.Keyspace && other.End == g.Start {
			return other, true
		}
	}
	return fsm.IndexGroup{}, false
}

// BeginMerge marks a group that was seen to be vacant for retirement. It returns fsm.ErrInUse if that has to wait.
func (r *Router) BeginMerge(ctx context.Context, id fsm.GroupID, seen Vacancy) error {
	if err := r.checkAncestors(ctx, id); err != nil {
		return err
	}
	return r.decide(ctx, func(d *fsm.Draft, all []fsm.IndexGroup) error {
		g, err := entryOf(all, id)
		heir, ok := HeirOf(all, g)
		rotation, _ := fsm.KeyRotations.Read(d, fsm.KeyStorage)
		switch busy := Changing(all); {
		case err != nil:
			return err
		case !fsm.LevelReached(d.View(), MergeLevel):
			return fsm.ErrNewer
		case !ok || busy[id] || busy[heir.ID()] || rotation.Running():
			return fsm.Errorf(fsm.ErrInUse, "%s cannot retire now", id)
		}
		g.Retiring = &fsm.Retirement{
			Heir: heir.ID(), Close: fsm.CloseSpan{Attempt: seen.Owned.Attempt + 1, Notice: seen.Notice}, Last: seen.Index,
		}
		fsm.IndexGroups.Save(d, heir.ID(), heir) // so that a concurrent split decides again
		fsm.IndexGroups.Save(d, id, g)
		return nil
	})
}

// checkAncestors returns fsm.ErrInUse while older groups have notifications that those of a group's keys must follow.
// Neither its heir nor its children would know of them.
func (r *Router) checkAncestors(ctx context.Context, id fsm.GroupID) error {
	for {
		g, err := r.Group(id)
		if err != nil || g.Parent == "" {
			return err
		}
		id = g.Parent
		if seen, err := r.Vacancy(ctx, id); err != nil || seen.Backlog {
			return cmp.Or(err, fsm.Errorf(fsm.ErrInUse, "notifications wait in %s", id))
		}
	}
}

// MergeStep takes the next step of a merge, and reports whether there was one. Any node can repeat any step.
func (r *Router) MergeStep(ctx context.Context) (stepped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	all, err := r.Groups(fsm.Span{})
	for _, g := range all {
		switch {
		case g.Inherits != nil:
			return true, r.inherit(ctx, g)
		case g.Retiring != nil:
			return true, r.close(ctx, g)
		}
	}
	return false, err
}

// close has a group give up its span and retires it. It cancels the merge if the group has been written meanwhile.
func (r *Router) close(ctx context.Context, g Group) error {
	if err := g.Propose(ctx, &g.Retiring.Close); err != nil && !errors.Is(err, fsm.ErrConflict) {
		return err
	}
	seen, err := vacancyQuery.Ask(ctx, g, struct{}{})
	if err != nil {
		return err
	}
	return r.decide(ctx, func(d *fsm.Draft, all []fsm.IndexGroup) error {
		now, _ := fsm.IndexGroups.Read(d, g.ID())
		switch {
		case now.Retiring == nil || *now.Retiring != *g.Retiring:
		case seen.Owned.Closed:
			return retire(d, all, now, &fsm.Merge{
				Span: now.Span, Next: nextNumber(d.View(), all), Rev: seen.Index + seen.Owned.Offset, Notify: seen.Notify,
			})
		default:
			now.Retiring = nil
			fsm.IndexGroups.Save(d, now.ID(), now)
		}
		return nil
	})
}

// retire takes a group out of the directory. merge is nil if its heir has the span already.
func retire(d *fsm.Draft, all []fsm.IndexGroup, g fsm.IndexGroup, merge *fsm.Merge) error {
	heir, ok := HeirOf(all, g)
	if !ok {
		return fsm.Errorf(fsm.ErrNotFound, "the heir of %s", g.ID())
	}
	heir.End, heir.Inherits = g.End, merge
	fsm.IndexGroups.Save(d, heir.ID(), heir)
	fsm.IndexGroups.Remove(d, g.ID())
	fsm.RetiredGroups.Save(d, g.ID(), g)
	return nil
}

func (r *Router) inherit(ctx context.Context, heir Group) error {
	err := heir.Propose(ctx, &fsm.ExtendSpan{Merge: *heir.Inherits, Floor: heir.Rev})
	if errors.Is(err, fsm.ErrConflict) {
		if owned, unknown := heir.OwnedSpan(ctx); unknown != nil || owned.End == heir.End {
			err = unknown
		}
	}
	if err != nil {
		return err
	}
	return r.decide(ctx, func(d *fsm.Draft, _ []fsm.IndexGroup) error {
		if now, _ := fsm.IndexGroups.Read(d, heir.ID()); now.Inherits != nil && *now.Inherits == *heir.Inherits {
			now.Inherits = nil
			fsm.IndexGroups.Save(d, now.ID(), now)
		}
		return nil
	})
}

// RecordMerges retires the groups whose spans a group has taken over by its own state. The directory still has them if a
// recovery or a restore has set it back.
func (r *Router) RecordMerges(ctx context.Context, heir Group, last fsm.Merge) (err error) {
	taken := fsm.Span{Start: heir.Start, End: last.End}
	for more := last.Next > 0; more && err == nil; {
		err = r.decide(ctx, func(d *fsm.Draft, all []fsm.IndexGroup) error {
			i := slices.IndexFunc(all, func(g fsm.IndexGroup) bool {
				return g.Keyspace == heir.Keyspace && g.Number < last.Next && g.Start != heir.Start && taken.Contains(g.Start)
			})
			if more = i >= 0; !more {
				if g := (fsm.IndexGroup{Number: last.Next - 1}); g.Number >= nextNumber(d.View(), all) {
					fsm.RetiredGroups.Save(d, g.ID(), g) // a new group must not look as if the merge had covered it
				}
				return nil
			}
			if g := all[i]; g.Source != "" { // the span of its source still includes its own
				fsm.IndexGroups.Remove(d, g.ID())
				fsm.RetiredGroups.Save(d, g.ID(), g)
				return nil
			}
			return retire(d, all, all[i], nil)
		})
	}
	return err
}

// nextNumber returns a number that no group has had.
func nextNumber(v *fsm.View, all []fsm.IndexGroup) int {
	last := all[len(all)-1].Number
	for _, g := range fsm.RetiredGroups.Scan(v, "") {
		last = max(last, g.Number)
	}
	return last + 1
}
