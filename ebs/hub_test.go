//go:build system

package ebs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"hive/fsm"
)

// sharedRig has a multi-attach volume on three nodes, with leases and a network that tests can interrupt.
type sharedRig struct {
	*rig
	id     fsm.VolumeID
	leases map[fsm.NodeID]*lease
	cuts   map[fsm.NodeID]*lease // a node is cut off while its entry has ended
}

// wire is a connection that stands still while one of its nodes is cut off. What was sent meanwhile arrives afterwards, as with TCP.
type wire struct {
	net.Conn
	ends   [2]*lease
	closed chan struct{}
	once   sync.Once
}

func (w *wire) pass() {
	for _, end := range w.ends {
		if again := end.held(); again != nil {
			select {
			case <-again:
			case <-w.closed:
			}
		}
	}
}

func (w *wire) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	w.pass()
	select {
	case <-w.closed:
		return 0, net.ErrClosed
	default:
		return n, err
	}
}

func (w *wire) Write(p []byte) (int, error) {
	w.pass()
	return w.Conn.Write(p)
}

func (w *wire) Close() error {
	err := w.Conn.Close()
	w.once.Do(func() { close(w.closed) })
	return err
}

func newSharedRig(t *testing.T) *sharedRig {
	r := &sharedRig{id: "vol-00000000000000a01", leases: map[fsm.NodeID]*lease{}, cuts: map[fsm.NodeID]*lease{}}
	for _, node := range []fsm.NodeID{"n-a", "n-b", "n-c"} {
		r.leases[node], r.cuts[node] = &lease{}, &lease{}
	}
	r.rig = newRig(t, 3, func(c *Config) {
		self, dial := c.Node, c.Dial
		c.Held = r.leases[self].heldFor
		c.Dial = func(ctx context.Context, node fsm.NodeID, proto string) (net.Conn, error) {
			if r.cuts[self].held() != nil || r.cuts[node].held() != nil {
				return nil, errors.New("no route to host")
			}
			conn, err := dial(ctx, node, proto)
			if err != nil {
				return nil, err
			}
			return &wire{Conn: conn, ends: [2]*lease{r.cuts[self], r.cuts[node]}, closed: make(chan struct{})}, nil
		}
	})
	r.propose(&fsm.CreateVolume{Volume: fsm.Volume{
		ID: r.id, Account: account, Zone: "z", Size: 1, Type: "io2", Lineage: string(r.id), Replicas: r.ids, Multi: true,
	}})
	return r
}

func (r *sharedRig) decide(fn func(*fsm.View) fsm.Command) {
	r.t.Helper()
	for {
		var cmd fsm.Command
		if err := r.control.View(func(v *fsm.View) error { cmd = fn(v); return nil }); err != nil {
			r.t.Fatal(err)
		}
		if err := r.control.Propose(r.t.Context(), cmd); err == nil {
			return
		} else if !errors.Is(err, fsm.ErrConflict) {
			r.t.Fatal(err)
		}
	}
}

// lose cuts a node off until its lease has ended.
func (r *sharedRig) lose(node fsm.NodeID) {
	r.cuts[node].end()
	r.leases[node].end()
	r.setDead(node, true)
	r.node(node).faults.set(nil, func(fsm.Command) error { return errInjected })
}

func (r *sharedRig) setAbsent(node fsm.NodeID, absent bool) {
	r.decide(func(v *fsm.View) fsm.Command {
		d := fsm.NewDraft(v)
		fsm.HostLeases.Save(d, node, fsm.HostLease{Node: node, Absent: absent})
		return d.Command()
	})
}

func (r *sharedRig) ownedBy(node fsm.NodeID) {
	r.t.Helper()
	r.until("the volume on "+string(node), func(v *fsm.View) bool {
		x, _ := fsm.Volumes.Get(v, r.id)
		return x.Owner == node
	})
}

func roomOn(node fsm.NodeID) []fsm.NodeCapacity {
	return []fsm.NodeCapacity{{Node: node, VCPUs: 1000, Memory: 1 << 30}}
}

// guest is an instance with the volume. Its disk is QEMU's NBD client with the options of a guest, which connects again by itself. It
// never flushes.
type guest struct {
	r          *sharedRig
	instance   fsm.InstanceID
	node       fsm.NodeID
	generation uint64
	export     Export
	commands   io.WriteCloser
	answers    chan string
	end        func()
}

