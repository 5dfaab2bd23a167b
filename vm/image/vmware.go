package image

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func (h head) isDescriptor() bool {
	return h.at(0, "# Disk DescriptorFile") || h.at(0, "\ufeff# Disk DescriptorFile")
}

// An extent of a VMDK descriptor is ACCESS SECTORS TYPE "FILE" OFFSET. Source: Virtual Disk Format 5.0.
var (
	extentLine = regexp.MustCompile(`(?m)^[ \t]*(?:RW|RDONLY|NOACCESS)[ \t].*`)
	extentForm = regexp.MustCompile(`^\s*\w+\s+(\d{1,12})\s+(?:ZERO|(FLAT|VMFS|SPARSE)\s+"(.+\.(?i:vmdk))"\s*(\d{0,12}))\s*$`)
)

// appendExtents reads a VMDK descriptor itself, so qemu-img follows no unchecked reference.
func (o opening) appendExtents(ctx context.Context, d *Disk, descriptor string) error {
	raw, err := readDescription(descriptor)
	if err != nil {
		return err
	}
	if parseSettings(raw, "=")["parentfilenamehint"] != "" {
		return fmt.Errorf("%w: the disk is a snapshot's delta; delete the machine's snapshots, or clone it", ErrUnsafe)
	}
	for _, line := range extentLine.FindAllString(string(raw), -1) {
		if err := o.appendExtent(ctx, d, descriptor, line); err != nil {
			return err
		}
		if err := checkSize(d.Size); err != nil {
			return err
		}
	}
	d.Format = VMDK
	return checkSize(d.Size)
}

func (o opening) appendExtent(ctx context.Context, d *Disk, descriptor, line string) error {
	m := extentForm.FindStringSubmatch(line)
	if m == nil {
		return fmt.Errorf("%w: the extent %.200q is not a flat or sparse .vmdk file; clone the disk first", ErrUnsafe, line)
	}
	sectors, _ := strconv.ParseInt(m[1], 10, 64) // the pattern has checked both
	offset, _ := strconv.ParseInt(cmp.Or(m[4], "0"), 10, 64)
	if m[2] == "" {
		d.Size += sectors * Sector
		return nil
	}
	file, err := beside(descriptor, m[3])
	if err != nil {
		return err
	}
	if m[2] != "SPARSE" {
		return o.appendRaw(d, file, Extent{offset * Sector, sectors * Sector})
	}
	return o.appendSparse(ctx, d, file, sectors*Sector)
}

// appendSparse reads one file of a split disk, which qemu-img opens only through a descriptor.
func (o opening) appendSparse(ctx context.Context, d *Disk, file string, size int64) error {
	h, _, err := readHead(file)
	if err := cmp.Or(err, h.aloneVMDK()); err != nil {
		return err
	}
	if file, err = absolute(file); err != nil {
		return err
	}
	link := filepath.Join(o.temp, fmt.Sprint("extent", len(o.files)))
	text := fmt.Sprintf("version=1\nCID=1\nparentCID=ffffffff\ncreateType=\"twoGbMaxExtentSparse\"\nRW %d SPARSE %q\n",
		size/Sector, filepath.Base(link))
	if err := errors.Join(os.Symlink(file, link), os.WriteFile(link+".vmdk", []byte(text), 0o600)); err != nil {
		return err
	}
	if h.at(0, "KDMV") && binary.LittleEndian.Uint64(h.first[12:]) == uint64(size/Sector) {
		if mapped, err := o.appendMapped(ctx, d, link+".vmdk", file, Info{Format: VMDK, VirtualSize: size}); mapped || err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %q does not match its descriptor", ErrFormat, filepath.Base(file))
}

func (o opening) openVMX(ctx context.Context, file string) error {
	raw, err := readDescription(file)
	if err != nil {
		return err
	}
	s := parseSettings(raw, "=")
	if s["encryption.data"] != "" && s["memsize"] == "" {
		return errors.New("the machine is encrypted: decrypt it in VMware first")
	}
	o.Hardware = Hardware{
		Name: s["displayname"], VCPUs: max(1, count(s["numvcpus"])), MemoryMiB: int64(count(s["memsize"])),
		BootMode: bootMode(s.is("firmware", "efi")), SecureBoot: s.is("uefi.secureboot.enabled", "true"),
		TPM: s.is("vtpm.present", "true"), Windows: strings.HasPrefix(s["guestos"], "win"), SATA: true, E1000: true,
	}
	var devices, files []string
	for _, key := range s.keys(`^(scsi|sata|ide|nvme)\d+:\d+\.filename$`) {
		device := strings.TrimSuffix(key, ".filename")
		if s.is(device+".present", "true") && strings.EqualFold(path.Ext(s[key]), ".vmdk") {
			devices = append(devices, device)
		}
	}
	for _, device := range bootFirst(devices, append(strings.Split(s["bios.hddorder"], ","), "scsi0:0")) {
		disk, err := beside(file, s[device+".filename"])
		if err != nil {
			return err
		}
		if slices.Contains(files, disk) { // on different datastores
			return fmt.Errorf("two disks are named %q: list the disks' files instead of the .vmx file", filepath.Base(disk))
		}
		files = append(files, disk)
	}
	return o.addFiles(ctx, files...)
}
