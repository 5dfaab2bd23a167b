//go:build system

package image

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestADiskIsWrittenInTheFormatsOfOtherSystems(t *testing.T) {
	const size = 5<<20 + 512 // which no cylinders reach
	src, _ := raw(t, size)
	for format, driver := range map[string]string{"VMDK": VMDK, "vhd": VHD, "qcow2": QCOW2} {
		t.Run(format, func(t *testing.T) {
			dst, told := filepath.Join(t.TempDir(), "disk"), int64(0)
			if err := new(Tool).FromRaw(t.Context(), src, format, dst, func(done, total int64) { told = done * 100 / total }); err != nil {
				t.Fatal(err)
			}
			info, err := new(Tool).Probe(t.Context(), dst)
			if err != nil || info.Format != driver || info.VirtualSize != size {
				t.Errorf("%+v, %v", info, err)
			}
			if out, err := exec.CommandContext(t.Context(), "qemu-img", "compare", "-f", Raw, "-F", driver, src, dst).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
			if names := files(t, dst); told != 100 || len(names) != 1 {
				t.Errorf("told %d %%, files are %v", told, names)
			}
		})
	}
}

// ESXi and VirtualBox refuse an appliance whose VMDK has another type.
func TestAVMDKIsStreamOptimized(t *testing.T) {
	src, _ := raw(t, 1<<20)
	if err := new(Tool).FromRaw(t.Context(), src, "vmdk", src+".vmdk", nil); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(src + ".vmdk")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{`createType="streamOptimized"`, `SPARSE "disk.raw.vmdk"`, `ddb.adapterType = "lsilogic"`} {
		if !strings.Contains(string(file[:4096]), line) {
			t.Errorf("the descriptor lacks %s", line)
		}
	}
}

func TestWhatCannotBeWrittenLeavesNothing(t *testing.T) {
	src, _ := raw(t, 1<<20)
	odd, _ := raw(t, 1000)
	large := filepath.Join(filepath.Dir(src), "large")
	f, err := os.Create(large)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Truncate(MaxVHD+Sector), f.Close()); err != nil {
		t.Fatal(err)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx         context.Context //nolint:containedctx // a case's
		src, format string
		want        error
	}{
		{t.Context(), src, "vdi", ErrFormat}, {t.Context(), src, "ova", ErrFormat}, {t.Context(), odd, "vmdk", ErrSize},
		{t.Context(), large, "vhd", ErrSize}, {cancelled, src, "vmdk", context.Canceled}, {t.Context(), src + "x", "vmdk", os.ErrNotExist},
	} {
		if err := new(Tool).FromRaw(c.ctx, c.src, c.format, src+".out", nil); !errors.Is(err, c.want) {
			t.Errorf("%s as %s: %v", c.src, c.format, err)
		}
	}
	if names := files(t, src); len(names) != 2 {
		t.Errorf("files are %v", names)
	}
}
