package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// Placement tells which nodes keep objects. If plan is set, it tells what Place would do with the nodes in without.
func (o *Operator) Placement(ctx context.Context, plan bool, without []fsm.NodeID) (out admin.Placement, err error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return out, err
	}
	err = o.cfg.Control.View(func(v *fsm.View) error {
		wish := fsm.PlacingOf(v)
		if plan {
			if without, err = o.emptied(v, without); err != nil {
				return err
			}
			wish = fsm.Placing{Spread: true, Drained: without}
		}
		out, err = o.cfg.Blobs.Placement(v, wish)
		switch {
		case err != nil:
		case plan:
			out.State = admin.PlacementPlanned
		case wish.Paused:
			out.State = admin.PlacementPaused
		case out.Moving+out.Moves > 0:
			out.State = admin.PlacementMoving
		default:
			out.State = admin.PlacementSettled
		}
		return err
	})
	return out, err
}

// emptied checks which nodes are to keep no objects.
func (o *Operator) emptied(v *fsm.View, names []fsm.NodeID) ([]fsm.NodeID, error) {
	for _, m := range fsm.Members.Scan(v, "") { // hive node drain
		if m.Drained && slices.Contains(m.Caps, cluster.CapS3) {
			names = append(slices.Clone(names), m.ID)
		}
	}
	var out []fsm.NodeID
	for _, name := range names {
		node := nodeOf(string(name))
		m, ok := fsm.Members.Get(v, node)
		if !ok || !slices.Contains(m.Caps, cluster.CapS3) {
			return nil, fmt.Errorf("%s is not a storage node: see `hive placement status`", node)
		}
		if !slices.Contains(out, node) {
			out = append(out, node)
		}
	}
	slices.Sort(out)
	if len(out) == 0 {
		return nil, nil
	}
	left := 0
	for _, m := range fsm.Members.Scan(v, "") {
		if slices.Contains(m.Caps, cluster.CapS3) && !slices.Contains(out, m.ID) {
			left++
		}
	}
	if t, ok := fsm.PartitioningOf(v); ok && left < t.NodesNeeded() {
		return nil, fmt.Errorf("the erasure coding profile requires %d nodes, but only %d would be left: "+
			"join another node first", t.NodesNeeded(), left)
	}
	return out, nil
}

// Place has the nodes move places for objects, or stop doing so.
func (o *Operator) Place(ctx context.Context, ch admin.PlacementChange) (admin.Placement, error) {
	switch ch.Action {
	case admin.PlacementGrow:
		return o.grow(ctx, "GrowPlacement", o.cfg.Blobs.Growth)
	case admin.PlacementCold:
		return o.grow(ctx, "AddColdPlacement", o.cfg.Blobs.Cold)
	}
	names := map[string]string{admin.PlacementApply: "ApplyPlacement", admin.PlacementPause: "PausePlacement", admin.PlacementResume: "ResumePlacement"}
	if names[ch.Action] == "" {
		return admin.Placement{}, fmt.Errorf("unknown action %q", ch.Action)
	}
	var asked []string
	for _, n := range ch.Without {
		asked = append(asked, string(n))
	}
	err := o.decided(ctx, names[ch.Action], map[string]any{"without": strings.Join(asked, ",")}, func(d *fsm.Draft) error {
		if _, formed := fsm.PartitioningOf(d.View()); !formed {
			return errors.New("the cluster has no shard slots yet: wait until it has formed")
		}
		without, err := o.emptied(d.View(), ch.Without)
		fsm.ChangePlacing(d, func(p *fsm.Placing) {
			if p.Paused = ch.Action == admin.PlacementPause; ch.Action == admin.PlacementApply {
				p.Spread, p.Drained = true, without
			}
		})
		return err
	})
	if err != nil {
		return admin.Placement{}, err
	}
	return o.Placement(ctx, false, nil)
}

// grow gives objects more shards, as plan says. name is that of the operation in the audit trail.
func (o *Operator) grow(ctx context.Context, name string, plan func(*fsm.View) (fsm.Command, error)) (admin.Placement, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return admin.Placement{}, err
	}
	var cmd fsm.Command
	err := o.cfg.Control.View(func(v *fsm.View) (err error) { cmd, err = plan(v); return err })
	if err == nil && cmd == nil {
		err = errors.New("not enough nodes for a wider erasure coding profile: join more nodes first")
	}
	if err == nil {
		err = o.operated(ctx, "", name, nil, cmd)
	}
	if errors.Is(err, fsm.ErrConflict) {
		err = errors.New("rebalancing is in progress: wait until `hive placement status` shows settled")
	}
	if err != nil {
		return admin.Placement{}, err
	}
	return o.Placement(ctx, false, nil)
}
