package qemu

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestAHostIsAskedOnceUntilItsEmulatorOrDeviceIsAnother(t *testing.T) {
	dir := t.TempDir()
	file, binary, device := filepath.Join(dir, "kvm.json"), filepath.Join(dir, "qemu"), filepath.Join(dir, "kvm")
	touch := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
	}
	touch(binary, "1")
	touch(device, "1")
	var asked atomic.Int32
	told := KVM
	expect := func(what string, want int32, keep bool) {
		t.Helper()
		var nodes sync.WaitGroup
		for range 3 {
			nodes.Go(func() {
				accel, why := remembered(t.Context(), file, binary, device, func() (string, string, bool) {
					asked.Add(1)
					return told, "it ran", keep
				})
				if accel != told || why != "it ran" {
					t.Errorf("%s: %q, %q", what, accel, why)
				}
			})
		}
		nodes.Wait()
		if got := asked.Swap(0); got != want {
			t.Errorf("%s: asked %d times, not %d", what, got, want)
		}
	}
	expect("not worth keeping", 3, false)
	expect("the first start", 1, true)
	expect("a later start", 0, true)
	touch(binary, "2")
	expect("another emulator", 1, true)
	touch(device, "2")
	expect("the module was loaded again", 1, true)
	touch(device, "3")
	told = TCG
	expect("a refusal", 1, true)
	expect("a refusal just now", 0, true)
	long := time.Now().Add(-refusalHolds)
	if err := os.Chtimes(file, long, long); err != nil {
		t.Fatal(err)
	}
	expect("a refusal of an hour ago", 1, true)
	touch(file, `{"emulator":`)
	expect("half a file", 1, true)
	file = filepath.Join(dir, "missing", "kvm.json")
	expect("no directory", 3, true)
}
