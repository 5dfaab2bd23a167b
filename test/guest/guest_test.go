package guest

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWhatNobodyUsesLeavesTheCache(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	for name, age := range map[string]time.Duration{"tiny-1-1.qcow2": 0, "tiny-2-2.qcow2": time.Hour, "tiny-3-3.qcow2": 3 * time.Hour, "debian-3-3.qcow2": 3 * time.Hour} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, now, now.Add(-age))); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "tiny-build-1"), 0o700), prune(dir, "tiny", now.Add(-2*time.Hour))); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(left) != 3 || slices.Contains(left, filepath.Join(dir, "tiny-3-3.qcow2")) {
		t.Errorf("left: %v, %v", left, err)
	}
}

func TestAnImageThatIsNoneIsRefused(t *testing.T) {
	if _, err := Image(t.Context(), "windows", t.TempDir(), os.Stderr); err == nil || !strings.Contains(err.Error(), "no such image: tiny,") {
		t.Error(err)
	}
}

func TestAModuleIsNamedAsTheKernelNamesIt(t *testing.T) {
	names := map[string]string{
		"/lib/modules/6.1/kernel/drivers/char/hw_random/virtio-rng.ko": "virtio_rng",
		"kernel/fs/ext4/ext4.ko.zst":                                   "ext4",
		"kernel/drivers/virtio/virtio_pci.ko.xz":                       "virtio_pci",
	}
	for path, want := range names {
		if got := moduleName(path); got != want {
			t.Errorf("%s is module %s, want %s", path, got, want)
		}
	}
}

func TestBusyboxsCommandsAreReadFromTheProgram(t *testing.T) {
	busybox := filepath.Join(t.TempDir(), "busybox")
	if err := os.WriteFile(busybox, []byte("\x7fELF[\x00...\x00[\x00[[\x00acpid\x00zcat\x00\x00more\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	names, err := applets(busybox)
	if err != nil || !slices.Equal(names, []string{"[", "[[", "acpid", "zcat"}) {
		t.Errorf("%q, %v", names, err)
	}
	if _, err := applets(os.DevNull); err == nil {
		t.Error("an empty program has commands")
	}
}
