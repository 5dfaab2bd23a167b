package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/carry"
	"hive/vm/qemu"
	"hive/vm/qmp"
)

// QEMU's states of a guest that stands still because it moves, or was to move.
const (
	leaving = "finish-migrate" // QEMU has stopped it for the last part, or is calling the move off
	paused  = "paused"         // the agent has stopped it
	stayed  = "postmigrate"    // the move was called off, and QEMU waits for a command to let it go on
)

const (
	migrationLook = 500 * time.Millisecond // between two looks at the progress
	callOffLook   = 10 * time.Millisecond  // between two looks at whether QEMU has called off a migration
	switchTime    = 30 * time.Second       // for the other node to open the volumes, while the guest stands still
	// pauseMax is how long QEMU may expect to need for the last part of the memory, in ms.
	pauseMax = 300
	// copiesMax is how often the memory may be copied before the guest has to do without some of it.
	copiesMax = 3
)

// Moving is the progress of a guest to another node.
type Moving struct {
	Total  int64 `json:"total"`    // bytes of memory
	Left   int64 `json:"left"`     // bytes that have yet to be copied, or again
	Copied int64 `json:"copied"`   // bytes that went over the network
	Pause  int64 `json:"pause_ms"` // how long the guest stood still, at the end
}

// Move has a running guest of this node go on on another one. to says which, and what it can promise to instances. tell gets the progress. If ctx
// ends early enough, the guest stays. Errors: ErrNotHere, ErrNotRunning, ErrImmovable.
func (a *Agent) Move(ctx context.Context, id fsm.InstanceID, to fsm.NodeCapacity, tell func(Moving)) (Moving, error) {
	var out Moving
	err := a.ask(ctx, id, func(ctx context.Context, g *guest) (err error) {
		out, err = g.depart(ctx, to, tell)
		g.set("")
		return err
	})
	return out, err
}

func (g *guest) depart(ctx context.Context, to fsm.NodeCapacity, tell func(Moving)) (out Moving, err error) {
	r, err := g.look()
	switch {
	case err != nil:
		return out, err
	case !r.mine:
		return out, fmt.Errorf("%s: %w", g.id, ErrNotHere)
	case g.st == nil || g.proc == nil || g.proc.Gone() || r.State != fsm.InstanceRunning || r.Boot != g.st.Boot:
		return out, fmt.Errorf("%s: %w", g.id, ErrNotRunning)
	case r.GPUs > 0:
		return out, immovable("it has a GPU of its host, whose state cannot be copied; it can be stopped, and started on another node")
	}
	g.set("is moving to " + string(to.Node))
	if err := g.connect(ctx); err != nil {
		return out, err
	}
	o, err := g.describe(ctx, r)
	if err == nil {
		err = g.keepTPM(ctx) // for the case that the guest is lost on its way
	}
	if err != nil {
		return out, err
	}
	g.log.Info("the guest begins to move", "to", to.Node)
	began := g.a.cfg.Clock()
	life := g.a.lifetime() // from now on it does not matter whether somebody waits for the answer
	moved := false
	defer func() {
		if !moved {
			g.log.Warn("the guest stays, for it could not move", "to", to.Node, "err", err)
			err = errors.Join(err, g.stay(life, to.Node))
		}
	}()
	var there arrivalAnswer
	if err := g.askPeer(ctx, to.Node, http.MethodPost, "arrival", o, &there); err != nil {
		return out, err
	}
	sent := g.a.cfg.Clock()
	if err := g.send(ctx, to.Node, there); err != nil {
		return out, err
	}
	if err := g.copyMemory(ctx, r, there, tell); err != nil {
		return out, err
	}
	if moved, err = g.handOver(life, r, to); !moved { // the guest stands still meanwhile
		return out, err
	}
	last := context.WithoutCancel(life) // only this daemon can carry the rest
	if out, err = g.finish(last); err != nil {
		err = errors.Join(err, g.kill(last)) // QEMU might have it run on here
		g.log.Error("the guest was lost on its way: it starts again on the other node", "to", to.Node, "err", err)
		return out, fmt.Errorf("the guest was lost on its way, and starts again on %s: %w", to.Node, err)
	}
	if g.st.Accel == qemu.TCG {
		out.Pause = g.since(sent).Milliseconds()
	}
	g.log.Info("the guest has moved", "to", to.Node, "took", g.since(began).Round(time.Millisecond), "pause_ms", out.Pause)
	return out, g.leave(last, to.Node)
}

