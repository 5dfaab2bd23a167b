package vm

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"hive/fsm"
	"hive/internal/bubble"
	"hive/vm/qemu"
)

func TestAMissedProbeIsRepeatedUntilKVMWorks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := &Agent{cfg: Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}, probed: make(chan struct{})}
		probes := 0
		a.probe(t.Context(), func(context.Context, host) host {
			if probes++; probes < 3 {
				return host{accel: qemu.TCG}
			}
			<-a.probed // launches have not waited for KVM
			return host{accel: qemu.KVM}
		})
		if accel, _ := a.Accel(); accel != qemu.KVM || probes != 3 {
			t.Errorf("%s after %d probes", accel, probes)
		}
	})
}

func TestANodeThatHadKVMStartsNoEmulatedGuests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		// start runs a daemon whose probes have some results, and returns after each whether launches wait.
		start := func(configured string, results ...string) (waits []bool) {
			a := &Agent{cfg: Config{Dir: dir, Accel: configured, Log: slog.New(slog.DiscardHandler)}, probed: make(chan struct{})}
			a.cfg.Probed = func() {
				_, err := (&guest{a: a}).spec(record{Instance: fsm.Instance{Arch: qemu.HostArch()}})
				waits = append(waits, strings.Contains(fmt.Sprint(err), "waiting for KVM: probed"))
			}
			a.probe(t.Context(), func(context.Context, host) host { return host{accel: results[len(waits)], why: "probed"} })
			return waits
		}
		got := fmt.Sprint(start("", qemu.TCG, qemu.KVM), start("", qemu.TCG, qemu.KVM), start(qemu.TCG, qemu.TCG),
			start("", qemu.TCG, qemu.KVM))
		if want := "[false false] [true false] [false] [false false]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
