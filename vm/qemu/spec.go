// Package qemu handles QEMU on this host: a guest's command line, firmware and process, and the probe for KVM. It
// knows no instance's state and never decides when a guest runs.
package qemu

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hive/vm/vfio"
)

const (
	KVM = "kvm"
	TCG = "tcg"
)

// Architectures, with EC2's names.
const (
	X86 = "x86_64"
	ARM = "arm64"
)

// armCPU is the processor that is emulated for arm64. AWS's Graviton2 has the same cores. With "max", guests take twice as long to boot, because of
// pointer authentication, and Linux before 5.12 does not start, because of 52-bit addresses. QEMU has it since 7.0.
const armCPU = "neoverse-n1"

// MaxDisks is the maximum number of disks of a guest, which is the number of its hot-plug ports.
const MaxDisks = 24

// File descriptors that a guest's process inherits besides the standard ones.
const (
	qmpFD = 3 // the listening QMP socket
	tapFD = 4 // the first tap; the others follow, then the connection to swtpm and the guest agent's socket
)

// SerialRing is the id of the ring buffer with the guest's serial console, for ringbuf-read. RingSize is its size in
// bytes, a power of two.
const (
	SerialRing = "serial0"
	RingSize   = 1 << 20
)

// reconnectDelay is how long a guest's I/O waits for the daemon to come back, in seconds. After that the guest sees
// errors and remounts its file systems read-only. EC2's guests wait practically for ever, so the delay is a day.
const reconnectDelay = 24 * 60 * 60

// ErrSpec means that the Spec is not valid.
var ErrSpec = errors.New("invalid guest configuration")

// Spec describes a guest completely: its command line follows from it.
type Spec struct {
	Binary   string // qemu-system-…
	Name     string // the instance's id
	Product  string // the instance's type, shown by SMBIOS
	Arch     string // X86, ARM
	Accel    string // KVM, TCG
	VCPUs    int
	CPU      CPU
	Offloads Offloads // of interfaces that name none, including hot-plugged ones
	Memory   int64    // MiB
	Firmware Firmware // empty: SeaBIOS
	Disks    []Disk   // the guest boots from the first
	NICs     []NIC    // at most MaxNICs, in the order of Command.Taps
	TPM      bool     // a TPM 2.0, which Command.TPM leads to
	GPUs     []vfio.Device
	Seed     string // file of a read-only disk after all others
	PIDFile  string
	Sandbox  bool
	Machine  string // QEMU's name of the machine type; empty: the newest
	Incoming bool   // the guest comes from another QEMU, whose devices are in the same places

	SATA, E1000 bool // instead of virtio
	CDROM       bool // the guest has CD-ROM drives
	GuestAgent  bool // it has the channel for qemu-ga, which Command.AgentSocket leads to

	Credentials map[string]string // for systemd in the guest, by name; not secret, because they are on the command line
}

// Disk is a volume that an NBD server on this host serves.
type Disk struct {
	Name   string // of the device and its block node, at most 31 characters
	Serial string // at most 20 bytes
	Socket string
	Export string
	Port   string // id of its hot-plug port; empty: the one in its place
	Drive  string // id of the CD-ROM drive whose medium it is; empty for a hard disk

	MaxWriteZeroes int // sectors per request; 0: QEMU's default
}

// UUID returns the guest's UUID. It is derived from the name and has the prefix by which guests recognise EC2.
func (s Spec) UUID() string {
	h := sha256.Sum256([]byte(s.Name))
	x := fmt.Sprintf("ec2%x", h[:16])
	return x[:8] + "-" + x[8:12] + "-" + x[12:16] + "-" + x[16:20] + "-" + x[20:32]
}

