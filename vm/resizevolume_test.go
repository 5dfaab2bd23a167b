//go:build system

package vm

import (
	"testing"

	"hive/fsm"
)

func TestARunningGuestSeesItsVolumeGrow(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	w.booted()
	grow := func(gib int64) {
		w.disks.mu.Lock()
		w.disks.sizes = map[fsm.VolumeID]int64{root: gib << 30}
		w.disks.mu.Unlock()
		w.propose(&fsm.ModifyVolume{ID: root, Account: account, Size: gib, Type: "gp3", Now: 1})
	}
	seen := func(gib int64) {
		t.Helper()
		w.until("the end of the modification", func(v *fsm.View) bool {
			x, _ := fsm.Volumes.Get(v, root)
			return x.Modification.Ended != 0
		})
		w.agent.mu.Lock()
		g := w.agent.guests[instance]
		w.agent.mu.Unlock()
		if n, err := g.sizeOf(t.Context(), string(root)+"-1"); err != nil || n != gib<<30 {
			t.Errorf("the guest's disk has %d bytes, %v", n, err)
		}
	}
	grow(2)
	seen(2)
	w.shutdown() // a daemon that is away when the volume grows
	grow(3)
	w.start()
	seen(3)
	w.until("no error of the disk", func(v *fsm.View) bool {
		i, _ := fsm.Instances.Get(v, instance)
		return len(i.Events) == 0
	})
}
