package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
	"hive/internal/carry"
	"hive/vm/qemu"
	"hive/vm/qmp"
)

// target is a node on which a QEMU waits for the guest.
type target struct {
	node fsm.NodeID
	arrivalAnswer
}

// transfer copies the guest. When it succeeds, the target has loaded the guest, and both QEMUs are paused.
func (g *guest) transfer(ctx context.Context, r record, to target, tell func(Moving)) (Moving, error) {
	far, err := g.a.cfg.Peers.Open(ctx, to.node, g.id, arrivalWay)
	if err != nil {
		return Moving{}, fmt.Errorf("node %s: %w", to.node, err)
	}
	defer far.Close() //nolint:errcheck // QEMU reports the result
	near, theirs, err := pair()
	if err != nil {
		return Moving{}, err
	}
	defer near.Close() //nolint:errcheck // unblocks a QEMU that writes to a hung target
	// Unsupervised: it only copies bytes.
	go carry.Both(near, near, far)
	if err := errors.Join(g.giveFile(ctx, migrationFile, theirs), theirs.Close()); err != nil {
		return Moving{}, err
	}
	// QEMU (7.2 for one) misses some writes of emulated processors while it copies the memory.
	pauseFirst, began := g.st.Accel == qemu.TCG || !to.Waits, g.a.cfg.Clock()
	if err := g.send(ctx, pauseFirst); err != nil {
		return Moving{}, err
	}
	out, err := g.copyMemory(ctx, r, tell)
	if pauseFirst {
		out.Pause = g.since(began).Milliseconds()
	}
	return out, err
}

// send starts the migration in QEMU.
func (g *guest) send(ctx context.Context, pauseFirst bool) error {
	err := g.setCapabilities(ctx, map[string]bool{
		"events": true, "auto-converge": true,
		"return-path": true, // the migration completes only when the target has loaded the guest
		// 0.2.0 may have left these on.
		"pause-before-switchover": false, "postcopy-ram": false,
	})
	if err == nil {
		limits := map[string]any{"downtime-limit": pauseMax, "max-bandwidth": g.a.cfg.MoveRate}
		err = g.execute(ctx, "migrate-set-parameters", limits, nil)
	}
	if err == nil && pauseFirst {
		err = g.execute(ctx, "stop", nil, nil)
	}
	if err != nil {
		return err
	}
	return g.execute(ctx, "migrate", map[string]any{"uri": "fd:" + migrationFile}, nil)
}

// errTransfer means that QEMU has given up a migration. The target usually knows why.
var errTransfer = errors.New("migration failed")

// copyMemory waits until the migration is complete. QEMU throttles a guest that writes faster than it is copied.
func (g *guest) copyMemory(ctx context.Context, r record, tell func(Moving)) (out Moving, err error) {
	for progress := g.a.cfg.Clock(); ; {
		s, err := g.migration(ctx)
		if err != nil {
			return out, err
		}
		if s.RAM.Transferred != out.Copied {
			progress = g.a.cfg.Clock()
		}
		out = Moving{Total: s.RAM.Total, Left: s.RAM.Remaining, Copied: s.RAM.Transferred, Pause: s.Downtime}
		tell(out)
		if err := g.stillMovable(r); err != nil {
			return out, err
		}
		switch {
		case s.Status == "failed" || s.Status == "cancelled":
			return out, fmt.Errorf("%w: %s", errTransfer, cmp.Or(s.Error, "the target has not loaded the guest"))
		case s.Status == "completed" && s.Took > 0:
			return out, nil
		case g.since(progress) > stallTime:
			return out, fmt.Errorf("the migration has made no progress for %s", stallTime)
		case s.Status == "completed": // QEMU sets the times just after the status
			continue
		}
		if err := g.hearMigration(ctx); err != nil {
			return out, err
		}
	}
}

// stillMovable returns an error if the instance has changed since the migration began.
func (g *guest) stillMovable(before record) error {
	now, err := g.look()
	if err != nil {
		return err
	}
	if !now.mine || now.State != fsm.InstanceRunning || now.Boot != before.Boot {
		return immovable("it is now %s", now.State)
	}
	if why := g.unsettled(now); why != "" {
		return immovable("%s", why)
	}
	return nil
}

// hearMigration waits for the next event about the migration, or for a moment.
func (g *guest) hearMigration(ctx context.Context) error {
	mon := g.monitor()
	if mon == nil {
		return qmp.ErrClosed
	}
	timer := time.NewTimer(migrationLook)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timer.C:
			return nil
		case <-g.wake:
			return nil
		case e, ok := <-mon.Events():
			switch {
			case !ok:
				g.hangUp()
				return qmp.ErrClosed
			case e.Name == "MIGRATION":
				return nil
			}
			g.heard(ctx, e)
		}
	}
}
