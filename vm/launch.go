package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
	"hive/vm/qemu"
	"hive/vm/seed"
	"hive/vm/swtpm"
)

// launch starts the guest. It gives up if the error is permanent or the launch has timed out.
func (g *guest) launch(ctx context.Context, r record) error {
	g.set("is being launched")
	select {
	case g.a.launches <- struct{}{}:
		defer func() { <-g.a.launches }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case <-g.a.probed:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	r, err := g.confirm(ctx, r)
	if err != nil || !r.mine {
		return err
	}
	since := g.a.now()
	if g.st != nil && g.st.Since != 0 {
		since = g.st.Since
	}
	r.disks = slices.DeleteFunc(r.disks, func(x fsm.Volume) bool { return x.Attachment.State == fsm.Detaching })
	r.more = slices.DeleteFunc(r.more, func(n fsm.Interface) bool { return n.State == fsm.Detaching })
	g.st = stateOf(r)
	g.st.Since = since
	if err := g.chooseIntegration(); err != nil {
		return err
	}
	if err := g.save(); err != nil {
		return err
	}
	err = g.start(ctx, r)
	if err == nil || ctx.Err() != nil {
		return err
	}
	if !givesUp(err, r, g.a.now()-since >= g.a.cfg.LaunchTimeout.Milliseconds()) {
		return err
	}
	g.log.Error("instance cannot be launched", "err", err)
	g.st.Failure = err.Error()
	return g.save()
}

// confirm reads the record again from a state that is as new as the cluster's, because a guest must not start from an
// older one. The result has mine unset if there is nothing to start any more.
func (g *guest) confirm(ctx context.Context, r record) (record, error) {
	if err := g.a.cfg.Control.ReadIndex(ctx); err != nil {
		return r, err
	}
	now, err := g.look()
	now.mine = now.mine && now.State == fsm.InstancePending && now.Boot == r.Boot
	return now, err
}

// errStart means that QEMU did not come up.
var errStart = errors.New("QEMU did not start")

// givesUp tells whether a failed launch is not retried. It is not retried if another try would meet the same error.
// If the owner waits for the start, it is not retried after the timeout either. After a power cut nobody waits, and
// the nodes with the volumes' data may come back much later than this one.
func givesUp(err error, r record, late bool) bool {
	switch {
	case errors.Is(err, qemu.ErrSpec), errors.Is(err, qemu.ErrNoEmulator), errors.Is(err, qemu.ErrNoFirmware), errors.Is(err, swtpm.ErrMissing):
		return true
	case errors.Is(err, errStart):
		return late || !r.recovered
	}
	return late && !r.recovered
}

// start opens the volumes, plugs the interfaces and starts QEMU.
func (g *guest) start(ctx context.Context, r record) error {
	spec, err := g.spec(r)
	if err == nil {
		spec.GPUs, err = g.claimGPUs(ctx, r)
	}
	if err != nil {
		return err
	}
	if spec.CPU, err = g.a.chooseCPU(r, spec.Accel); err != nil {
		return err
	}
	if spec.Offloads, err = qemu.PinnedOffloads(ctx, spec.Binary); err != nil {
		return fmt.Errorf("%w: %w", errStart, err)
	}
	if !r.newDevices {
		spec.Offloads.KeepQueueReset()
	}
	for _, x := range r.disks {
		socket, export, err := g.a.cfg.Volumes.Attach(ctx, x.ID, x.GuestGeneration())
		if err != nil {
			return fmt.Errorf("open volume %s: %w", x.ID, err)
		}
		spec.Disks = append(spec.Disks, g.diskOf(r, x, socket, export))
	}
	if err := g.takeSnapshots(ctx); err != nil {
		return err
	}
	taps, err := g.openTaps(ctx, r, &spec)
	defer closeAll(taps)
	if err != nil {
		return err
	}
	return g.launchQEMU(ctx, spec, taps)
}

// launchQEMU starts QEMU and waits until it answers.
func (g *guest) launchQEMU(ctx context.Context, spec qemu.Spec, taps []*os.File) (err error) {
	spec.Credentials = g.credentials()
	wrap, err := g.confine(spec)
	if err != nil {
		return err
	}
	command := qemu.Command{Wrap: g.limit(wrap, spec), Binary: spec.Binary, Socket: g.socket(), Taps: taps, Log: g.file(logFile)}
	if command.Args, err = spec.Args(); err != nil {
		return err
	}
	if spec.GuestAgent {
		command.AgentSocket = g.agentSocket()
	}
	if spec.TPM {
		if command.TPM, err = g.plugTPM(ctx, spec); err != nil {
			return err
		}
		defer command.TPM.Close() //nolint:errcheck // QEMU has its own descriptor
	}
	proc, err := qemu.Start(command)
	if err != nil {
		return fmt.Errorf("%w: %w", errStart, err)
	}
	mark := proc.Mark()
	g.proc, g.st.Process, g.st.Accel, g.st.Baseline = proc, &mark, spec.Accel, spec.CPU.Baseline
	g.st.CPU = spec.CPU
	g.st.CPU.Properties = nil
	if err := g.save(); err != nil {
		return err
	}
	return g.comeUp(ctx)
}

// comeUp waits until the new QEMU answers on its monitor.
func (g *guest) comeUp(ctx context.Context) error {
	err := g.connectIn(ctx, startTime)
	if err == nil || ctx.Err() != nil {
		return err
	}
	if err := g.kill(ctx); err != nil {
		return err
	}
	err = fmt.Errorf("%w: %s: %s", errStart, g.proc.Status(), g.lastWords())
	g.st.Process = nil
	return errors.Join(err, g.proc.Close(), g.forgetProcess())
}

func (g *guest) forgetProcess() error {
	g.proc = nil
	return g.save()
}

// diskOf describes a volume to QEMU. The device's name has the generation, so that what remains of a forcibly
// detached volume is not mistaken for the next attachment.
func (g *guest) diskOf(r record, x fsm.Volume, socket, export string) qemu.Disk {
	return qemu.Disk{
		Name: g.deviceOf(x.ID, x.GuestGeneration()), Serial: serialOf(x.ID), Socket: socket, Export: export,
		Drive: driveOf(x), MaxWriteZeroes: g.diskLimit(r, x),
	}
}

func serialOf(id fsm.VolumeID) string { return strings.Replace(string(id), "-", "", 1) }

// deviceOf returns the name of a volume's device. A guest that has moved keeps those that it had.
func (g *guest) deviceOf(id fsm.VolumeID, generation uint64) string {
	if name := g.st.Names[id]; name != "" && g.st.Volumes[id] == generation {
		return name
	}
	return string(id) + "-" + strconv.FormatUint(generation, 36)
}

// lastWords returns the last line that QEMU printed.
func (g *guest) lastWords() string { return lastLine(g.file(logFile)) }

func lastLine(file string) string {
	raw, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(raw)), "\n")
	return lines[len(lines)-1]
}

