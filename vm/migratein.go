package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/vm/qemu"
)

const (
	// offerTime is how long a QEMU waits for its guest to begin to come.
	offerTime = time.Minute
	// goOnTime is how long a guest has for its last part, once the records say that it is here.
	goOnTime = time.Minute
)

// arrival is a guest on its way to this node. Only the daemon that has accepted it knows of it.
type arrival struct {
	until  time.Time // when it is given up, unless something happens before
	coming bool      // its memory is being copied: QEMU ends if that ends early
	opened bool      // the volumes were given to this node
	here   bool      // the records say that it is here
}

// arrive starts a QEMU that waits for a guest of another node.
func (g *guest) arrive(ctx context.Context, o offer) (answer arrivalAnswer, err error) {
	if g.a.isHalting() {
		return answer, errEnding
	}
	select {
	case <-g.a.probed:
	case <-ctx.Done():
		return answer, context.Cause(ctx)
	}
	if err := g.a.cfg.Control.ReadIndex(ctx); err != nil {
		return answer, err
	}
	r, err := g.lookAs(o.From)
	if err != nil {
		return answer, err
	}
	if !r.mine || r.Boot != o.Boot || r.State != fsm.InstanceRunning {
		return answer, immovable("it is no longer running on %s", o.From)
	}
	for g.st != nil { // what an earlier attempt has left, or an earlier time here
		if err := g.fence(ctx); err != nil {
			return answer, err
		}
	}
	g.swapLoadError("")
	spec, err := g.spec(r)
	if err == nil {
		err = suits(o, spec)
	}
	if err != nil {
		return answer, err
	}
	g.st = stateOf(r)
	g.st.Frozen, g.st.Integrated = o.Frozen, o.Integrated
	g.st.Boot, g.st.Reboots, g.st.Arriving, g.st.Names = o.Boot+1, o.Reboots, true, map[fsm.VolumeID]string{}
	if err := g.save(); err != nil {
		return answer, err
	}
	g.arrival = &arrival{until: g.a.cfg.Clock().Add(offerTime)}
	g.set("is migrating from " + string(o.From))
	if err := g.prepare(ctx, r, o, spec); err != nil {
		return answer, errors.Join(err, g.turnAway(context.WithoutCancel(ctx)))
	}
	g.log.Info("incoming migration started", "from", o.From)
	return arrivalAnswer{Waits: true}, g.setCapabilities(ctx, map[string]bool{"events": true})
}

// suits checks whether the guest can go on on this node's processor.
func suits(o offer, spec qemu.Spec) error {
	if spec.Accel != o.Accel {
		return immovable("this node uses %s, but the instance uses %s", spec.Accel, o.Accel)
	}
	if o.Accel != qemu.KVM || o.Model != nil && len(o.Model.Properties) > 0 { // checkCPU compares those
		return nil
	}
	has, err := qemu.HostFeatures()
	if err != nil {
		return err
	}
	if lacks := slices.DeleteFunc(slices.Clone(o.CPU), func(f string) bool { return slices.Contains(has, f) }); len(lacks) > 0 {
		return immovable("this node's CPU lacks %s", strings.Join(lacks, ", "))
	}
	return nil
}

