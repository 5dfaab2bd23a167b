package vm

import (
	"context"
	"log/slog"
	"testing"

	"hive/internal/bubble"
	"hive/vm/qemu"
)

func TestAMissedProbeIsRepeatedUntilKVMWorks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := &Agent{cfg: Config{Log: slog.New(slog.DiscardHandler)}, probed: make(chan struct{})}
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
