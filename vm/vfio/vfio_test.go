package vfio

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// sysfsOf builds a sysfs. Each device is its address, IOMMU group, driver and class.
func sysfsOf(t *testing.T, devices ...[4]string) Sysfs {
	t.Helper()
	root := t.TempDir()
	check := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range devices {
		dir, group := filepath.Join(root, "devices", d[0]), filepath.Join(root, "kernel/iommu_groups", d[1])
		check(os.MkdirAll(dir, 0o755), os.MkdirAll(Sysfs(root).path(""), 0o755), os.Symlink(dir, Sysfs(root).path(d[0])),
			os.Symlink("../drivers/"+d[2], dir+"/driver"), os.WriteFile(dir+"/class", []byte(d[3]+"\n"), 0o644),
			os.WriteFile(dir+"/resource", []byte("0x00000000fe000000 0x00000000fe0fffff 0x0000000000040200\n0x0000000000000000 0x0000000000000000 0x0000000000000000\n"), 0o644))
		if d[1] != "" {
			check(os.MkdirAll(group+"/devices", 0o755), os.Symlink(group, dir+"/iommu_group"), os.Symlink(dir, group+"/devices/"+d[0]))
		}
	}
	return Sysfs(root)
}

func TestADeviceGoesToAGuestWithItsWholeGroupOrNotAtAll(t *testing.T) {
	const gpu, sound, bridge = "0x030000", "0x040300", "0x060400"
	s := sysfsOf(t,
		[4]string{"0000:00:01.0", "1", "pcieport", bridge}, [4]string{"0000:01:00.0", "1", "vfio-pci", gpu}, [4]string{"0000:01:00.1", "1", "vfio-pci", sound},
		[4]string{"0000:02:00.0", "2", "vfio-pci", gpu}, [4]string{"0000:02:00.1", "2", "snd_hda_intel", sound},
		[4]string{"0000:03:00.0", "3", "vfio-pci", gpu}, [4]string{"0000:04:00.0", "3", "vfio-pci", gpu},
		[4]string{"0000:05:00.0", "5", "nvidia", gpu}, [4]string{"0000:06:00.0", "", "vfio-pci", gpu},
	)
	d, err := s.Find("0000:01:00.0")
	if err != nil || d.Group != "/dev/vfio/1" || len(d.Functions) != 2 || filepath.Base(d.Functions[1]) != "0000:01:00.1" || d.Memory != 2<<20 {
		t.Errorf("%+v, %v", d, err)
	}
	addresses := []string{"0000:01:00.0", "0000:01:00.1", "0000:02:00.0", "0000:03:00.0", "0000:05:00.0", "0000:06:00.0", "0000:07:00.0", "../01:00.0"}
	want := []error{nil, ErrShared, ErrNotBound, ErrShared, ErrNotBound, ErrNoIOMMU, ErrNoDevice, ErrAddress}
	for i, err := range s.Check(addresses) {
		if !errors.Is(err, want[i]) {
			t.Errorf("%s: %v, want %v", addresses[i], err, want[i])
		}
	}
}
