//go:build system

package vm

import (
	"testing"
	"time"

	"hive/fsm"
)

func TestTypesOfVolumesHaveAWSPerformance(t *testing.T) {
	for _, x := range []struct {
		volume fsm.Volume
		want   limits
	}{
		{fsm.Volume{Type: "gp3", Size: 8, IOPS: 3000, Throughput: 125}, limits{IOPS: 3000, IOSize: 256 << 10, Rate: 125 * mib}},
		{fsm.Volume{Type: "gp2", Size: 8, IOPS: 100}, limits{IOPS: 100, BurstIOPS: 3000, BurstSeconds: 1800, IOSize: 256 << 10, Rate: 128 * mib}},
		{fsm.Volume{Type: "gp2", Size: 2000, IOPS: 6000}, limits{IOPS: 6000, IOSize: 256 << 10, Rate: 250 * mib}},
		{fsm.Volume{Type: "io1", Size: 100, IOPS: 1000}, limits{IOPS: 1000, IOSize: 256 << 10, Rate: 250 * mib}},
		{fsm.Volume{Type: "io1", Size: 2000, IOPS: 64000}, limits{IOPS: 64000, IOSize: 256 << 10, Rate: 1000 * mib}},
		{fsm.Volume{Type: "io2", Size: 2000, IOPS: 100_000}, limits{IOPS: 100_000, IOSize: 256 << 10, Rate: 4000 * mib}},
		{fsm.Volume{Type: "st1", Size: 1024}, limits{Rate: 40 * mib, BurstRate: 250 * mib, BurstRateSeconds: 4194}},
		{fsm.Volume{Type: "st1", Size: 16384}, limits{Rate: 500 * mib}},
		{fsm.Volume{Type: "sc1", Size: 512}, limits{Rate: 6 * mib, BurstRate: 40 * mib, BurstRateSeconds: 13107}},
		{fsm.Volume{Type: "standard", Size: 8}, limits{IOPS: 200, IOSize: 256 << 10, Rate: 90 * mib}},
	} {
		if got := limitsOf(x.volume); got != x.want {
			t.Errorf("%s of %d GiB: %+v, want %+v", x.volume.Type, x.volume.Size, got, x.want)
		}
	}
}

func TestAGuestsVolumeIsAsFastAsItsRecordSays(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	w.booted()
	guestOf := func() *guest {
		w.agent.mu.Lock()
		defer w.agent.mu.Unlock()
		if g := w.agent.guests[instance]; g != nil {
			return g
		}
		return &guest{} // not adopted yet
	}
	const device = "/machine/peripheral/" + string(root) + "-1/virtio-backend"
	modify := func(x fsm.ModifyVolume) {
		t.Helper()
		x.ID, x.Account, x.Size, x.Now = root, account, 1, 1
		w.propose(&x)
		want := limitsOf(fsm.Volume{Type: x.Type, Size: 1, IOPS: x.IOPS, Throughput: x.Throughput})
		w.untilTrue("QEMU has the new limits", func() bool {
			_, has, err := guestOf().limitsIn(t.Context(), string(root)+"-1")
			return err == nil && has == want
		})
	}
	// The guest's own device does 4 MiB, which QEMU lets pass at once. The next request waits until the volume can afford it.
	do := func(orders ...string) time.Duration {
		t.Helper()
		began := time.Now()
		for _, order := range orders {
			var said string
			if err := guestOf().execute(t.Context(), "human-monitor-command", map[string]any{"command-line": "qemu-io -d " + device + ` "` + order + ` 4M 4M"`}, &said); err != nil {
				t.Fatalf("%s: %v", order, err)
			}
			if said != "" { // it prints to QEMU's own output, and here only why it did nothing
				t.Fatalf("%s: %s", order, said)
			}
		}
		return time.Since(began)
	}
	modify(fsm.ModifyVolume{Type: "gp3", Throughput: 4})
	if took := do("write", "write"); took < 900*time.Millisecond {
		t.Errorf("8 MiB were written in %v, at 4 MiB/s", took)
	}
	if took := do("read"); took < 900*time.Millisecond {
		t.Errorf("4 MiB were read at once, %v after as many were written at 4 MiB/s", took)
	}
	modify(fsm.ModifyVolume{Type: "gp3", Throughput: 1000})
	if took := do("write", "read", "write", "read", "write", "read", "write", "read", "write", "read"); took > 5*time.Second {
		t.Errorf("40 MiB took %v, at 1000 MiB/s", took)
	}
	modify(fsm.ModifyVolume{Type: "gp2", IOPS: 100})

	w.shutdown()
	w.start()
	modify(fsm.ModifyVolume{Type: "gp2", IOPS: 200}) // while the next daemon adopts the guest

	w.shutdown()
	w.cfg.Unthrottled = func() bool { return true }
	w.start()
	w.untilTrue("QEMU has no limits", func() bool {
		_, has, err := guestOf().limitsIn(t.Context(), string(root)+"-1")
		return err == nil && has == limits{}
	})
}
