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
	"hive/vm/qemu"
)

const (
	migrationLook = 500 * time.Millisecond // between two looks at the progress
	callOffLook   = 10 * time.Millisecond  // between two looks at whether QEMU has called off a migration
	switchTime    = 30 * time.Second       // for the other node to open the volumes, while the guest stands still
	// pauseMax is how long QEMU may expect to need for the last part of the memory, in ms.
	pauseMax = 300
	// stallTime is how long the copying may make no progress, for example because the target hangs.
	stallTime = 30 * time.Second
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
		return out, immovable("the state of its passthrough GPU cannot be copied; stop the instance and start it on another node")
	}
	g.set("is migrating to " + string(to.Node))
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
	g.log.Info("live migration started", "to", to.Node)
	began := g.a.cfg.Clock()
	life := g.a.lifetime() // from now on it does not matter whether somebody waits for the answer
	var there arrivalAnswer
	if err = g.askPeer(ctx, to.Node, http.MethodPost, "arrival", o, &there); err == nil {
		out, err = g.transfer(ctx, r, target{to.Node, there}, tell)
	}
	loaded := g.a.cfg.Clock()
	if err == nil { // without a quorum, the handover would keep the guest paused
		reading, cancel := context.WithTimeout(ctx, commandTime)
		err = g.a.cfg.Control.ReadIndex(reading)
		cancel()
	}
	if err != nil {
		return out, g.stay(life, to.Node, errors.Join(err, g.resume(context.WithoutCancel(life))))
	}
	if moved, err := g.handOver(life, r, to); !moved {
		return out, g.stay(life, to.Node, errors.Join(err, g.comeBack(life)))
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(life), goOnTime)
	defer cancel()
	if there.Waits {
		if err := g.askPeer(last, to.Node, http.MethodPost, "arrival/resume", r.Boot+1, nil); err != nil {
			return out, fmt.Errorf("the instance is now on %s, which has not confirmed that it is running: %w",
				to.Node, err)
		}
	}
	out.Pause += g.since(loaded).Milliseconds()
	g.log.Info("live migration completed", "to", to.Node, "took", g.since(began).Round(time.Millisecond), "pause_ms", out.Pause)
	return out, g.leave(last, to.Node)
}

// describe returns what the other node has to know of the guest. It refuses one that is just being changed.
func (g *guest) describe(ctx context.Context, r record) (offer, error) {
	o := offer{From: g.a.cfg.Node, Boot: r.Boot, Reboots: g.st.Reboots, Accel: g.st.Accel, Frozen: g.st.Frozen,
		Integrated: g.st.Integrated, Volumes: map[fsm.VolumeID]plugged{}, Interfaces: map[fsm.InterfaceID]plugged{}}
	if why := g.unsettled(r); why != "" {
		return o, immovable("%s", why)
	}
	if status, err := g.status(ctx); err != nil {
		return o, err
	} else if status != executing {
		return o, immovable("QEMU has stopped the guest (%s); reboot or stop the instance", status)
	}
	has, err := g.devices(ctx)
	if err != nil {
		return o, err
	}
	if !has.nicPorts {
		return o, immovable("it was started by an earlier version; stop and start it to enable live migration")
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
	if o.GuestAgent, _, err = g.agentPort(ctx); err != nil {
		return o, err
	}
	for id, at := range o.Interfaces {
		if r.Hardware.E1000 { // it negotiates neither MTU nor offloads
			break
		}
		path := "/machine/peripheral/" + at.Name
		if err := g.property(ctx, path, "host_mtu", &at.MTU); err != nil {
			return o, err
		}
		if at.Offloads, err = g.offloads(ctx, path); err != nil {
			return o, err
		}
		var vectors int
		if err := g.property(ctx, path, "vectors", &vectors); err != nil {
			return o, err
		}
		at.Queues = qemu.QueuesOf(vectors)
		o.Interfaces[id] = at
	}
	if o.Model, err = g.runningCPU(ctx, r.Arch); err != nil {
		return o, err
	}
	if err := g.property(ctx, "/machine", "type", &o.Machine); err != nil {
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
			return "its volume " + string(x.ID) + " is being modified"
		}
	}
	if len(r.disks) != len(g.st.Volumes) || len(r.more) != len(g.st.Interfaces) {
		return "a volume or an interface is being attached or detached"
	}
	for _, n := range r.more {
		if n.State != "" {
			return "its interface " + string(n.ID) + " is being modified"
		}
	}
	return ""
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
		g.log.Warn("waiting for the cluster to confirm the instance's node", "err", errors.Join(err, failed))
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
			g.log.Warn("volume ownership has not been transferred yet", "to", to, "err", err)
			pause(ctx, retry)
		}
		if err := g.a.cfg.Control.ReadIndex(ctx); err != nil {
			pause(ctx, retry)
		}
	}
	return nil, errEnding
}

// stay cleans up the target of a failed migration, and returns the cause with what the target knows of it.
func (g *guest) stay(ctx context.Context, to fsm.NodeID, cause error) error {
	calling, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	var reason string
	if away := g.askPeer(calling, to, http.MethodDelete, "arrival", nil, &reason); away != nil {
		g.log.Info("cannot cancel the migration on the target node; it will clean up automatically",
			"node", to, "err", away)
	}
	if reason != "" && errors.Is(cause, errTransfer) {
		cause = immovable("%v; QEMU on %s: %s", cause, to, reason)
	}
	g.log.Warn("live migration failed; the instance remains on this node", "to", to, "err", cause)
	return cause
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
	given := func(x fsm.Volume) bool { // or taken back by a daemon that was killed before it saved that
		had, ok := g.st.Volumes[x.ID]
		return !x.Multi && (x.Owner != g.a.cfg.Node || ok && x.Attachment.State == fsm.Attached && had != x.Generation)
	}
	if slices.ContainsFunc(r.disks, given) {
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
		g.open = false
	}
	return errors.Join(g.reopen(ctx), g.resume(ctx)) // if the volumes do not open yet, the guest waits for its disks
}

// resume cancels the migration and resumes the guest. The caller knows that no handover can commit any more.
func (g *guest) resume(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, switchTime)
	defer cancel()
	if err := g.connect(ctx); err != nil {
		return err
	}
	if err := g.execute(ctx, "migrate_cancel", nil, nil); err != nil {
		return err
	}
	return g.goOn(ctx)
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
			g.log.Warn("cannot transfer console output to the target node", "err", err)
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
