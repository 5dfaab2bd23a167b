package image

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

const (
	variablesDrive = "efidisk0"
	maxVariables   = 4 << 20 // bytes; storage rounds the store's 528 KiB up
)

// option returns a part of a value such as "local:vm-100-disk-0,size=8G". The main option's name may be omitted.
func option(value, name string) string {
	for part := range strings.SplitSeq(value, ",") {
		if rest, ok := strings.CutPrefix(part, name+"="); ok || !strings.Contains(part, "=") {
			return rest
		}
	}
	return ""
}

// readProxmox sets the hardware, and returns the drives with disks, the root first. Source: qm.conf(5).
func (m *Machine) readProxmox(s settings) []string {
	drives := slices.DeleteFunc(s.keys(`^(scsi|virtio|sata|ide)\d+$`), func(key string) bool {
		return strings.Contains(s[key], "media=cdrom")
	})
	drives = bootFirst(drives, append(strings.Split(option(s["boot"], "order"), ";"), s["bootdisk"]))
	m.Hardware = Hardware{
		Name: s["name"], VCPUs: cmp.Or(count(s["vcpus"]), max(1, count(s["sockets"]))*max(1, count(s["cores"]))),
		MemoryMiB: int64(cmp.Or(count(option(s["memory"], "current")), 512)), BootMode: bootMode(s.is("bios", "ovmf")),
		TPM: s["tpmstate0"] != "", Windows: strings.HasPrefix(s["ostype"], "w"),
		E1000: s["net0"] != "" && !strings.Contains(s["net0"], "virtio"),
	}
	if len(drives) > 0 && !strings.HasPrefix(drives[0], "virtio") {
		// Windows boots only from the controller that it has seen, and from SATA.
		m.SATA = m.Windows || !strings.HasPrefix(drives[0], "scsi") || !strings.HasPrefix(s["scsihw"], "virtio")
	}
	return drives
}

// openProxmox finds a configuration's volumes among the given disks by their names, and returns the other disks.
func (o opening) openProxmox(ctx context.Context, file string, given []string) ([]string, error) {
	raw, err := readDescription(file)
	if err != nil {
		return nil, err
	}
	s, given := parseSettings(raw, ":"), slices.Clone(given)
	take := func(drive string) (file string, err error) {
		volume := option(s[drive], "file")
		other := func(disk string) bool { return filepath.Base(disk) != volume[strings.LastIndexAny(volume, ":/")+1:] }
		found := slices.DeleteFunc(slices.Clone(given), other)
		if len(found) != 1 {
			return "", fmt.Errorf("%s is the volume %q: expected one disk with that name, as `pvesm path` prints it", drive, volume)
		}
		given = slices.DeleteFunc(given, func(disk string) bool { return !other(disk) })
		return found[0], nil
	}
	drives := o.readProxmox(s)
	if s[variablesDrive] != "" {
		drives = append(drives, variablesDrive)
	}
	for _, drive := range drives {
		disk, err := take(drive)
		if err != nil {
			return nil, err
		}
		if err := o.addFiles(ctx, disk); err != nil {
			return nil, err
		}
	}
	take("tpmstate0") //nolint:errcheck // it need not be given, and must not become a disk
	if s[variablesDrive] != "" {
		store := o.Disks[len(o.Disks)-1]
		o.Disks, o.Variables = o.Disks[:len(o.Disks)-1], make([]byte, min(store.Size, maxVariables))
		_, err = store.ReadAt(o.Variables, 0)
	}
	return given, err
}
