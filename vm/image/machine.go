package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hive/internal/textfile"
)

// Machine is a virtual machine of another hypervisor, or just disks. What its files do not say is zero.
type Machine struct {
	Hardware
	Disks     []*Disk // the root disk first
	Variables []byte  // OVMF's variable store; from a stream, it is complete after Blocks
	Notes     []string
	Packed    bool // it is an OVA

	stream *vmaStream
	files  []io.Closer
	temp   string
}

// Hardware is what a machine's description asks for.
type Hardware struct {
	Name            string
	VCPUs           int
	MemoryMiB       int64
	BootMode        string // uefi or legacy-bios
	SecureBoot, TPM bool
	Windows         bool
	// SATA and E1000 are set if the system may lack drivers for virtio.
	SATA, E1000 bool
}

func bootMode(uefi bool) string {
	if uefi {
		return "uefi"
	}
	return "legacy-bios"
}

// Opener opens the files that a user names on the command line. It follows references to files in the same directory,
// so it must never get a tenant's file from the daemon.
type Opener struct {
	Scratch  string // directory for what cannot be read in place
	Stdin    io.Reader
	Progress func(step string, done, total int64)
}

// opening is one call of Open.
type opening struct {
	Opener
	*Machine
}

// Open opens a VMA archive ("-" is Stdin), an OVA, an .ovf or .vmx file, a Proxmox .conf file, or a disk. Further names
// are disks. The caller closes the machine.
func (o Opener) Open(ctx context.Context, names ...string) (*Machine, error) {
	temp, err := os.MkdirTemp(o.Scratch, "hive-import-")
	if err != nil {
		return nil, err
	}
	m := &Machine{temp: temp}
	err = opening{o, m}.open(ctx, names[0], names[1:])
	if err == nil && (len(m.Disks) == 0 || len(m.Disks) > maxAllowedDisks) {
		err = fmt.Errorf("the machine has %d disks: expected 1 to %d", len(m.Disks), maxAllowedDisks)
	}
	if err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Close closes the files, and removes the temporary ones.
func (m *Machine) Close() (err error) {
	for _, f := range slices.Backward(m.files) {
		err = errors.Join(err, f.Close())
	}
	return errors.Join(err, os.RemoveAll(m.temp))
}

func (o opening) open(ctx context.Context, first string, more []string) (err error) {
	switch strings.ToLower(filepath.Ext(first)) {
	case ".conf":
		more, err = o.openProxmox(ctx, first, more)
	case ".vmx":
		err = o.openVMX(ctx, first)
	case ".ovf":
		err = o.openOVF(ctx, first)
	default:
		err = o.openByContent(ctx, first)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", first, err)
	}
	return o.addFiles(ctx, more...)
}

func (o opening) openByContent(ctx context.Context, file string) error {
	if isDevice(file) {
		return o.addFile(ctx, file)
	}
	if found, err := o.openVMA(ctx, file); found || err != nil {
		return err
	}
	name := filepath.Base(file)
	plain, err := Decompress(ctx, file, o.temp, o.step("decompressing "+name))
	if err != nil {
		return err
	}
	if o.Packed, err = IsOVA(plain); err != nil {
		return err
	} else if o.Packed {
		return o.openOVA(ctx, plain, name)
	}
	return o.addDisk(ctx, plain, name)
}

func (o opening) step(name string) func(done, total int64) {
	return func(done, total int64) { o.Progress(name, done, total) }
}

// beside returns the path of a file that another one refers to. An absolute reference, such as one to a datastore,
// counts by its last element. So a downloaded description cannot put other files of this host into an image.
func beside(referrer, reference string) (string, error) {
	name := reference[strings.LastIndexAny(reference, `/\`)+1:]
	file := filepath.Join(filepath.Dir(referrer), name)
	if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() || strings.HasPrefix(name, ".") {
		return "", fmt.Errorf("it refers to %.200q: copy that file into the same directory", reference)
	}
	return file, nil
}

// readDescription reads a text file of limited size.
func readDescription(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	raw, err := io.ReadAll(io.LimitReader(f, maxDescriptor+1))
	if len(raw) > maxDescriptor {
		return nil, fmt.Errorf("the description has more than %d MiB", maxDescriptor>>20)
	}
	return raw, err
}

// settings are the lines of a description, with keys in lower case.
type settings map[string]string

// parseSettings reads up to the first section, where Proxmox keeps snapshots.
func parseSettings(raw []byte, separator string) settings {
	if text, err := textfile.Decode(raw); err == nil { // VMware also writes Windows-1252, whose keys are still readable
		raw = text
	}
	out := settings{}
	for line := range strings.Lines(string(raw)) {
		if strings.HasPrefix(line, "[") {
			break
		}
		if key, value, ok := strings.Cut(line, separator); ok {
			out[strings.ToLower(strings.TrimSpace(key))] = strings.Trim(strings.TrimSpace(value), `"`)
		}
	}
	return out
}

func (s settings) is(key, value string) bool { return strings.EqualFold(s[key], value) }

// keys returns the matching keys, with scsi2 before scsi10.
func (s settings) keys(pattern string) []string {
	matches := regexp.MustCompile(pattern).MatchString
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(key string) bool { return !matches(key) })
	slices.SortStableFunc(keys, func(a, b string) int { return len(a) - len(b) })
	return keys
}

// count returns a positive number, or 0 for anything else.
func count(text string) int {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 30)
	if err != nil {
		return 0
	}
	return int(n)
}

// bootFirst moves the first of the boot order's devices that is a disk to the front.
func bootFirst(disks, order []string) []string {
	for _, name := range order {
		if i := slices.Index(disks, name); i >= 0 {
			return slices.Concat(disks[i:i+1], disks[:i], disks[i+1:])
		}
	}
	return disks
}
