package doctor

import (
	"errors"
	"hive/vm/qemu"
	"hive/vm/vfio"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestADiskIsJudgedByItsKindAndRoom(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		f    Finding
		want Grade
		say  string
	}{
		{fileSystem("/d", unix.EXT4_SUPER_MAGIC), OK, "ext4"},
		{fileSystem("/d", unix.TMPFS_MAGIC), Problem, "lost when this host reboots"},
		{fileSystem("/d", unix.NFS_SUPER_MAGIC), Warning, "nfs"},
		{fileSystem("/d", 0x1234), OK, "0x1234"},
		{directIO("/d", "/proc/self/status"), Warning, "through the page cache"},
		{space("/d", 100*gib, 200*gib), OK, "100.0 GiB free of 200.0 GiB"},
		{space("/d", 5*gib, 200*gib), Warning, "nearly full"},
		{space("/d", gib/2, 200*gib), Problem, "cannot store objects"},
	} {
		if text := c.f.What + c.f.Costs; c.f.Grade != c.want || !strings.Contains(text, c.say) {
			t.Errorf("got %s: %s; want %s with %q", c.f.Grade, text, c.want, c.say)
		}
		if c.f.Grade != OK && (c.f.Costs == "" || c.f.Do == "") {
			t.Errorf("no consequence or no remedy: %+v", c.f)
		}
	}
}

func TestTheDiskOfADirectoryToBeMadeIsMeasuredAndLeftClean(t *testing.T) {
	dir := t.TempDir()
	found := disk(filepath.Join(dir, "not", "there", "yet"))
	if len(found) != 4 || found[2].Check != "sync" || !strings.Contains(found[2].What, "syncing a small write") || !strings.Contains(found[3].What, "O_DIRECT") {
		t.Errorf("got %+v", found)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if found := disk(file); found[0].Grade == OK || !strings.Contains(found[0].What, "not a directory") {
		t.Errorf("a file passes as a directory: %+v", found)
	}
}

func TestLimitsAreThoseOfTheProcess(t *testing.T) {
	limits := filepath.Join(t.TempDir(), "limits")
	const text = "Limit                     Soft Limit           Hard Limit           Units     \nMax open files            1024                 4096                 files     \n"
	if err := os.WriteFile(limits, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := hardLimit(limits, "Max open files"); err != nil || got != "4096" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := hardLimit(limits, "Max wishes"); err == nil {
		t.Error("a limit that is not there was read")
	}
	if f := openFiles(os.Getpid()); !strings.HasPrefix(f.What, "the limit for the daemon is ") {
		t.Errorf("got %+v", f)
	}
}

func TestDurationsAreShort(t *testing.T) {
	for d, want := range map[time.Duration]string{1234567 * time.Nanosecond: "1.23ms", 45678 * time.Microsecond: "46ms", 2345 * time.Millisecond: "2.3s"} {
		if got := short(d); got != want {
			t.Errorf("%v: got %s, want %s", d, got, want)
		}
	}
}

func TestInstancesWithoutLimitsAreAWarning(t *testing.T) {
	kernel, manager := errors.New("no cgroup v2"), errors.New("not delegated")
	for _, c := range []struct {
		f    Finding
		want Grade
		say  string
	}{
		{limits(nil, nil, true), OK, "per-instance cgroups"},
		{limits(nil, manager, false), OK, "per-instance cgroups"}, // the service starts it with the daemon
		{limits(nil, manager, true), Warning, "systemctl start hive-guests"},
		{limits(kernel, manager, false), Warning, "unified_cgroup_hierarchy"},
	} {
		if text := c.f.What + c.f.Do; c.f.Grade != c.want || !strings.Contains(text, c.say) {
			t.Errorf("got %+v; want %s with %q", c.f, c.want, c.say)
		}
	}
}

func TestAMissingEmulatorIsAWarning(t *testing.T) {
	if f := otherArchitecture("arm64", qemu.ErrNoEmulator); f.Grade != Warning || !strings.Contains(f.What+f.Costs, "arm64") {
		t.Errorf("%+v", f)
	}
	if f := otherArchitecture("arm64", nil); f.Grade != OK {
		t.Errorf("%+v", f)
	}
}

func TestWhatAHostLacksForTPMsAndGPUsHasARemedy(t *testing.T) {
	found := gpus([]string{"a", "b", "c", "d", "e"}, []error{nil, vfio.ErrNoIOMMU, vfio.ErrNotBound, vfio.ErrShared, vfio.ErrNoDevice})
	found = append(found, tpm("", errors.New("missing")))
	for i, say := range []string{"", "intel_iommu=on", "vfio-pci", "ACS", "lspci", "swtpm"} {
		if f := found[i]; (f.Grade == OK) != (say == "") || !strings.Contains(f.Do, say) {
			t.Errorf("%+v, want a remedy with %q", f, say)
		}
	}
}
