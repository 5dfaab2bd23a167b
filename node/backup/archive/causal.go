package archive

import (
	"errors"
	"fmt"
	"slices"

	"hive/fsm"
)

// States returns the state of a group for a replay. A group that the backup lacks starts with an empty one.
type States func(fsm.GroupID) (*fsm.Machine, error)

// replayAtOnce is how many entries one transaction applies.
const replayAtOnce = 1000

// applier applies the entries of all groups so that no step of a split or a rename precedes its cause in another
// group, whatever their times say. An entry waits for its cause, and so does the rest of its log. What still waits at
// the end is left out.
type applier struct {
	states States
	queued map[fsm.GroupID][]fsm.Entry
	added  int
	// committed has the renames that have not ended. Their receipts may expire while the source's log is yet to be read.
	committed map[fsm.UploadID]bool
}

func (a *applier) add(group fsm.GroupID, e fsm.Entry) error {
	a.queued[group] = append(a.queued[group], e)
	if a.added++; a.added%replayAtOnce != 0 {
		return nil
	}
	return a.flush()
}

// flush applies all queued entries that need not wait.
func (a *applier) flush() error {
	for progress := true; progress; {
		progress = false
		for group := range a.queued {
			n, err := a.advance(group)
			if errors.Is(err, fsm.ErrUnknownKind) {
				err = fmt.Errorf("%w: %w", ErrNewer, err)
			}
			if err != nil {
				return err
			}
			progress = progress || n > 0
		}
	}
	return nil
}

// advance applies the next entries of a group and returns their number.
func (a *applier) advance(group fsm.GroupID) (n int, err error) {
	entries := a.queued[group]
	for ; n < min(len(entries), replayAtOnce); n++ {
		ok, err := a.hasCause(group, entries[n], n == 0)
		if err != nil {
			return 0, err
		}
		if !ok {
			break
		}
	}
	state, err := a.states(group)
	if err != nil {
		return 0, err
	}
	if a.queued[group] = entries[n:]; n == len(entries) {
		delete(a.queued, group)
	}
	return n, state.Replay(entries[:n])
}

// hasCause reports whether the other groups have what the proposer of an entry saw there. For a drop or a rename, that
// is known only if the entry is the next one for its own group's state.
func (a *applier) hasCause(group fsm.GroupID, e fsm.Entry, next bool) (bool, error) {
	if group == fsm.ControlGroup {
		return true, nil // if the directory is ahead of the spans or behind them, the restored cluster repairs that
	}
	cmd, err := fsm.DecodeCommand(fsm.Index, e.Data)
	switch c := cmd.(type) {
	case *fsm.AdoptKeys:
		return a.released(group, c.Start)
	case *fsm.DropKeys:
		if !next {
			return false, nil
		}
		return a.adopted(group, c.From)
	case *fsm.CommitRename:
		if !next {
			return false, nil
		}
		return a.renameBegun(group, c)
	case *fsm.EndRename:
		if !next {
			return false, nil
		}
		return a.renameCommitted(group, c)
	}
	return true, err
}

// released reports whether a group's parent has released the keys at and above from.
func (a *applier) released(group fsm.GroupID, from fsm.ObjectID) (bool, error) {
	var child fsm.IndexGroup
	former := 0 // the last group from which the parent has inherited these keys
	err := a.view(fsm.ControlGroup, func(v *fsm.View) {
		if child, _ = fsm.IndexGroups.Get(v, group); child.Parent == "" {
			child, _ = fsm.RetiredGroups.Get(v, group)
		}
		for _, g := range fsm.RetiredGroups.Scan(v, "") {
			if g.Retiring != nil && g.Retiring.Heir == child.Parent && g.Number < child.Number && g.Contains(from) {
				former = max(former, g.Number)
			}
		}
	})
	if err != nil || child.Parent == "" {
		return false, err
	}
	var owned fsm.OwnedSpan
	err = a.view(child.Parent, func(v *fsm.View) { owned = v.OwnedSpan() })
	inherited := former == 0 || owned.Merged.Next > former && fsm.Span{End: owned.Merged.End}.Contains(from)
	return inherited && owned.End != "" && owned.End <= from || owned.Merged.Next > child.Number, err
}

// adopted reports whether a group's child has adopted the keys at and above from.
func (a *applier) adopted(group fsm.GroupID, from fsm.ObjectID) (bool, error) {
	var child fsm.IndexGroup
	var parent fsm.OwnedSpan
	if err := a.view(group, func(v *fsm.View) { parent = v.OwnedSpan() }); err != nil || !parent.Released || parent.End != from {
		return true, err // the command has no effect
	}
	err := a.view(fsm.ControlGroup, func(v *fsm.View) {
		// After a merge, the same keys can leave again. So it is the first such child since the last merge.
		for _, g := range slices.Backward(fsm.IndexHistory(v)) {
			if g.Parent == group && g.Start <= from && g.Number >= parent.Merged.Next {
				child = g
			}
		}
	})
	if err != nil || child.Parent == "" {
		return false, err
	}
	var owned fsm.OwnedSpan
	err = a.view(child.ID(), func(v *fsm.View) { owned = v.OwnedSpan() })
	return owned.Start != "" && owned.Start <= from, err
}

// renameBegun reports whether the source is locked for a rename, or the command has no effect.
func (a *applier) renameBegun(group fsm.GroupID, c *fsm.CommitRename) (bool, error) {
	state, err := a.states(group)
	if err != nil {
		return false, err
	}
	var refusal *fsm.Error
	if err := state.View(c.Check); errors.As(err, &refusal) {
		return true, nil
	} else if err != nil {
		return false, err
	}
	begun, err := a.anyHolder(c.Source(), func(v *fsm.View) bool {
		intent, _ := fsm.RenameIntents.Get(v, c.Source())
		return intent.ID == c.ID
	})
	a.committed[c.ID] = begun
	return begun, err
}

// renameCommitted reports whether the destination has the object that the command deletes, if it deletes one.
func (a *applier) renameCommitted(group fsm.GroupID, c *fsm.EndRename) (bool, error) {
	var intent fsm.RenameIntent
	err := a.view(group, func(v *fsm.View) {
		if v.Owns(c.Source) == nil {
			intent, _ = fsm.RenameIntents.Get(v, c.Source)
		}
	})
	if err != nil || intent.ID != c.ID || !c.Committed {
		return true, err
	}
	if a.committed[c.ID] {
		delete(a.committed, c.ID)
		return true, nil
	}
	return a.anyHolder(intent.Destination(), intent.Committed) // before the backup
}

// anyHolder reports whether has is true for a group that may have a key's records: its groups in the directory, which
// can be ahead of them, and their ancestors.
func (a *applier) anyHolder(id fsm.ObjectID, has func(*fsm.View) bool) (found bool, err error) {
	holders := map[fsm.GroupID]bool{}
	err = a.view(fsm.ControlGroup, func(v *fsm.View) {
		for _, g := range slices.Backward(fsm.IndexHistory(v)) {
			if g.Contains(id) || holders[g.ID()] {
				holders[g.ID()], holders[g.Parent] = true, true
			}
		}
	})
	for group := range holders {
		if group != "" && err == nil && !found {
			err = a.view(group, func(v *fsm.View) { found = has(v.Unbounded()) })
		}
	}
	return found, err
}

func (a *applier) view(group fsm.GroupID, fn func(*fsm.View)) error {
	state, err := a.states(group)
	if err != nil {
		return err
	}
	return state.View(func(v *fsm.View) error { fn(v); return nil })
}
