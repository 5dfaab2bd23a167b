// Package vfio finds out whether a PCI device of this host can be given to a guest, and what that takes. It only reads sysfs: binding a device to
// vfio-pci is the operator's decision.
package vfio

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Reasons why a device cannot be given to a guest.
var (
	ErrAddress  = errors.New("not a PCI address such as 0000:3b:00.0")
	ErrNoDevice = errors.New("this host has no such PCI device")
	ErrNoIOMMU  = errors.New("not isolated by an IOMMU")
	ErrNotBound = errors.New("not bound to the vfio-pci driver")
	ErrShared   = errors.New("its IOMMU group has another device")
)

// Sysfs is where sysfs is mounted.
type Sysfs string

// Host is this host's.
const Host Sysfs = "/sys"

// Container is the device by which a program has the IOMMU map its memory.
const Container = "/dev/vfio/vfio"

// Device is a PCI device that can be given to a guest.
type Device struct {
	// Functions are the directories in sysfs of the function that was asked for, and then of the card's others in its IOMMU group, such as the
	// sound of a GPU. Who has a group can use all of it.
	Functions []string
	Group     string // the file in /dev of its IOMMU group
	Memory    int64  // bytes of address space that its regions take
}

var address = regexp.MustCompile(`^[0-9a-f]{4,5}:[0-9a-f]{2}:[01][0-9a-f]\.[0-7]$`)

// CheckAddress refuses what is not an address as `lspci -D` prints it (ErrAddress).
func CheckAddress(s string) error {
	if !address.MatchString(s) {
		return fmt.Errorf("%q: %w", s, ErrAddress)
	}
	return nil
}

func (s Sysfs) path(address string, more ...string) string {
	return filepath.Join(append([]string{string(s), "bus/pci/devices", address}, more...)...)
}

// link returns the name of what a link in a device's directory leads to, or "".
func (s Sysfs) link(address, name string) string {
	to, err := os.Readlink(s.path(address, name))
	if err != nil {
		return ""
	}
	return filepath.Base(to)
}

// Find returns the device with an address, or why a guest cannot have it.
func (s Sysfs) Find(address string) (Device, error) {
	if err := CheckAddress(address); err != nil {
		return Device{}, err
	}
	if _, err := os.Stat(s.path(address)); err != nil {
		return Device{}, fmt.Errorf("%s: %w", address, ErrNoDevice)
	}
	group := s.link(address, "iommu_group")
	if group == "" {
		return Device{}, fmt.Errorf("%s: %w", address, ErrNoIOMMU)
	}
	members, err := os.ReadDir(s.path(address, "iommu_group", "devices"))
	if err != nil {
		return Device{}, err
	}
	d := Device{Group: "/dev/vfio/" + group}
	if err := s.add(&d, address); err != nil {
		return Device{}, err
	}
	card := address[:len(address)-1]
	for _, m := range members {
		switch name := m.Name(); {
		case name == address || s.isBridge(name): // a bridge does nothing by itself
		case !strings.HasPrefix(name, card):
			return Device{}, fmt.Errorf("%s: %w: %s", address, ErrShared, name)
		default:
			if err := s.add(&d, name); err != nil {
				return Device{}, fmt.Errorf("%s needs %w", address, err)
			}
		}
	}
	return d, nil
}

func (s Sysfs) isBridge(address string) bool {
	class, err := os.ReadFile(s.path(address, "class"))
	return err == nil && strings.HasPrefix(string(class), "0x0604")
}

// add adds a function to a device.
func (s Sysfs) add(d *Device, address string) error {
	if s.link(address, "driver") != "vfio-pci" {
		return fmt.Errorf("%s: %w", address, ErrNotBound)
	}
	dir, err := filepath.EvalSymlinks(s.path(address))
	if err != nil {
		return err
	}
	regions, err := os.ReadFile(filepath.Join(dir, "resource"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(regions)) {
		var first, last uint64
		if _, err := fmt.Sscanf(line, "0x%x 0x%x", &first, &last); err != nil {
			return fmt.Errorf("the regions of %s: %w", address, err)
		}
		if last > first {
			d.Memory += int64(last - first + 1)
		}
	}
	d.Functions = append(d.Functions, dir)
	return nil
}

// Check returns for each address why a guest cannot have that device, or nil. Of two in one IOMMU group, only the first can be given out.
func (s Sysfs) Check(addresses []string) []error {
	out := make([]error, len(addresses))
	taken := map[string]string{}
	for i, address := range addresses {
		d, err := s.Find(address)
		if first, shared := taken[d.Group]; err == nil && shared {
			err = fmt.Errorf("%s: %w: %s, which must be passed through with it", address, ErrShared, first)
		} else if err == nil {
			taken[d.Group] = address
		}
		out[i] = err
	}
	return out
}