// launch runs an instance with the volume on a node.
func (r *sharedRig) launch(node fsm.NodeID) *guest {
	r.t.Helper()
	r.count++
	i := fsm.Instance{ID: fsm.InstanceID(fmt.Sprintf("i-%d", r.count)), Account: account, Image: "ami-1", Node: node, Zone: "z", VCPUs: 1, Memory: 8192}
	r.propose(&fsm.LaunchInstances{Instances: []fsm.Instance{i}, Capacity: roomOn(node)})
	r.propose(&fsm.ObserveInstance{ID: i.ID, Boot: 1, State: fsm.InstanceRunning})
	r.propose(&fsm.AttachVolume{ID: r.id, Account: account, Instance: i.ID, Device: "/dev/sdf", Now: int64(r.count)})
	g := r.boot(i.ID, node)
	r.propose(&fsm.SetVolumeAttached{ID: r.id, Generation: g.generation})
	return g
}

// boot starts a process for an instance.
func (r *sharedRig) boot(instance fsm.InstanceID, node fsm.NodeID) *guest {
	r.t.Helper()
	x, _ := r.record(r.id).For(instance)
	g := &guest{r: r, instance: instance, node: node, generation: x.GuestGeneration(), answers: make(chan string, 16)}
	g.attach()
	cmd := exec.Command("qemu-io", "-t", "writeback", "--image-opts",
		"driver=nbd,reconnect-delay=3600,server.type=unix,server.path="+g.export.Socket+",export="+g.export.Name)
	var err error
	if g.commands, err = cmd.StdinPipe(); err != nil {
		r.t.Fatal(err)
	}
	printed, err := cmd.StdoutPipe()
	if err != nil {
		r.t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	go func() {
		defer close(g.answers)
		for lines := bufio.NewReader(printed); ; {
			text, err := lines.ReadString('>') // of the prompt
			if err != nil {
				return
			}
			g.answers <- text
		}
	}()
	g.end = sync.OnceFunc(func() {
		if err := cmd.Process.Kill(); err != nil {
			r.t.Error(err)
		}
		if killed := (*exec.ExitError)(nil); !errors.As(cmd.Wait(), &killed) {
			r.t.Errorf("the client of %s has ended by itself", instance)
		}
	})
	r.t.Cleanup(g.end)
	g.answer("")
	return g
}

// attach asks for the volume until its owner answers, as the agent does.
func (g *guest) attach() {
	g.r.t.Helper()
	eventually(g.r.t, "the volume on "+string(g.node), func() bool {
		var err error
		if g.export, err = g.r.node(g.node).Attach(g.r.t.Context(), g.r.id, g.generation); err != nil && !errors.Is(err, ErrUnavailable) {
			g.r.t.Fatal(err)
		}
		return err == nil
	})
}

// close ends the process and gives the volume back.
func (g *guest) close() {
	g.r.t.Helper()
	g.end()
	if err := g.r.node(g.node).Detach(g.r.t.Context(), g.r.id, g.generation); err != nil {
		g.r.t.Fatal(err)
	}
}

// send begins a read or a write of 64 KiB that are all the same byte.
func (g *guest) send(verb string, block int, fill byte) {
	g.r.t.Helper()
	if _, err := fmt.Fprintf(g.commands, "%s -P %d %d 64k\n", verb, fill, block<<16); err != nil {
		g.r.t.Fatal(err)
	}
}

func (g *guest) answer(want string) {
	g.r.t.Helper()
	select {
	case text, ok := <-g.answers:
		if !ok || !strings.Contains(text, want) || strings.Contains(text, "fail") {
			g.r.t.Fatalf("%s on %s: %q, want %q", g.instance, g.node, text, want)
		}
	case <-time.After(60 * time.Second):
		g.r.t.Fatalf("%s on %s waited in vain for %q", g.instance, g.node, want)
	}
}

// waits fails the test if the guest's request is answered. An answer would take a few milliseconds.
func (g *guest) waits() {
	g.r.t.Helper()
	select {
	case text := <-g.answers:
		g.r.t.Fatalf("%s on %s: %q, where it has to wait", g.instance, g.node, text)
	case <-time.After(300 * time.Millisecond):
	}
}

const wasWritten, wasRead = "wrote 65536/65536", "read 65536/65536"

func (g *guest) write(block int, fill byte) {
	g.r.t.Helper()
	g.send("write", block, fill)
	g.answer(wasWritten)
}

func (g *guest) sees(block int, fill byte) {
	g.r.t.Helper()
	g.send("read", block, fill)
	g.answer(wasRead)
}

func TestEveryGuestSeesEveryAnsweredWriteAtOnce(t *testing.T) {
	r := newSharedRig(t)
	guests := []*guest{r.launch("n-a"), r.launch("n-a"), r.launch("n-b"), r.launch("n-c")}
	for round := range 12 {
		guests[round%len(guests)].write(0, byte(round+1))
		for _, g := range guests {
			g.sees(0, byte(round+1))
		}
	}
	if x := r.record(r.id); x.Owner != "n-a" || guests[0].export.Socket == guests[1].export.Socket {
		t.Errorf("%+v, at %s and %s", x, guests[0].export.Socket, guests[1].export.Socket)
	}
}

func TestASharedVolumeFollowsItsGuests(t *testing.T) {
	r := newSharedRig(t)
	a, b, c := r.launch("n-a"), r.launch("n-b"), r.launch("n-c")
	a.write(0, 1)
	b.write(1, 2)

	r.decide(func(v *fsm.View) fsm.Command {
		x, _ := fsm.Volumes.Get(v, r.id)
		return &fsm.DetachVolume{ID: r.id, Account: account, Instance: a.instance, Rev: x.Rev}
	})
	a.close()
	r.propose(&fsm.SetVolumeDetached{ID: r.id, Generation: a.generation})
	c.write(2, 3) // while the owner changes
	r.ownedBy("n-b")
	if _, err := r.node("n-a").Attach(t.Context(), r.id, a.generation); !errors.Is(err, ErrNotOwner) {
		t.Errorf("after its detachment: %v", err)
	}

	b.close()
	r.stopInstance(b.instance)
	r.ownedBy("n-c")
	c.sees(1, 2)

	moved := r.boot(c.instance, "n-a")
	moved.sees(2, 3)
	moved.send("write", 3, 4)
	moved.waits() // the instance is not there yet
	r.propose(&fsm.MoveInstance{ID: c.instance, Boot: 1, Node: "n-a", Capacity: roomOn("n-a")})
	moved.answer(wasWritten)
	c.close()
	r.ownedBy("n-a")
	for block := range 4 {
		moved.sees(block, byte(block+1))
	}

	moved.close()
	r.stopInstance(c.instance)
	r.released(r.id)
	r.propose(&fsm.StartInstance{ID: b.instance, Account: account, Node: "n-b", Capacity: roomOn("n-b")})
	r.boot(b.instance, "n-b").sees(3, 4)
}

func TestGuestsKeepUnflushedWritesWhenTheOwnerIsLost(t *testing.T) {
	r := newSharedRig(t)
	a, b, c := r.launch("n-a"), r.launch("n-b"), r.launch("n-c")
	for block := range 20 {
		[]*guest{a, b}[block%2].write(block, byte(block+1))
	}
	other := r.launch("n-a")
	r.cuts["n-a"].end()
	a.send("write", 30, 9)
	a.waits() // only the owner has it
	other.send("read", 30, 9)
	other.waits() // so nobody may see it yet
	r.cuts["n-a"].renew()
	a.answer(wasWritten)
	other.answer(wasRead)

	r.lose("n-a")
	b.send("write", 20, 21)
	b.waits()
	r.decide(func(v *fsm.View) fsm.Command {
		x, _ := fsm.Volumes.Get(v, r.id)
		return fsm.HandVolume(v, x, "n-c")
	})
	b.answer(wasWritten)
	for block := range 21 {
		c.sees(block, byte(block+1))
	}
	c.write(0, 77)
	a.send("read", 0, 77)
	a.waits() // its node has the older content
	r.cuts["n-a"].renew()
	a.answer(wasRead)
}

func TestTheWritesOfALostGuestNeverArrive(t *testing.T) {
	for name, giveUp := range map[string]func(*sharedRig, *guest){
		"it is detached": func(r *sharedRig, g *guest) {
			r.propose(&fsm.DetachVolume{ID: r.id, Account: account, Instance: g.instance, Force: true, Rev: r.record(r.id).Rev})
			r.propose(&fsm.SetVolumeDetached{ID: r.id, Generation: g.generation})
		},
		"it starts elsewhere": func(r *sharedRig, g *guest) {
			r.decide(func(v *fsm.View) fsm.Command {
				lease, _ := fsm.HostLeases.Get(v, g.node)
				return &fsm.RescueInstance{ID: g.instance, Boot: 1, From: g.node, Absence: lease.Rev, Node: "n-c", Capacity: roomOn("n-c")}
			})
			r.boot(g.instance, "n-c").sees(0, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSharedRig(t)
			a, b := r.launch("n-a"), r.launch("n-b")
			// This connection stands for a node that knows nothing of what the cluster decides. Its write is on its way all the time.
			conn, _, err := r.node("n-b").greet(t.Context(), "n-a", hello{seat{attachment{r.id, b.generation}, "n-b"}, wantNBD})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			late := &client{t: t, conn: conn}
			if err := late.handshake(""); err != nil {
				t.Fatal(err)
			}
			late.write(0, []byte(strings.Repeat("\x01", 64<<10)))
			r.cuts["n-b"].end()
			ended := make(chan error, 1)
			go func() {
				_, err := late.do(0, nbdWrite, 0, 4096, pattern(9, 4096))
				ended <- err
			}()
			r.setAbsent("n-b", true)
			giveUp(r, b)
			a.write(0, 2)
			r.setAbsent("n-b", false)
			r.cuts["n-b"].renew()
			if err := <-ended; err == nil {
				t.Error("the write was answered")
			}
			a.sees(0, 2)
			if _, _, err := r.node("n-b").greet(t.Context(), "n-a", hello{seat{attachment{r.id, b.generation}, "n-b"}, wantNBD}); err == nil {
				t.Error("the guest is let in again")
			}
		})
	}
}

func TestWritesOfAnAbsentNodeWaitUntilItIsBack(t *testing.T) {
	r := newSharedRig(t)
	a, b := r.launch("n-a"), r.launch("n-b")
	b.write(0, 1)
	r.setAbsent("n-b", true)
	b.send("write", 0, 2)
	b.waits()
	a.sees(0, 1)
	r.setAbsent("n-b", false)
	b.answer(wasWritten)
	a.sees(0, 2)
}

func TestGuestsOfASharedVolumeOutliveRestartsOfDaemons(t *testing.T) {
	r := newSharedRig(t)
	a, b := r.launch("n-a"), r.launch("n-b")
	a.write(0, 1)
	r.halt("n-a")
	b.write(1, 2) // the owner has handed the volume over
	r.start("n-a")
	a.attach()
	a.sees(1, 2)

	r.node("n-b").faults.set(nil, func(fsm.Command) error { return errInjected }) // as if it were killed
	r.halt("n-b")
	a.send("write", 2, 3)
	a.waits()
	r.node("n-b").faults.set(nil, nil)
	r.start("n-b")
	a.answer(wasWritten)
	b.attach()
	for block := range 3 {
		b.sees(block, byte(block+1))
	}
}

func TestASharedVolumeGrowsAndGetsASnapshot(t *testing.T) {
	r := newSharedRig(t)
	a, b := r.launch("n-a"), r.launch("n-b")
	a.write(0, 1)
	b.write(1, 2)
	snap := r.snapshot(r.id)
	if err := r.node("n-b").Freeze(t.Context(), snap); err != nil {
		t.Fatal(err)
	}
	b.write(1, 3)
	r.propose(&fsm.ModifyVolume{ID: r.id, Account: account, Size: 2, Type: "io2", Now: 1})
	for _, g := range []*guest{b, a} {
		g.attach()
		g.sees(1, 3) // which has it connect again
		if _, err := fmt.Fprintln(g.commands, "truncate 2G"); err != nil {
			t.Fatal(err)
		}
		g.answer("")
	}
	b.write(2<<14-1, 4)
	a.sees(2<<14-1, 4)
	r.completed(snap)
	got := make([]byte, 128<<10)
	if err := r.node("n-c").ReadSnapshot(t.Context(), snap, got, 0); err != nil {
		t.Fatal(err)
	}
	wantBytes(t, "snapshot", got, []byte(strings.Repeat("\x01", 64<<10)+strings.Repeat("\x02", 64<<10)))
}