// spec returns the guest's configuration from its record, without volumes and interfaces.
func (g *guest) spec(r record) (qemu.Spec, error) {
	g.a.mu.Lock()
	h := g.a.host
	g.a.mu.Unlock()
	if h.awaitsKVM && r.Arch == qemu.HostArch() {
		return qemu.Spec{}, fmt.Errorf("the node is waiting for KVM: %s", h.why)
	}
	binary, err := qemu.FindEmulator(r.Arch)
	if err != nil {
		return qemu.Spec{}, err
	}
	s := qemu.Spec{
		Binary: binary, Name: string(g.id), Product: r.Type, Arch: r.Arch, Accel: h.accel, VCPUs: r.GuestVCPUs(), Memory: r.Memory,
		PIDFile: g.file(pidFile), Sandbox: h.sandbox, TPM: r.TPM,
		SATA: r.Hardware.SATA, E1000: r.Hardware.E1000, CDROM: r.Hardware.CDROM, GuestAgent: r.newDevices,
	}
	if r.Arch != qemu.HostArch() {
		s.Accel = qemu.TCG
	}
	if r.Hardware.Seed != "" {
		s.Seed = g.file(seedFile)
		if err := seed.Write(s.Seed, r.Instance, g.log); err != nil {
			return s, fmt.Errorf("seed disk: %w", err)
		}
	}
	if strings.HasPrefix(r.BootMode, "uefi") || r.Arch == qemu.ARM {
		s.Firmware, err = g.firmware(r)
	}
	return s, err
}

func (g *guest) since(t time.Time) time.Duration { return g.a.cfg.Clock().Sub(t) }
