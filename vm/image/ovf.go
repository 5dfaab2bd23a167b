package image

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"hive/internal/textfile"
)

// ovf is what an import needs of an OVF descriptor. Source: DSP0243, Open Virtualization Format Specification.
type ovf struct {
	Files []struct {
		ID    string `xml:"id,attr"`
		Name  string `xml:"href,attr"`
		Chunk string `xml:"chunkSize,attr"`
	} `xml:"References>File"`
	Disks []struct {
		ID       string `xml:"diskId,attr"`
		File     string `xml:"fileRef,attr"`
		Parent   string `xml:"parentRef,attr"`
		Capacity string `xml:"capacity,attr"`
		Unit     string `xml:"capacityAllocationUnits,attr"`
	} `xml:"DiskSection>Disk"`
	Systems []struct {
		Items []struct {
			Resources []string `xml:"HostResource"`
		} `xml:"VirtualHardwareSection>Item"`
		Storage []struct { // of OVF 2.0
			Resources []string `xml:"HostResource"`
		} `xml:"VirtualHardwareSection>StorageItem"`
	} `xml:"VirtualSystem"`
	Collection *struct{} `xml:"VirtualSystemCollection"`
}

// packedDisk is a disk of an appliance.
type packedDisk struct {
	name     string // of its file
	capacity int64  // bytes
}

// maxAllowedDisks is the number of disks that a machine can have at AWS's import.
const maxAllowedDisks = 21

// readOVF returns the disks of the machine that a descriptor describes, in the order in which the machine has them.
func readOVF(raw []byte) ([]packedDisk, error) {
	var x ovf
	if err := textfile.UnmarshalXML(raw, &x); err != nil {
		return nil, fmt.Errorf("%w: the .ovf descriptor cannot be read: %w", ErrAppliance, err)
	}
	if x.Collection != nil || len(x.Systems) > 1 {
		return nil, fmt.Errorf("%w: the appliance has multiple virtual machines; export each to a separate file",
			ErrAppliance)
	}
	var out []packedDisk
	for _, id := range x.order() {
		d, err := x.disk(id)
		if err != nil {
			return nil, err
		}
		if d.name != "" {
			out = append(out, d)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%w: the .ovf descriptor references no disk file", ErrAppliance)
	}
	if len(out) > maxAllowedDisks {
		return nil, fmt.Errorf("%w: the virtual machine has %d disks (maximum %d)", ErrAppliance, len(out), maxAllowedDisks)
	}
	return out, nil
}

// order returns the ids of the disks that the machine has, or of all if the descriptor has no hardware.
func (x *ovf) order() (ids []string) {
	seen := map[string]bool{}
	add := func(resources []string) {
		for _, r := range resources { // "ovf:/disk/vmdisk1", and "/disk/vmdisk1" in OVF 0.9
			if _, id, ok := strings.Cut(strings.TrimSpace(r), "/disk/"); ok && !seen[id] {
				seen[id] = true
				ids = append(ids, id)
			}
		}
	}
	for _, s := range x.Systems {
		for _, item := range s.Items {
			add(item.Resources)
		}
		for _, item := range s.Storage {
			add(item.Resources)
		}
	}
	if ids == nil {
		for _, d := range x.Disks {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// disk returns a disk by its id. One that begins empty has no file.
func (x *ovf) disk(id string) (packedDisk, error) {
	for _, d := range x.Disks {
		switch {
		case d.ID != id:
			continue
		case d.File == "":
			return packedDisk{}, nil
		case d.Parent != "":
			return packedDisk{}, fmt.Errorf("%w: the disk %q is a delta disk; export the virtual machine without snapshots", ErrUnsafe, id)
		}
		capacity, err := capacityOf(d.Capacity, d.Unit)
		if err != nil {
			return packedDisk{}, fmt.Errorf("disk %q: %w", id, err)
		}
		for _, f := range x.Files {
			if f.ID != d.File {
				continue
			}
			if f.Chunk != "" {
				return packedDisk{}, fmt.Errorf("%w: the disk %q is split into several files; export the appliance without chunks", ErrAppliance, id)
			}
			name, err := memberName(f.Name)
			return packedDisk{name, capacity}, err
		}
		return packedDisk{}, fmt.Errorf("%w: the .ovf descriptor references no file for the disk %q", ErrAppliance, id)
	}
	return packedDisk{}, fmt.Errorf("%w: the .ovf descriptor has no disk %q", ErrAppliance, id)
}

// capacityOf returns the bytes of a capacity in a unit such as "byte * 2^30".
func capacityOf(count, unit string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(count), 10, 64)
	if err != nil || n <= 0 {
		return 0, fmt.Errorf("%w: the capacity %q is not a number of bytes", ErrSize, count)
	}
	unit = strings.ReplaceAll(strings.ToLower(unit), " ", "")
	power := 0
	if unit != "" && unit != "byte" && unit != "bytes" {
		exponent, ok := strings.CutPrefix(unit, "byte*2^")
		if power, err = strconv.Atoi(exponent); !ok || err != nil || power < 0 || power > 40 {
			return 0, fmt.Errorf("%w: unknown capacity unit %q", ErrSize, unit)
		}
	}
	if n > MaxSize>>power {
		return 0, fmt.Errorf("%w: the capacity is %s %s (maximum %d TiB)", ErrSize, count, unit, MaxSize>>40)
	}
	return n << power, nil
}

// memberName returns the name of a file in an appliance. All files stand beside each other, so a path to elsewhere is refused.
func memberName(name string) (string, error) {
	clean := path.Clean(name)
	if name == "" || clean == "." || clean == ".." || strings.ContainsAny(clean, "/\\\x00") {
		return "", fmt.Errorf("%w: the appliance references the file %.100q; files must be in the same directory as the .ovf descriptor", ErrUnsafe, name)
	}
	return clean, nil
}
