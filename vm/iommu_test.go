//go:build system && iommu

package vm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hive/fsm"
	"hive/vm/vfio"
)

// The host of this test is itself a guest, with an IOMMU and two of QEMU's devices "edu" bound to vfio-pci: see test/iommu_test.go.
const (
	firstDevice  = "0000:00:08.0"
	secondDevice = "0000:00:09.0"
	hostsDisk    = "0000:00:07.0"
)

func TestAGuestGetsADeviceOfItsHostAndNoOther(t *testing.T) {
	if errs := vfio.Host.Check([]string{firstDevice, secondDevice, hostsDisk}); errs[0] != nil || errs[1] != nil || !errors.Is(errs[2], vfio.ErrNotBound) {
		t.Fatal(errs)
	}
	w := newWorld(t)
	w.cfg.GPUs = map[string][]string{"g4dn": {secondDevice, firstDevice}}
	w.start()
	w.launch(func(i *fsm.Instance) { i.Type, i.GPUs = "g4dn.xlarge", 1 })
	if i := w.booted(); len(i.Devices) != 1 || i.Devices[0] != secondDevice {
		t.Fatalf("it has %v", i.Devices)
	}
	if got := w.identification(); !strings.Contains(got, "0x010000ed") {
		t.Errorf("the guest reads %q from the device", got)
	}

	d, err := vfio.Host.Find(secondDevice)
	if err != nil {
		t.Fatal(err)
	}
	proc := fmt.Sprintf("/proc/%d/", w.pid())
	files, err := filepath.Glob(proc + "root/dev/vfio/*")
	if err != nil || len(files) != 2 || files[0] != proc+"root"+d.Group {
		t.Errorf("QEMU sees %v, %v; its group is %s", files, err, d.Group)
	}
	user, locked, limit := numberIn(t, proc+"status", "Uid:"), numberIn(t, proc+"status", "VmLck:")>>10, numberIn(t, proc+"limits", "Max locked memory")>>20
	t.Logf("QEMU is user %d, sees %v, and has locked %d MiB of %d", user, files, locked, limit)
	if user != UserOf(instance) || locked < 64 || limit != 64+256 {
		t.Error("want its own user, all of the guest's memory locked, and a limit by that")
	}
	if _, err := w.agent.Move(t.Context(), instance, room(other), func(Moving) {}); !errors.Is(err, ErrImmovable) || !strings.Contains(err.Error(), "GPU") {
		t.Errorf("a move: %v", err)
	}

	w.propose(stop(true))
	if i := w.untilState(fsm.InstanceStopped); i.Devices != nil {
		t.Errorf("it is stopped and has %v", i.Devices)
	}
	group, err := os.Open(d.Group) // only one process at a time can
	if err == nil {
		err = group.Close()
	}
	if err != nil {
		t.Error(err)
	}
}

// identification reads the device's first register at the address that the guest's firmware has given it.
func (w *world) identification() string {
	g, err := w.agent.running(instance)
	if err != nil {
		w.t.Fatal(err)
	}
	ask := func(line string) (answer string) {
		if err := g.execute(w.t.Context(), "human-monitor-command", map[string]any{"command-line": line}, &answer); err != nil {
			w.t.Fatal(err)
		}
		return answer
	}
	devices := ask("info pci")
	found := regexp.MustCompile(`(?s)1234:11e8.*?BAR0: 32 bit memory at (0x[0-9a-f]+)`).FindStringSubmatch(devices)
	if found == nil {
		w.t.Fatalf("the guest has not got the device:\n%s", devices)
	}
	return ask("xp /1wx " + found[1])
}

// numberIn returns the number that follows a name in a file.
func numberIn(t *testing.T, file, name string) int {
	t.Helper()
	text, err := os.ReadFile(file)
	_, rest, found := strings.Cut(string(text), name)
	if err != nil || !found {
		t.Fatalf("%s in %s: %v", name, file, err)
	}
	n, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		t.Fatal(err)
	}
	return n
}
