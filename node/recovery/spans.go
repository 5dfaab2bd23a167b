package recovery

import (
	"context"
	"fmt"

	"hive/fsm"
	"hive/index"
	"hive/node/cluster"
)

// adoptionBytes is the size of the log entries that copy records.
const adoptionBytes = 256 << 10

// repairSpans makes the groups' spans agree with the directory, at whichever steps of their splits their logs ended.
// groups are all of them, by number. Nothing else may write to them meanwhile. An interrupted call can be repeated.
//
// It goes through the splits in their original order, so records can pass through several generations of groups.
func repairSpans(ctx context.Context, groups []index.Group) error {
	for i, g := range groups {
		if g.Start == "" {
			continue
		}
		parent := parentOf(g, groups[:i])
		if err := repairSplit(ctx, parent, g, nextStart(g, groups[:i])); err != nil {
			return fmt.Errorf("split of %s from %s: %w", g.ID(), parent.ID(), err)
		}
	}
	for _, g := range groups {
		// A group takes back what it has released to a group of which no survivor has heard, and likewise
		// what it has closed for a merge.
		owned, err := ownedSpan(ctx, g)
		end := nextStart(g, groups)
		if g.Inherits != nil && owned.Merged != *g.Inherits {
			end = g.Inherits.Start // the merge does the rest
		}
		if err == nil && (below(owned.End, end) || owned.Closed && g.Retiring == nil) {
			err = setEnd(ctx, g, owned, end)
		}
		if err != nil {
			return fmt.Errorf("span of %s: %w", g.ID(), err)
		}
	}
	return nil
}

// parentOf returns the older group that had g's keys. That is not g.Parent if that has retired.
func parentOf(g index.Group, older []index.Group) index.Group {
	parent := older[g.Keyspace]
	for i := range older {
		if other := &older[i]; other.Keyspace == g.Keyspace && parent.Start < other.Start && other.Start < g.Start {
			parent = *other
		}
	}
	return parent
}

// repairMerges adds to the directory the merges that only their heirs know of. Otherwise repairSpans would drop what has been
// written since.
func repairMerges(ctx context.Context, router *index.Router) error {
	groups, err := router.Groups(fsm.Span{})
	for _, g := range groups {
		if g.Retired() {
			continue
		}
		owned, err := ownedSpan(ctx, g)
		if err == nil {
			err = router.RecordMerges(ctx, g, owned.Merged)
		}
		if err != nil {
			return fmt.Errorf("merges into %s: %w", g.ID(), err)
		}
	}
	return err
}

// nextStart returns where a group's span ends if only the given groups exist. A group's start never changes.
func nextStart(g index.Group, groups []index.Group) (end fsm.ObjectID) {
	for i := range groups {
		if other := &groups[i]; other.Keyspace == g.Keyspace && other.Start > g.Start && below(other.Start, end) {
			end = other.Start
		}
	}
	return end
}

// below compares upper bounds, of which "" is the highest.
func below(a, b fsm.ObjectID) bool { return a != "" && (b == "" || a < b) }

// repairSplit brings two groups to the furthest point of their split that they or the directory have seen. The child
// keeps the keys that it owns, because its records are newer. end is that of its span when it was created.
func repairSplit(ctx context.Context, parent, child index.Group, end fsm.ObjectID) error {
	theirs, err := ownedSpan(ctx, child)
	if err == nil && theirs == (fsm.OwnedSpan{}) {
		theirs.Start, err = end, propose(ctx, child, &fsm.BeginSpan{End: end})
	}
	if err != nil {
		return err
	}
	ours, err := ownedSpan(ctx, parent)
	if err != nil {
		return err
	}
	border := child.Start
	if child.Source != "" { // index.Mover does the rest while the cluster serves
		if border, err = reachedBorder(ctx, child, ours.End); err != nil {
			return err
		}
	}
	if below(border, ours.End) {
		if err := setEnd(ctx, parent, ours, border); err != nil {
			return err
		}
	}
	if below(border, theirs.Start) {
		if err := adopt(ctx, parent, child, fsm.Span{Start: border, End: theirs.Start}); err != nil {
			return err
		}
	}
	return dropReleased(ctx, parent, border)
}

// reachedBorder returns the lowest key that a running split has begun to move.
func reachedBorder(ctx context.Context, child index.Group, released fsm.ObjectID) (fsm.ObjectID, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	received, err := lowestReceived.Ask(ctx, child, struct{}{})
	if below(released, received) {
		return max(released, child.Start), err
	}
	return received, err
}

// lowestReceived includes the records of an unfinished adoption. If their source went on to own them, they would come
// back to life with the next adoption, even if they were deleted in between.
var lowestReceived = index.NewQuery("lowest-received", func(v *fsm.View, _ struct{}) (fsm.ObjectID, error) {
	start := v.OwnedSpan().Start
	if first, ok := fsm.FirstStored(v); ok && below(first, start) {
		return first, nil
	}
	return start, nil
})

func adopt(ctx context.Context, parent, child index.Group, span fsm.Span) error {
	for adoption := (fsm.Adoption{Span: span}); ; {
		var cmd *fsm.AdoptKeys
		limited, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
		err := parent.Read(limited, func(v *fsm.View) error { cmd = adoption.Next(v, adoptionBytes); return nil })
		cancel()
		if err == nil {
			err = propose(ctx, child, cmd)
		}
		if err != nil || cmd.Last {
			return err
		}
	}
}

// dropReleased deletes the records from border on, unless the group has released lower ones for a later split.
func dropReleased(ctx context.Context, g index.Group, border fsm.ObjectID) error {
	for {
		owned, err := ownedSpan(ctx, g)
		if err != nil || !owned.Released || owned.End != border {
			return err
		}
		if err := propose(ctx, g, &fsm.DropKeys{From: border}); err != nil {
			return err
		}
	}
}

func setEnd(ctx context.Context, g index.Group, seen fsm.OwnedSpan, end fsm.ObjectID) error {
	return propose(ctx, g, &fsm.ResetSpan{Span: fsm.Span{Start: seen.Start, End: end}, Seen: &seen.Span})
}

func ownedSpan(ctx context.Context, g index.Group) (fsm.OwnedSpan, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	return g.OwnedSpan(ctx)
}

func propose(ctx context.Context, g index.Group, cmd fsm.Command) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	return g.Propose(ctx, cmd)
}
