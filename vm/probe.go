package vm

import (
	"context"
	"time"

	"hive/vm/qemu"
)

// The pause between probes doubles within these bounds.
const (
	reprobeMin = 30 * time.Second
	reprobeMax = 15 * time.Minute
)

// probe finds out how guests run, and repeats that until they can use KVM: a booting host can be too busy for the
// probe's guest, or load the kernel module later.
func (a *Agent) probe(ctx context.Context, detect func(context.Context, host) host) {
	for wait := reprobeMin; ctx.Err() == nil; wait = min(2*wait, reprobeMax) {
		a.mu.Lock()
		before := a.host
		a.mu.Unlock()
		h := detect(ctx, before)
		if ctx.Err() != nil {
			return
		}
		a.mu.Lock()
		a.host = h
		a.mu.Unlock()
		if h != before {
			a.cfg.Log.Info("instances use "+h.accel, "why", h.why, "sandbox", h.sandbox, "jail", h.jail)
		}
		if before.accel == "" {
			close(a.probed)
			if err := a.cgroups.Check(); err != nil {
				a.cfg.Log.Warn("a busy instance can slow down the others", "cause", err)
			}
		}
		if h.accel == qemu.KVM || a.cfg.Accel != "" {
			return
		}
		pause(ctx, wait)
	}
}

// detect chooses the accelerator, and probes the confinement if that or the emulator differs from before.
func (a *Agent) detect(ctx context.Context, before host) host {
	binary, err := qemu.FindEmulator(qemu.HostArch())
	if err != nil {
		if before.accel != "" { // for example during a package upgrade, after which guests must still be confined
			return before
		}
		return host{accel: qemu.TCG, why: err.Error()}
	}
	h := host{binary: binary, accel: a.cfg.Accel, why: "as configured"}
	if h.accel == "" {
		h.accel, h.why = qemu.Probe(ctx, binary)
	}
	if h.accel == before.accel && h.binary == before.binary {
		return before
	}
	if err := a.confinement(ctx, binary, &h); err != nil && ctx.Err() == nil {
		h.why += "; QEMU is not fully sandboxed: see the log" // for hive status
		a.cfg.Log.Warn("QEMU is not fully sandboxed", "cause", err)
	}
	return h
}