// prepare starts the QEMU with the devices of the offer.
func (g *guest) prepare(ctx context.Context, r record, o offer, spec qemu.Spec) error {
	spec.Machine, spec.Incoming, spec.GuestAgent = o.Machine, true, o.GuestAgent
	if o.Model != nil {
		offloads, err := qemu.PinnedOffloads(ctx, spec.Binary)
		if err != nil {
			return err
		}
		spec.CPU, spec.Offloads = *o.Model, offloads
	}
	for _, x := range r.disks {
		at, ok := o.Volumes[x.ID]
		if !ok {
			return immovable("its volume %s is still being attached", x.ID)
		}
		socket, export, err := g.reachVolume(ctx, x, o.From)
		if err != nil {
			return fmt.Errorf("volume %s: %w", x.ID, err)
		}
		g.st.Names[x.ID] = at.Name
		spec.Disks = append(spec.Disks, qemu.Disk{
			Name: at.Name, Serial: serialOf(x.ID), Socket: socket, Export: export, Port: at.Port, Drive: driveOf(x),
			MaxWriteZeroes: g.diskLimit(r, x),
		})
	}
	var taps []*os.File
	defer func() { closeAll(taps) }()
	places := append([]qemu.NIC{{}}, nicsOf(r.more)...)
	for i, n := range slices.Concat([]fsm.Interface{r.nic}, r.more) {
		if n.ID == "" {
			continue
		}
		at, ok := o.Interfaces[n.ID]
		if !ok {
			return immovable("its interface %s is still being attached", n.ID)
		}
		tap, err := g.a.cfg.Network.Await(ctx, n.ID, max(at.Queues, 1), cmp.Or(at.MTU, e1000MTU))
		if err != nil {
			return fmt.Errorf("interface %s: %w", n.ID, err)
		}
		nic := qemu.NIC{
			Name: at.Name, Port: places[i].Port, MAC: n.MAC, MTU: at.MTU, Bus: at.Port, Offloads: at.Offloads,
			Queues: len(tap),
		}
		taps = append(taps, g.withVhost(r, &nic, at.Offloads, tap)...)
		spec.NICs = append(spec.NICs, nic)
	}
	if err := g.launchQEMU(ctx, spec, taps); errors.Is(err, errStart) {
		return immovable("%v", err)
	} else if err != nil {
		return err
	}
	version, err := g.version(ctx)
	if err != nil {
		return err
	}
	if version != o.Version && o.Accel == qemu.TCG {
		return immovable("this node has QEMU %s, whose emulated CPU differs from that of %s", version, o.Version)
	}
	return g.checkCPU(ctx, spec.CPU)
}

// reachVolume serves a volume of a guest that still runs on another node.
func (g *guest) reachVolume(ctx context.Context, x fsm.Volume, from fsm.NodeID) (socket, export string, err error) {
	if x.Multi { // its owner serves every node, and takes the writes of the one that has the instance
		return g.a.cfg.Volumes.Attach(ctx, x.ID, x.GuestGeneration())
	}
	return g.a.cfg.Volumes.Forward(ctx, x.ID, func(ctx context.Context) (net.Conn, error) {
		return g.a.cfg.Peers.Open(ctx, from, g.id, string(x.ID))
	})
}

// receive connects the QEMU that waits to the one that has the guest.
func (g *guest) receive(ctx context.Context) (net.Conn, error) {
	if g.st == nil || !g.st.Arriving || g.arrival == nil {
		return nil, fmt.Errorf("%s: %w", g.id, ErrNotHere)
	}
	ours, theirs, err := pair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() //nolint:errcheck // QEMU has its own descriptor
	err = g.giveFile(ctx, migrationFile, theirs)
	if err == nil {
		err = g.execute(ctx, "migrate-incoming", map[string]any{"uri": "fd:" + migrationFile}, nil)
	}
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	g.arrival.coming = true
	return ours, nil
}

// openArrived opens the volumes of a guest that is about to go on here.
func (g *guest) openArrived(ctx context.Context, given map[fsm.VolumeID]uint64) error {
	if g.st == nil || !g.st.Arriving || g.arrival == nil {
		return errNoArrival
	}
	g.st.Volumes = given
	if err := g.save(); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(given)) {
		if _, _, err := g.a.cfg.Volumes.Attach(ctx, id, given[id]); err != nil {
			return fmt.Errorf("open volume %s: %w", id, err)
		}
	}
	g.open, g.arrival.opened = true, true
	_, err := g.status(ctx) // the source gives up the guest next, so QEMU must still be there
	return err
}

var errNoArrival = errors.New("the QEMU process for the incoming guest has exited")

// resumeArrived resumes a guest that belongs to this node by now, unless it has resumed already.
func (g *guest) resumeArrived(ctx context.Context, boot uint64) error {
	if err := g.a.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	r, err := g.look()
	if err == nil && g.st != nil && g.st.Arriving {
		_, err = g.arriving(ctx, r)
	}
	if err == nil && (g.st == nil || g.st.Boot != boot || g.proc == nil || g.proc.Gone()) {
		return errNoArrival
	}
	return err
}

// cancelArrival ends the QEMU that waits for a guest. It returns the errors that QEMU has reported, if any.
func (g *guest) cancelArrival(ctx context.Context, _ any) (reason string, err error) {
	if g.st != nil && g.st.Arriving {
		err = g.turnAway(ctx)
	}
	return g.swapLoadError(""), err
}

