package vm

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"hive/vm/qemu"
)

// The pause between probes doubles within these bounds.
const (
	reprobeMin = 30 * time.Second
	reprobeMax = 15 * time.Minute
)

// reprobeAwaited is the pause between probes while guests wait for KVM.
const reprobeAwaited = 10 * time.Second

// kvmMarker is a file in the agent's directory. It exists if the node has had KVM.
const kvmMarker = "kvm"

// Abilities is the result of the probe, for the scheduler and the status.
type Abilities struct {
	KVM bool
	// AwaitsKVM says why a node that has had KVM lacks it, and therefore starts no guests.
	AwaitsKVM string
	Processor qemu.Processor
}

// Abilities returns the zero value until the probe has ended.
func (a *Agent) Abilities() Abilities {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := Abilities{KVM: a.host.accel == qemu.KVM, Processor: a.host.processor}
	if a.host.awaitsKVM {
		out.AwaitsKVM = a.host.why
	}
	return out
}

// lostKVM reports whether the node has had KVM and lacks it now. Emulated guests would be too slow for their work, and
// would stay so until their next start.
func (a *Agent) lostKVM(accel string) bool {
	marker := filepath.Join(a.cfg.Dir, kvmMarker)
	_, err := os.Stat(marker)
	switch had := err == nil; {
	case accel == qemu.KVM && !had:
		err = replaceFile(marker, nil)
	case a.cfg.Accel == qemu.TCG && had:
		err = os.Remove(marker)
	default:
		return had && accel != qemu.KVM
	}
	if err != nil {
		a.cfg.Log.Warn("cannot record whether this node has KVM", "err", err)
	}
	return false
}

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
		h.awaitsKVM = a.lostKVM(h.accel)
		a.mu.Lock()
		a.host = h
		a.mu.Unlock()
		if h != before && h.awaitsKVM {
			a.cfg.Log.Error("instances wait for KVM, which this node has had", "why", h.why)
		} else if h != before {
			a.cfg.Log.Info("instances use "+h.accel, "why", h.why, "sandbox", h.sandbox, "jail", h.jail)
		}
		if before.accel == "" {
			close(a.probed)
			if err := a.cgroups.Check(); err != nil {
				a.cfg.Log.Warn("a busy instance can slow down the others", "cause", err)
			}
		}
		if h != before && a.cfg.Probed != nil {
			a.cfg.Probed()
		}
		if h.accel == qemu.KVM || a.cfg.Accel != "" {
			return
		}
		if h.awaitsKVM {
			wait = reprobeAwaited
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
	if before.awaitsKVM {
		if err := qemu.ForgetProbe(); err != nil {
			a.complain("cannot discard the cached KVM probe", err)
		}
	}
	if h.accel == "" {
		h.accel, h.why = qemu.Probe(ctx, binary)
	}
	if h.accel == before.accel && h.binary == before.binary {
		return before
	}
	if h.processor, err = qemu.HostProcessor(ctx, binary, h.accel); err != nil && ctx.Err() == nil {
		a.cfg.Log.Warn("cannot read the CPU's features; guests get no optional ones", "err", err)
	}
	if err := a.confinement(ctx, binary, &h); err != nil && ctx.Err() == nil {
		h.why += "; QEMU is not fully sandboxed: see the log" // for hive status
		a.cfg.Log.Warn("QEMU is not fully sandboxed", "cause", err)
	}
	return h
}