// describe returns what the other node has to know of the guest. It refuses one that is just being changed.
func (g *guest) describe(ctx context.Context, r record) (offer, error) {
	o := offer{From: g.a.cfg.Node, Boot: r.Boot, Reboots: g.st.Reboots, Accel: g.st.Accel,
		Volumes: map[fsm.VolumeID]plugged{}, Interfaces: map[fsm.InterfaceID]plugged{}}
	if why := g.unsettled(r); why != "" {
		return o, immovable("%s", why)
	}
	has, err := g.devices(ctx)
	if err != nil {
		return o, err
	}
	if !has.nicPorts {
		return o, immovable("an earlier version has started it; it can move once it has been stopped and started")
	}
	for _, x := range r.disks {
		name := g.deviceOf(x.ID, x.GuestGeneration())
		o.Volumes[x.ID] = plugged{Name: name, Port: has.ports[name]}
	}
	for _, n := range r.more {
		name := n.AttachmentID()
		o.Interfaces[n.ID] = plugged{Name: name, Port: has.ports[name]}
	}
	if r.Interface != "" {
		o.Interfaces[r.Interface] = plugged{Name: qemu.PrimaryNIC}
	}
	for id, at := range o.Interfaces {
		where := map[string]any{"path": "/machine/peripheral/" + at.Name, "property": "host_mtu"}
		if err := g.execute(ctx, "qom-get", where, &at.MTU); err != nil {
			return o, err
		}
		o.Interfaces[id] = at
	}
	if err := g.execute(ctx, "qom-get", map[string]any{"path": "/machine", "property": "type"}, &o.Machine); err != nil {
		return o, err
	}
	o.Machine = strings.TrimSuffix(o.Machine, "-machine")
	if o.Accel == qemu.KVM {
		if o.CPU, err = qemu.HostFeatures(); err != nil {
			return o, err
		}
	}
	o.Version, err = g.version(ctx)
	return o, err
}

// unsettled returns what is just being changed about the guest, or "".
func (g *guest) unsettled(r record) string {
	if r.Reboots != g.st.Reboots {
		return "it is being rebooted"
	}
	for _, x := range r.disks {
		if x.Attachment.State != fsm.Attached || g.st.Volumes[x.ID] != x.GuestGeneration() || x.Grows() {
			return "its volume " + string(x.ID) + " is just being changed"
		}
	}
	if len(r.disks) != len(g.st.Volumes) || len(r.more) != len(g.st.Interfaces) {
		return "a volume or an interface is just being attached or detached"
	}
	for _, n := range r.more {
		if n.State != "" {
			return "its interface " + string(n.ID) + " is just being changed"
		}
	}
	return ""
}

// send has QEMU begin to copy the guest to the QEMU that waits on the other node. An emulated guest stands still from now on. While QEMU (7.2 for
// one) copies the memory, it does not notice everything that emulated processors write, and the guest would go on with old contents in some pages.
func (g *guest) send(ctx context.Context, to fsm.NodeID, there arrivalAnswer) error {
	far, err := g.a.cfg.Peers.Open(ctx, to, g.id, arrivalWay)
	if err != nil {
		return fmt.Errorf("node %s: %w", to, err)
	}
	near, theirs, err := pair()
	if err != nil {
		return errors.Join(err, far.Close())
	}
	defer theirs.Close() //nolint:errcheck // QEMU has its own descriptor
	// Unsupervised: it only copies bytes.
	go carry.Both(near, near, far) // ends with either QEMU's end of the migration
	err = g.giveFile(ctx, migrationFile, theirs)
	if err == nil {
		err = g.setCapabilities(ctx, map[string]bool{"events": true, "auto-converge": true, "pause-before-switchover": true, "postcopy-ram": there.Postcopy})
	}
	if err == nil {
		err = g.execute(ctx, "migrate-set-parameters", map[string]any{"downtime-limit": pauseMax, "max-bandwidth": g.a.cfg.MoveRate}, nil)
	}
	if err == nil && g.st.Accel == qemu.TCG {
		err = g.execute(ctx, "stop", nil, nil)
	}
	if err == nil {
		err = g.execute(ctx, "migrate", map[string]any{"uri": "fd:" + migrationFile}, nil)
	}
	if err != nil {
		return errors.Join(err, near.Close())
	}
	return nil
}