// Args returns the command line without the binary. It is a pure function of the Spec.
func (s Spec) Args() ([]string, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	var a args
	s.machine(&a)
	s.smbios(&a)
	s.ports(&a)
	s.addNICPorts(&a)
	s.addDisks(&a)
	if s.E1000 {
		s.addE1000s(&a)
	} else {
		s.addNICs(&a)
	}
	if s.GuestAgent {
		s.guestAgent(&a)
	}
	if s.Seed != "" {
		s.addSeed(&a)
	}
	s.addGPUs(&a)
	if s.TPM {
		s.tpm(&a)
	}
	a.add("-object", "rng-random,id=rng0,filename=/dev/urandom")
	a.add("-device", "virtio-rng-pci,rng=rng0,bus=pcie.0,addr=0x4")
	if s.Arch == X86 {
		a.add("-device", "pvpanic")
		s.screen(&a)
	} else {
		a.add("-device", "pvpanic-pci,bus=pcie.0,addr=0x5")
	}
	a.add("-chardev", fmt.Sprintf("ringbuf,id=%s,size=%d", SerialRing, RingSize))
	a.add("-serial", "chardev:"+SerialRing)
	a.add("-chardev", fmt.Sprintf("socket,id=qmp,fd=%d,server=on,wait=off", qmpFD))
	a.add("-mon", "chardev=qmp,mode=control")
	if s.Incoming {
		a.add("-incoming", "defer", "-S") // the guest stays paused until the instance belongs to this node
	}
	return a, nil
}

// ioThreads returns how many threads process virtio disks outside of QEMU's global lock: one for every four vCPUs.
func (s Spec) ioThreads() int { return min((s.VCPUs+3)/4, maxIOThreads) }

const maxIOThreads = 4

func ioThread(n int) string { return "io" + strconv.Itoa(n) }

func (s Spec) addDisks(a *args) {
	for i := range s.ioThreads() {
		// Busy polling would only burn CPU time, because completions arrive on a socket.
		a.add("-object", "iothread,id="+ioThread(i)+",poll-max-ns=0")
	}
	n := 0
	for _, d := range s.Disks {
		a.add("-blockdev", d.node())
		if d.Drive != "" {
			continue
		}
		device := d.device(cmp.Or(d.Port, port(n)), s.ioThreads())
		if s.SATA {
			device = d.sataDevice(a, n)
		}
		if n == 0 {
			device["bootindex"] = 1
		}
		a.add("-device", object(device))
		n++
	}
	if s.CDROM {
		s.addCDROMs(a)
	}
}

// addSeed adds the seed disk in the last slot, so that the volumes keep their names in the guest.
func (s Spec) addSeed(a *args) {
	a.add("-blockdev", fileNode("seed", s.Seed, true))
	if s.SATA {
		a.add("-device", fmt.Sprintf("ide-cd,drive=seed,bus=ide.%d", cdromDrives))
		return
	}
	const slot = MaxDisks + nicPorts + maxGPUs
	a.add("-device", fmt.Sprintf("pcie-root-port,id=seedport,chassis=%d,port=%d,bus=pcie.0,addr=0x1e,io-reserve=0",
		slot+1, slot))
	a.add("-device", "virtio-blk-pci,drive=seed,serial=cidata,bus=seedport,num-queues=1,disable-legacy=on")
}

// AgentChannel is the id of the guest agent's character device.
const AgentChannel = "qga"

// guestAgent adds the serial port by whose name guests know to start qemu-ga.
func (s Spec) guestAgent(a *args) {
	fd := fdAfter(s.NICs)
	if s.TPM {
		fd++
	}
	a.add("-chardev", fmt.Sprintf("socket,id=%s,fd=%d,server=on,wait=off", AgentChannel, fd))
	a.add("-device", "virtio-serial-pci,id=channels,max_ports=2,bus=pcie.0,addr=0x7")
	a.add("-device", "virtserialport,bus=channels.0,nr=1,name=org.qemu.guest_agent.0,chardev="+AgentChannel)
}

