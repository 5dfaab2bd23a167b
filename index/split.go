package index

import (
	"context"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"hive/fsm"
)

// SplitLevel is the cluster level from which groups can be split and placed.
const SplitLevel = 3

// BeginSplit adds a group for the keys of source from at on, and returns its ID. The first of its nodes is to lead it.
func (r *Router) BeginSplit(
	ctx context.Context, source fsm.GroupID, at fsm.ObjectID, nodes []fsm.NodeID,
) (id fsm.GroupID, err error) {
	err = r.decide(ctx, func(d *fsm.Draft, all []fsm.IndexGroup) error {
		old, err := splittable(d, all, source, at)
		if err != nil {
			return err
		}
		if len(nodes) == 0 {
			return fsm.Errorf(fsm.ErrInvalid, "an index group needs nodes")
		}
		g := fsm.IndexGroup{
			Number: nextNumber(d.View(), all), Keyspace: old.Keyspace, Span: fsm.Span{Start: at, End: old.End},
			Source: source, Parent: source, Nodes: nodes, Leader: nodes[0], Founder: nodes[0],
		}
		id = g.ID()
		fsm.IndexGroups.Save(d, source, old) // an initial group may have no record yet
		fsm.IndexGroups.Save(d, id, g)
		return nil
	})
	return id, err
}

// splittable returns a group if it can be split at a key now.
func splittable(d *fsm.Draft, all []fsm.IndexGroup, id fsm.GroupID, at fsm.ObjectID) (fsm.IndexGroup, error) {
	g, err := entryOf(all, id)
	rotation, _ := fsm.KeyRotations.Read(d, fsm.KeyStorage)
	switch {
	case err != nil:
	case !fsm.LevelReached(d.View(), SplitLevel):
		err = fsm.ErrNewer
	case rotation.Running(): // its scans would miss records in transit
		err = fsm.Errorf(fsm.ErrInUse, "the storage keys are being rotated; split %s afterward", id)
	case Changing(all)[id]:
		err = fsm.Errorf(fsm.ErrInUse, "%s is part of a running split or merge; wait until that ends", id)
	case at == g.Start || !g.Contains(at) || !utf8.ValidString(string(at)) || strings.Count(string(at), "\x00") > 1:
		err = fsm.Errorf(fsm.ErrInvalid, "choose a key inside the range of %s, after its start", id)
	}
	return g, err
}

// endSplit records that a new group has all of its keys.
func (r *Router) endSplit(ctx context.Context, id fsm.GroupID) error {
	return r.decide(ctx, func(d *fsm.Draft, all []fsm.IndexGroup) error {
		g, err := entryOf(all, id)
		if err != nil || g.Source == "" {
			return err
		}
		source, err := entryOf(all, g.Source)
		if err != nil {
			return err
		}
		source.End, g.Source = g.Start, ""
		fsm.IndexGroups.Save(d, source.ID(), source)
		fsm.IndexGroups.Save(d, id, g)
		return nil
	})
}

func entryOf(all []fsm.IndexGroup, id fsm.GroupID) (fsm.IndexGroup, error) {
	if i := slices.IndexFunc(all, func(g fsm.IndexGroup) bool { return g.ID() == id }); i >= 0 {
		return all[i], nil
	}
	return fsm.IndexGroup{}, fsm.Refuse(fsm.ErrNotFound, "index-group", string(id))
}

// decide changes the directory, and decides again if another change came first.
func (r *Router) decide(ctx context.Context, change func(*fsm.Draft, []fsm.IndexGroup) error) error {
	for {
		if err := r.cfg.Control.ReadIndex(ctx); err != nil {
			return err
		}
		var cmd fsm.Command
		err := r.cfg.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			err := change(d, fsm.IndexDirectoryOf(v, r.cfg.Keyspaces))
			cmd = d.Command()
			return err
		})
		if err != nil || cmd == nil {
			return err
		}
		if err := r.cfg.Control.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
}
