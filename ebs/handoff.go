package ebs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
)

// farewellTime limits how long a node that stops tries to hand a multi-attach volume to another one.
const farewellTime = 2 * time.Second

// sharing returns the task that this node has as the owner of a multi-attach volume, if there is one.
func (m *Manager) sharing(v *fsm.View, x fsm.Volume) []work {
	if x.Owner != m.cfg.Node {
		return nil
	}
	h := m.hubOf(x.ID)
	served := h != nil && h.v.generation == x.Generation
	task := func(do func(context.Context, fsm.VolumeID) error) []work {
		return []work{{"share " + string(x.ID), func(ctx context.Context) error { return do(ctx, x.ID) }}}
	}
	switch used := x.Multi && fsm.VolumeInService(v, x); {
	case !used && served:
		return task(m.rest)
	case used && m.successor(v, x, false) != "":
		return task(m.follow)
	case used && !served:
		return task(func(ctx context.Context, id fsm.VolumeID) error {
			if _, err := m.host(ctx, id); !errors.Is(err, ErrNotOwner) {
				return err
			}
			return nil
		})
	}
	return nil
}

// hubOf returns the hub of a volume, or nil.
func (m *Manager) hubOf(id fsm.VolumeID) *hub {
	if o := m.find(id); o != nil {
		return o.hub.Load()
	}
	return nil
}

// successor returns the node that is to own a volume instead of this one, or "". A node keeps a volume that one of its own guests uses, unless
// it stops.
func (m *Manager) successor(v *fsm.View, x fsm.Volume, stops bool) fsm.NodeID {
	nodes := fsm.GuestNodes(v, x)
	if !stops && slices.Contains(nodes, m.cfg.Node) {
		return ""
	}
	for _, node := range nodes {
		if node != m.cfg.Node && m.cfg.Alive(node) {
			return node
		}
	}
	return ""
}

// withShared calls fn with the present record of a multi-attach volume that this node owns and that guests use, and proposes the command that fn
// returns, if any. It returns ErrNotOwner for every other volume.
func (m *Manager) withShared(ctx context.Context, id fsm.VolumeID, fn func(*fsm.View, fsm.Volume) fsm.Command) (err error) {
	for range tries {
		if err := m.cfg.Control.ReadIndex(ctx); err != nil {
			return err
		}
		var cmd fsm.Command
		err = m.cfg.Control.View(func(v *fsm.View) error {
			x, _ := fsm.Volumes.Get(v, id)
			if !x.Multi || x.Owner != m.cfg.Node || !fsm.VolumeInService(v, x) {
				return fmt.Errorf("volume %s is not shared by this node: %w", id, ErrNotOwner)
			}
			cmd = fn(v, x)
			return nil
		})
		if err != nil || cmd == nil {
			return err
		}
		if err = m.cfg.Control.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
	return err
}

// host returns the hub of a multi-attach volume that this node owns, in the size of its record. It opens the volume if needed.
func (m *Manager) host(ctx context.Context, id fsm.VolumeID) (*hub, error) {
	if !validID(string(id), "vol-") {
		return nil, fmt.Errorf("volume %q: %w", id, ErrInvalid)
	}
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	generation, err := m.claim(ctx, id)
	if err != nil {
		return nil, err
	}
	o, err := m.acquire(ctx, id, generation)
	if err != nil {
		return nil, err
	}
	if err := m.fit(ctx, o); err != nil {
		return nil, err
	}
	if o.hub.Load() == nil {
		o.hub.Store(m.newHub(o.v))
		o.served.Store(true)
	}
	return o.hub.Load(), nil
}

// claim returns a generation of a volume that this process has taken itself. A handover that this node has proposed earlier may still be on its
// way, and would give the volume a second owner that answers reads. The new generation has it refused. The caller holds the volume's lock.
func (m *Manager) claim(ctx context.Context, id fsm.VolumeID) (generation uint64, err error) {
	m.mu.Lock()
	claimed := m.claims[id]
	m.mu.Unlock()
	err = m.withShared(ctx, id, func(v *fsm.View, x fsm.Volume) fsm.Command {
		if generation = x.Generation; generation == claimed {
			return nil
		}
		generation++
		return fsm.HandVolume(v, x, m.cfg.Node)
	})
	if err == nil {
		m.setClaim(id, generation)
	}
	return generation, err
}

func (m *Manager) setClaim(id fsm.VolumeID, generation uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.claims[id] = generation
}

// follow closes a volume that only guests on other nodes use, and hands it to one of these.
func (m *Manager) follow(ctx context.Context, id fsm.VolumeID) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if o := m.find(id); o != nil {
		m.shut(o)
	}
	return m.handOver(ctx, id, false)
}

// handOverAtEnd spares the guests on other nodes the wait for this node's restart. The caller has closed the volume and holds its lock.
func (m *Manager) handOverAtEnd(ctx context.Context, id fsm.VolumeID) {
	ctx, cancel := context.WithTimeout(ctx, farewellTime)
	defer cancel()
	if err := m.handOver(ctx, id, true); err != nil {
		m.cfg.Log.Warn("instances on other nodes cannot use the volume until this node returns or is declared lost", "volume", id, "cause", err)
	}
}

// handOver gives a volume to its successor, if it has one. The caller has closed the volume and holds its lock.
func (m *Manager) handOver(ctx context.Context, id fsm.VolumeID, stops bool) error {
	m.setClaim(id, 0)
	var to fsm.NodeID
	err := m.withShared(ctx, id, func(v *fsm.View, x fsm.Volume) fsm.Command {
		if to = m.successor(v, x, stops); to == "" {
			return nil
		}
		return fsm.HandVolume(v, x, to)
	})
	if errors.Is(err, ErrNotOwner) {
		return nil
	}
	if err == nil && to != "" {
		m.cfg.Log.Info("multi-attach volume handed off to another node", "volume", id, "to", to)
	}
	return err
}

// rest releases a volume that no guest uses any more.
func (m *Manager) rest(ctx context.Context, id fsm.VolumeID) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	o := m.find(id)
	if o == nil || o.hub.Load() == nil {
		return nil
	}
	idle := false // a guest that begins later raises the generation
	err = m.cfg.Control.View(func(v *fsm.View) error {
		x, _ := fsm.Volumes.Get(v, id)
		idle = x.Generation == o.v.generation && !fsm.VolumeInService(v, x)
		return nil
	})
	if idle {
		o.unexport()
		m.leave(o)
	}
	return err
}