// tpm adds the TPM. On x86_64 it has the interface CRB, as NitroTPM does. For arm64, QEMU has only TIS.
func (s Spec) tpm(a *args) {
	a.add("-chardev", fmt.Sprintf("socket,id=swtpm,fd=%d", fdAfter(s.NICs)))
	a.add("-tpmdev", "emulator,id=tpm,chardev=swtpm")
	if s.Arch == X86 {
		a.add("-device", "tpm-crb,tpmdev=tpm")
	} else {
		a.add("-device", "tpm-tis-device,tpmdev=tpm")
	}
}

// screen adds a screen with a pointer. Nothing listens: the agent hands connections to QEMU.
func (s Spec) screen(a *args) {
	a.add("-vnc", "none")
	a.add("-device", "VGA,bus=pcie.0,addr=0x2")
	a.add("-device", "qemu-xhci,id=usb,bus=pcie.0,addr=0x6")
	a.add("-device", "usb-tablet,bus=usb.0")
}

func (s Spec) check() error {
	switch {
	case s.Arch != X86 && s.Arch != ARM:
		return fmt.Errorf("%w: architecture %q", ErrSpec, s.Arch)
	case s.Arch == ARM && s.Firmware.Code == "":
		return fmt.Errorf("%w: arm64 requires UEFI boot", ErrSpec)
	case s.Arch == ARM && (s.SATA || s.E1000 || s.CDROM):
		return fmt.Errorf("%w: SATA, e1000 and CD-ROM drives require x86_64", ErrSpec)
	case s.VCPUs < 1 || s.Memory < 1:
		return fmt.Errorf("%w: %d vCPUs, %d MiB", ErrSpec, s.VCPUs, s.Memory)
	case len(s.Disks) > MaxDisks:
		return fmt.Errorf("%w: %d volumes, at most %d can be attached", ErrSpec, len(s.Disks), MaxDisks)
	case len(s.GPUs) > maxGPUs:
		return fmt.Errorf("%w: %d GPUs, at most %d can be attached", ErrSpec, len(s.GPUs), maxGPUs)
	case len(s.NICs) > MaxNICs:
		return fmt.Errorf("%w: %d network interfaces, at most %d can be attached", ErrSpec, len(s.NICs), MaxNICs)
	}
	return nil
}

func (s Spec) machine(a *args) {
	a.add("-name", "guest="+comma(s.Name))
	a.add("-no-user-config", "-nodefaults")
	a.add("-display", "none")
	smm := "off"
	if s.Firmware.Secure && s.Arch == X86 {
		// Only code in System Management Mode may write the variables. Otherwise the guest's kernel could replace the keys.
		smm = "on"
		a.add("-global", "driver=cfi.pflash01,property=secure,value=on")
	}
	machine := cmp.Or(s.Machine, "q35") + ",smm=" + smm + ",graphics=off,dump-guest-core=off"
	if s.Arch == ARM {
		machine = cmp.Or(s.Machine, "virt") + ",gic-version=" + comma(cmp.Or(s.CPU.GIC, "max")) + ",dump-guest-core=off"
	}
	if s.Firmware.Code != "" {
		a.add("-blockdev", fileNode("firmware", s.Firmware.Code, true))
		a.add("-blockdev", fileNode("variables", s.Firmware.Vars, false))
		machine += ",pflash0=firmware,pflash1=variables"
	}
	a.add("-machine", machine)
	if s.Accel == KVM {
		a.add("-accel", "kvm")
	} else {
		// By default, TCG's translation cache grows to a gigabyte in each guest.
		a.add("-accel", "tcg,thread=multi,tb-size=256")
	}
	a.add("-cpu", s.cpu())
	a.add("-smp", s.topology())
	a.add("-m", "size="+strconv.FormatInt(s.Memory, 10)+"M")
	if s.Arch == X86 {
		a.add("-rtc", "base=utc,driftfix=slew")
		a.add("-global", "ICH9-LPC.disable_s3=1", "-global", "ICH9-LPC.disable_s4=1")
	}
	a.add("-boot", "strict=on")
	// A guest that powers off stays paused until the agent has seen it, even if no daemon runs at that time. A guest
	// that panics keeps running, as on EC2, and follows its kernel's panic= parameter.
	a.add("-action", "reboot=reset,shutdown=pause,panic=none")
	a.add("-pidfile", s.PIDFile)
	a.add("-msg", "timestamp=on")
	if s.Sandbox {
		a.add("-sandbox", sandbox)
	}
}

