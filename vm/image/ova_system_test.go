//go:build system

package image

import (
	"bytes" //nolint:gosec // manifests of OVF 1.0 have it
	"os"
	"path/filepath"
	"testing"
)

func TestTheDisksOfAnApplianceAreUnpackedInTheirOrder(t *testing.T) {
	content, vmdk := diskAs(t, VMDK, "subformat=streamOptimized")
	_, vhd := diskAs(t, VHD, "force_size=on")
	first, second, third := member{name: "a.vmdk", content: vmdk}, member{name: "b.vhd.gz", content: gzipped(t, vhd)}, member{name: "c.img", content: content}
	text := descriptor([]int{2, 0, 1}, "a.vmdk", "b.vhd.gz", "c.img")
	file := ova(t, text, manifest(text, first, second, third), first, member{name: "bios.nvram", content: []byte("x")}, second, third)
	for _, name := range []string{file, filepath.Join(filepath.Dir(file), "other.img")} {
		if err := os.Rename(file, name); err != nil {
			t.Fatal(err)
		}
		file = name
		if is, err := IsOVA(file); !is || err != nil {
			t.Errorf("%s: %v, %v", name, is, err)
		}
	}
	dir, last := t.TempDir(), int64(0)
	disks, err := Unpack(t.Context(), file, dir, func(done, total int64) {
		if done < last || done > total {
			t.Errorf("%d of %d bytes after %d", done, total, last)
		}
		last = done
	})
	if err != nil || len(disks) != 3 {
		t.Fatalf("%v, %v", disks, err)
	}
	for i, format := range []string{Raw, VMDK, VHD} {
		info, err := new(Tool).Probe(t.Context(), disks[i])
		if err != nil || info.Format != format {
			t.Errorf("disk %d: %+v, %v", i, info, err)
		}
		if err := new(Tool).ToRaw(t.Context(), disks[i], filepath.Join(dir, "raw"), nil); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "raw")); err != nil || !bytes.Equal(got, content) {
			t.Errorf("disk %d: %d bytes, not those of the disk, %v", i, len(got), err)
		}
	}
}
