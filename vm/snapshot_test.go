//go:build system

package vm

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"hive/fsm"
)

func (w *world) guest() *guest {
	w.t.Helper()
	var g *guest
	w.untilTrue("the monitor", func() bool { g, _ = w.agent.running(instance); return g != nil })
	return g
}

// deferSnapshot records what CreateImage does. The result is set when the snapshot is taken.
func (w *world) deferSnapshot(check func() error) *atomic.Bool {
	var taken atomic.Bool
	w.disks.freeze = func(id fsm.SnapshotID) error {
		if err := check(); err != nil {
			return err
		}
		taken.Store(true)
		return w.group.Propose(w.t.Context(), &fsm.CompleteSnapshot{ID: id, Generation: 1})
	}
	w.propose(&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{
		ID: "snap-1", Account: account, Volume: root, AfterShutdown: instance,
	}})
	return &taken
}

func TestAGuestStaysDownUntilItsImageIsTaken(t *testing.T) {
	w := newWorld(t)
	w.cfg.StopTimeout = patience
	w.start()
	w.launch(nil)
	w.booted()
	var asked, available atomic.Bool
	taken := w.deferSnapshot(func() error {
		if asked.Store(true); !available.Load() {
			return errors.New("no quorum")
		}
		return nil
	})
	w.propose(&fsm.RebootInstance{ID: instance, Account: account})
	w.untilTrue("the first attempt", asked.Load)
	if status, err := w.guest().status(t.Context()); status != "shutdown" {
		t.Fatalf("the snapshot is taken while the guest is %s, %v", status, err)
	}
	// The worst moment for a daemon to end is between the reset and the command to continue.
	if err := w.guest().execute(t.Context(), "system_reset", nil, nil); err != nil {
		t.Fatal(err)
	}
	w.shutdown()
	available.Store(true)
	w.start()
	w.untilTrue("the reboot", func() bool {
		status, err := w.guest().status(t.Context())
		return err == nil && status == "running"
	})
	if !taken.Load() {
		t.Error("the guest runs again without a snapshot")
	}
}

func TestATerminationWaitsForAnImage(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.launch(nil)
	w.booted()
	taken := w.deferSnapshot(func() error { return nil })
	w.propose(&fsm.TerminateInstance{ID: instance, Account: account})
	if w.untilState(fsm.InstanceTerminated); !taken.Load() {
		t.Error("the volume was deleted before its snapshot")
	}
}

func TestOnlyGuestsStartedAfterAnUpgradeGetTheAgentsPort(t *testing.T) {
	here, there := twoWorlds(t)
	moves := func(from, to *world, want bool) {
		t.Helper()
		from.until("the root volume", func(v *fsm.View) bool {
			x, _ := fsm.Volumes.Get(v, root)
			return x.Attachment.State == fsm.Attached
		})
		if _, err := from.agent.Move(t.Context(), instance, room(to.cfg.Node), func(Moving) {}); err != nil {
			t.Fatal(err)
		}
		if exists, _, err := to.guest().agentPort(t.Context()); exists != want || err != nil {
			t.Errorf("the port exists: %t, %v", exists, err)
		}
		// No agent runs in this guest, so any wait for one would end in an error.
		client := &http.Client{Transport: peers{other: to}}
		thaw, err := AskToFreeze(t.Context(), client, "https://"+string(other), instance)
		if err != nil {
			t.Fatal(err)
		}
		thaw()
	}
	here.propose(&fsm.RaiseLevel{Level: 3})
	moves(here, there, false)
	here.propose(stop(true))
	here.untilState(fsm.InstanceStopped)
	here.startAgain()
	here.booted()
	moves(here, there, true)
}

func TestAGuestWithEmulatedDevicesMigrates(t *testing.T) {
	here, there := twoWorldsOf(t, func(i *fsm.Instance) {
		i.Hardware = fsm.Hardware{SATA: true, E1000: true, CDROM: true}
	})
	here.propose(&fsm.CreateVolume{Volume: fsm.Volume{
		ID: extra, Account: account, Zone: "z1", Size: 1, Lineage: string(extra), Replicas: []fsm.NodeID{node},
	}})
	here.propose(&fsm.AttachVolume{ID: extra, Account: account, Instance: instance, Device: "/dev/sr1"})
	var medium fsm.Volume
	inserted := func(v *fsm.View) bool {
		medium, _ = fsm.Volumes.Get(v, extra)
		return medium.Attachment.State == fsm.Attached
	}
	here.until("the medium", inserted)
	if _, err := here.agent.Move(t.Context(), instance, room(other), func(Moving) {}); err != nil {
		t.Fatal(err)
	}
	if has, err := there.guest().devices(t.Context()); has.drives[string(extra)+"-1"] != "cdrom1" {
		t.Errorf("the drives are %v, %v", has.drives, err)
	}
	there.until("the medium", inserted)
	there.propose(&fsm.DetachVolume{ID: extra, Account: account, Rev: medium.Rev})
	there.until("an empty drive", func(v *fsm.View) bool { return len(fsm.VolumesOf(v, instance)) == 1 })
	there.disks.tell('o') // it still reads its disk
	there.untilState(fsm.InstanceStopped)
}