// swapLoadError stores why the guest could not be loaded, and returns the previous reason. The agent keeps it because
// the guest's goroutine and directory may be gone before the source asks.
func (g *guest) swapLoadError(reason string) string {
	g.a.mu.Lock()
	defer g.a.mu.Unlock()
	previous := g.a.loadErrors[g.id]
	if delete(g.a.loadErrors, g.id); reason != "" {
		g.a.loadErrors[g.id] = reason
	}
	return previous
}

// loadError returns QEMU's last messages. The cause precedes the line that says that the load has failed.
func (g *guest) loadError() string {
	raw, err := os.ReadFile(g.file(logFile))
	if err != nil {
		return err.Error()
	}
	var messages []string
	for line := range strings.Lines(string(raw[max(0, len(raw)-1024):])) {
		if _, message, ok := strings.Cut(line, ": "); ok && !strings.HasPrefix(message, "warning") {
			messages = append(messages, strings.TrimSpace(message))
		}
	}
	return strings.Join(messages, "; ")
}

// expected reports whether a guest that still belongs to its source may yet be handed to this node.
func (g *guest) expected(ctx context.Context, r record) (bool, error) {
	if r.mine || !r.Runs() || r.Boot+1 != g.st.Boot {
		return false, nil
	}
	source, err := g.lookAs(r.Node)
	if err != nil {
		return false, err
	}
	if !source.mine { // changed since r was read, perhaps by the handover: the next step decides
		return true, nil
	}
	if slices.ContainsFunc(source.disks, func(x fsm.Volume) bool { return x.Owner == g.a.cfg.Node && !x.Multi }) {
		return true, nil // the handover may commit at any moment
	}
	if g.arrival == nil || g.arrival.opened {
		return false, nil
	}
	if g.arrival.coming {
		if status, err := g.status(ctx); err == nil && status == incoming {
			g.arrival.until = g.a.cfg.Clock().Add(offerTime)
		}
	}
	return g.a.cfg.Clock().Before(g.arrival.until), nil
}

// arriving looks after a guest that is on its way here.
func (g *guest) arriving(ctx context.Context, r record) (time.Duration, error) {
	now := g.a.cfg.Clock()
	here := r.mine && r.Boot == g.st.Boot
	if g.proc == nil || g.proc.Gone() {
		if !here {
			return soon, g.turnAway(ctx)
		}
		g.log.Warn("the guest was lost during migration", "words", g.lastWords())
		g.st.Arriving, g.arrival = false, nil
		return soon, g.save() // and it is started again, as after a crash
	}
	if !here {
		if expected, err := g.expected(ctx, r); expected || err != nil {
			return retry, err
		}
		return soon, g.turnAway(ctx)
	}
	if err := g.connect(ctx); err != nil {
		return 0, err
	}
	status, err := g.status(ctx)
	if err != nil {
		return 0, err
	}
	if status == incoming {
		if g.arrival == nil { // this daemon cannot tell how long it has been so
			g.arrival = &arrival{}
		}
		if !g.arrival.here {
			g.arrival.here, g.arrival.until = true, now.Add(goOnTime)
		}
		if now.After(g.arrival.until) {
			return soon, g.kill(ctx)
		}
		return 20 * time.Millisecond, nil
	}
	if status == paused {
		if err := g.execute(ctx, "cont", nil, nil); err != nil {
			return 0, err
		}
	}
	g.log.Info("incoming migration completed", "status", status)
	g.st.Arriving, g.arrival = false, nil
	g.set("")
	return soon, g.save()
}

// turnAway removes what waits for a guest that does not come.
func (g *guest) turnAway(ctx context.Context) error {
	if g.arrival != nil && g.arrival.coming {
		g.swapLoadError(g.loadError())
	}
	g.arrival = nil
	if g.st == nil {
		return nil
	}
	if g.proc != nil && !g.proc.Gone() {
		if err := g.kill(ctx); err != nil {
			return err
		}
	}
	if err := g.close(ctx); err != nil {
		return err
	}
	g.log.Info("incoming migration aborted")
	return g.drop()
}