// copyMemory returns when the guest stands still and only the last part of it has to be copied. QEMU slows down a guest that writes faster than its
// memory is copied. If that does not suffice, the guest stops now, and gets the rest on the other node when it needs it.
func (g *guest) copyMemory(ctx context.Context, r record, there arrivalAnswer, tell func(Moving)) error {
	for rest := false; ; {
		s, err := g.migration(ctx)
		if err != nil {
			return err
		}
		tell(Moving{Total: s.RAM.Total, Left: s.RAM.Remaining, Copied: s.RAM.Transferred})
		switch s.Status {
		case "pre-switchover":
			return nil
		case "failed", "cancelled", "completed":
			return fmt.Errorf("QEMU ended the copying: %s %s", s.Status, s.Error)
		}
		if there.Postcopy && !rest && s.RAM.Transferred > copiesMax*s.RAM.Total {
			g.log.Info("the guest writes faster than its memory is copied: it gets the rest on the other node", "left", s.RAM.Remaining)
			if err := g.execute(ctx, "migrate-start-postcopy", nil, nil); err != nil {
				return err
			}
			rest = true
		}
		now, err := g.look()
		if err != nil {
			return err
		}
		if !now.mine || now.State != fsm.InstanceRunning || now.Boot != r.Boot {
			return immovable("it is %s meanwhile", now.State)
		}
		if why := g.unsettled(now); why != "" {
			return immovable("%s", why)
		}
		if err := g.hearMigration(ctx); err != nil {
			return err
		}
	}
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

// handOver gives the volumes to the other node, and then the instance. It returns whether the instance is the other node's.
func (g *guest) handOver(ctx context.Context, r record, to fsm.NodeCapacity) (bool, error) {
	given, err := g.giveVolumes(ctx, r, to.Node)
	if err != nil {
		return false, err
	}
	opening, cancel := context.WithTimeout(ctx, switchTime)
	err = g.askPeer(opening, to.Node, http.MethodPost, "arrival/volumes", given, nil)
	cancel()
	if err != nil {
		return false, err
	}
	move := &fsm.MoveInstance{ID: g.id, Boot: r.Boot, Node: to.Node, Capacity: []fsm.NodeCapacity{to}}
	for ctx.Err() == nil {
		err := g.a.cfg.Control.Propose(ctx, move)
		if err == nil {
			return true, nil
		}
		refused := stale(err) || errors.Is(err, fsm.ErrLimit)
		// Without an answer, the proposal may yet be carried out. So only a refusal is a reason to go on here, and the next proposal brings it.
		now, failed := g.lookAnew(ctx)
		switch {
		case failed == nil && now.Node == to.Node && now.Boot == r.Boot+1:
			return true, nil
		case failed == nil && refused:
			return false, err
		}
		g.log.Warn("the cluster does not say yet where the guest goes on", "err", errors.Join(err, failed))
		pause(ctx, retry)
	}
	return false, errEnding // the next daemon learns it
}

// lookAnew reads the record from a state that has every change until now.
func (g *guest) lookAnew(ctx context.Context) (fsm.Instance, error) {
	if err := g.a.cfg.Control.ReadIndex(ctx); err != nil {
		return fsm.Instance{}, err
	}
	r, err := g.look()
	return r.Instance, err
}

// giveVolumes makes a node the owner of the guest's volumes, and returns their new generations.
func (g *guest) giveVolumes(ctx context.Context, r record, to fsm.NodeID) (map[fsm.VolumeID]uint64, error) {
	for ctx.Err() == nil {
		var cmd fsm.Command
		given := map[fsm.VolumeID]uint64{}
		err := g.a.cfg.Control.View(func(v *fsm.View) (err error) {
			missing := false
			for _, x := range fsm.VolumesOf(v, g.id) {
				given[x.ID] = x.GuestGeneration()
				missing = missing || x.Owner != to && !x.Multi
			}
			if missing {
				cmd, err = fsm.GiveVolumes(v, g.id, r.Boot, to)
			}
			return err
		})
		if err != nil || cmd == nil {
			return given, err
		}
		err = g.a.cfg.Control.Propose(ctx, cmd)
		if err != nil && !stale(err) {
			g.log.Warn("the volumes have not changed their node yet", "to", to, "err", err)
			pause(ctx, retry)
		}
		if err := g.a.cfg.Control.ReadIndex(ctx); err != nil {
			pause(ctx, retry)
		}
	}
	return nil, errEnding
}

// finish has QEMU copy the last part.
func (g *guest) finish(ctx context.Context) (Moving, error) {
	if err := g.execute(ctx, "migrate-continue", map[string]any{"state": "pre-switchover"}, nil); err != nil {
		return Moving{}, err
	}
	for {
		s, err := g.migration(ctx)
		if err != nil {
			return Moving{}, err
		}
		switch s.Status {
		case "completed":
			if s.Took == 0 { // QEMU sets the times just after the status
				continue
			}
			return Moving{Total: s.RAM.Total, Copied: s.RAM.Transferred, Pause: s.Downtime}, nil
		case "failed", "cancelled", lostMemory:
			return Moving{}, errors.New("QEMU could not copy the last part: " + s.Error)
		}
		if err := g.hearMigration(ctx); err != nil {
			return Moving{}, err
		}
	}
}

// stay has the guest go on here, after an attempt to move it.
func (g *guest) stay(ctx context.Context, to fsm.NodeID) error {
	err := g.comeBack(ctx)
	calling, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	if away := g.askPeer(calling, to, http.MethodDelete, "arrival", nil, nil); away != nil {
		g.log.Info("the other node clears up by itself", "node", to, "err", away)
	}
	return err
}

// comeBack takes the volumes back, if they were given away, and has QEMU call off the migration. The guest then runs on.
func (g *guest) comeBack(ctx context.Context) error {
	if err := g.a.cfg.Control.ReadIndex(ctx); err != nil { // it may run on the other node already
		return err
	}
	r, err := g.look()
	if err != nil || !r.mine {
		return err
	}
	if slices.ContainsFunc(r.disks, func(x fsm.Volume) bool { return x.Owner != g.a.cfg.Node && !x.Multi }) {
		now, err := g.giveVolumes(ctx, r, g.a.cfg.Node)
		if err != nil {
			return err
		}
		names := map[fsm.VolumeID]string{}
		for id := range now {
			names[id] = g.deviceOf(id, g.st.Volumes[id])
		}
		g.st.Volumes, g.st.Names = now, names
		if err := g.save(); err != nil {
			return err
		}
		g.open = false // the next step opens them; until then the guest waits for its disks
	}
	if err := g.connect(ctx); err != nil {
		return err
	}
	if err := g.execute(ctx, "migrate_cancel", nil, nil); err != nil {
		return err
	}
	if err := g.goOn(ctx); err != nil {
		return err
	}
	return g.reopen(ctx)
}

// goOn has a guest run on after its move was called off. QEMU does so itself if it was QEMU that had stopped the guest.
func (g *guest) goOn(ctx context.Context) error {
	for ctx.Err() == nil {
		status, err := g.status(ctx)
		switch {
		case err != nil:
			return err
		case status == paused || status == stayed:
			return g.execute(ctx, "cont", nil, nil)
		case status != leaving:
			return nil
		}
		pause(ctx, callOffLook)
	}
	return context.Cause(ctx)
}

// leave removes what is left of a guest that runs on another node.
func (g *guest) leave(ctx context.Context, to fsm.NodeID) error {
	g.keepConsole(ctx)
	if text, _, err := readConsole(g.file(consoleFile)); err != nil || len(text) > 0 {
		if err == nil {
			err = g.askPeer(ctx, to, http.MethodPost, "arrival/console", text, nil)
		}
		if err != nil {
			g.log.Warn("what the guest has printed here stays here", "err", err)
		}
	}
	if err := g.kill(ctx); err != nil {
		return err
	}
	if err := g.close(ctx); err != nil {
		return err
	}
	if err := os.Remove(g.file(varsFile)); err != nil && !errors.Is(err, fs.ErrNotExist) { // the other node has newer ones
		return err
	}
	if err := os.RemoveAll(g.file(tpmDir)); err != nil {
		return err
	}
	return g.drop()
}