// sandbox names the groups of system calls that QEMU may not make.
const sandbox = "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny"

func fileNode(name, file string, readOnly bool) string {
	return object(map[string]any{
		"node-name": name, "driver": "raw", "read-only": readOnly,
		"file": map[string]any{"driver": "file", "filename": file},
	})
}

// smbios sets the fields by which cloud-init and similar tools recognise EC2.
func (s Spec) smbios(a *args) {
	uuid := s.UUID()
	a.add("-smbios", fmt.Sprintf("type=1,manufacturer=Amazon EC2,product=%s,serial=%s,uuid=%s", comma(s.Product), uuid, uuid))
	a.add("-smbios", "type=2,manufacturer=Amazon EC2,asset="+comma(s.Name))
	a.add("-smbios", "type=3,manufacturer=Amazon EC2,asset=Amazon EC2")
	for _, name := range slices.Sorted(maps.Keys(s.Credentials)) {
		a.add("-smbios", "type=11,value=io.systemd.credential:"+comma(name+"="+s.Credentials[name]))
	}
}

// ports adds the PCI Express slots for volumes, eight to a device of bus 0. They have no I/O space: 16 slots with it
// would use up all that a PC has, and virtio does not need it.
func (s Spec) ports(a *args) {
	for i := range MaxDisks {
		a.add("-device", fmt.Sprintf("pcie-root-port,id=%s,chassis=%d,port=%d,bus=pcie.0,addr=0x%x.%d,multifunction=on,io-reserve=0",
			port(i), i+1, i, 0x10+i/8, i%8))
	}
}

// port returns the id of the nth hot-plug port.
func port(n int) string { return "port" + strconv.Itoa(n) }

// Node returns the arguments of blockdev-add for the disk.
func (d Disk) Node() map[string]any {
	node := map[string]any{
		"node-name": d.Name, "driver": "nbd", "discard": "unmap", "reconnect-delay": reconnectDelay,
		"server": map[string]any{"type": "unix", "path": d.Socket}, "export": d.Export,
	}
	if d.Drive != "" {
		node["read-only"] = true
	}
	return node
}

func (d Disk) node() string { return object(d.Node()) }

// Device returns the arguments of device_add for the disk on the nth port of a QEMU with so many I/O threads.
func (d Disk) Device(n, threads int) map[string]any { return d.device(port(n), threads) }

// device leaves the number of queues to the machine type, which has one for each vCPU.
func (d Disk) device(bus string, threads int) map[string]any {
	device := map[string]any{
		"driver": "virtio-blk-pci", "id": d.Name, "bus": bus, "drive": d.Name, "serial": d.Serial,
		"rerror": "report", "werror": "report", "disable-legacy": "on",
	}
	if n, ok := PortNumber(bus); ok && threads > 0 {
		device["iothread"] = ioThread(n % threads)
	}
	if d.MaxWriteZeroes > 0 {
		device["max-write-zeroes-sectors"] = d.MaxWriteZeroes
	}
	return device
}

// args is a command line under construction.
type args []string

func (a *args) add(words ...string) { *a = append(*a, words...) }

// comma doubles commas, as QEMU's option lists require.
func comma(s string) string { return strings.ReplaceAll(s, ",", ",,") }

// object returns v as JSON with sorted keys.
func object(v map[string]any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		panic("maps of strings and numbers are always JSON: " + err.Error())
	}
	return string(raw)
}

// PortNumber returns the number of the hot-plug port with the id, and whether the id is a port's.
func PortNumber(id string) (int, bool) {
	digits, ok := strings.CutPrefix(id, "port")
	n, err := strconv.Atoi(digits)
	return n, ok && err == nil
}
