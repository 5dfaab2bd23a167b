//go:build system

package vm

import (
	"slices"
	"testing"

	"hive/fsm"
)

const second = fsm.InterfaceID("eni-0123456789abcdef1")

// decide records what choose puts into a draft.
func (w *world) decide(choose func(*fsm.Draft)) {
	w.t.Helper()
	var cmd fsm.Command
	if err := w.group.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		choose(d)
		cmd = d.Command()
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	w.propose(cmd)
}

// attachInterface gives the instance a second interface, which its guest has yet to get.
func (w *world) attachInterface(attachment string) {
	w.t.Helper()
	w.decide(func(d *fsm.Draft) {
		fsm.Interfaces.Save(d, second, fsm.Interface{
			ID: second, Account: account, VPC: "vpc-1", Subnet: "subnet-1", Address: "172.31.0.11", MAC: "02:00:00:00:00:02",
			Instance: instance, Device: 1, Kept: true, Attachment: attachment, State: fsm.Attaching,
		})
	})
}

func (w *world) detachInterface(force bool) {
	w.t.Helper()
	w.decide(func(d *fsm.Draft) {
		n, _ := fsm.Interfaces.Read(d, second)
		n.State, n.Forced = fsm.Detaching, force
		fsm.Interfaces.Save(d, n.ID, n)
	})
}

func (w *world) untilInterface(state string) {
	w.t.Helper()
	w.until("the interface to be "+state, func(v *fsm.View) bool {
		n, _ := fsm.Interfaces.Get(v, second)
		return n.AttachmentState() == state
	})
}

func TestInterfaceIsPluggedIntoARunningGuestAndStaysOverAStop(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	w.attachInterface("eni-attach-1")
	w.untilInterface(fsm.Attached)
	if !w.taps.has(second) {
		t.Error("it has no tap")
	}
	if got := w.devices(); !slices.Equal(got, []string{"eni-attach-1", string(root) + "-1"}) {
		t.Errorf("devices: %v", got)
	}
	w.propose(stop(true))
	w.untilState(fsm.InstanceStopped)
	w.nothingLeft()
	if w.taps.has(second) {
		t.Error("the second interface is plugged while the instance is stopped")
	}
	w.startAgain()
	w.untilState(fsm.InstanceRunning)
	if got := w.devices(); !slices.Equal(got, []string{"eni-attach-1", string(root) + "-2"}) {
		t.Errorf("devices after the second start: %v", got)
	}
}

func TestInterfaceThatAGuestDoesNotLetGoOfIsCutOffByForceOnly(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	w.attachInterface("eni-attach-1")
	w.untilInterface(fsm.Attached)
	w.detachInterface(false) // this guest does not support hot plug
	w.devices()              // another agent continues
	w.untilInterface(fsm.Detaching)
	w.detachInterface(true)
	w.untilInterface("")
	if w.taps.has(second) {
		t.Error("it is plugged")
	}
	w.attachInterface("eni-attach-2") // next to the remains of the first attachment
	w.untilInterface(fsm.Attached)
	if got := w.devices(); !slices.Equal(got, []string{"eni-attach-1", "eni-attach-2", string(root) + "-1"}) {
		t.Errorf("devices: %v", got)
	}
}

func TestInterfaceThatNeverReachedTheGuestIsDetachedAtOnce(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	w.shutdown()
	w.attachInterface("eni-attach-1")
	w.detachInterface(false)
	w.start()
	w.untilInterface("")
}
