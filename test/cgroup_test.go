//go:build system

package test

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"hive/test/guest"
)

// TestGuestsShareAHostByTheirSizes runs package cgroup in a guest with a distribution's kernel, because the host of the tests may have no cgroup v2
// with controllers. The program there is the guest's only one.
func TestGuestsShareAHostByTheirSizes(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	_, err := command(t, []string{"CGO_ENABLED=0"}, "go", "build", "-ldflags=-s -w", "-o", dir+"/init", "./cgroupguest")
	must(t, err)
	sh(t, dir, `echo init | cpio --quiet -o -H newc -R 0:0 >initrd
		qemu-img convert -O raw "`+guest.Tiny(t)+`" disk
		mcopy -i disk@@1M ::/vmlinuz kernel && rm disk`)
	cmd := exec.CommandContext(soon(t), "qemu-system-x86_64", "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot", "-m", "1024",
		"-machine", "q35,smm=off", "-accel", "tcg,tb-size=64", "-cpu", "max,la57=off", "-serial", "stdio",
		"-kernel", dir+"/kernel", "-initrd", dir+"/initrd", "-append", "console=ttyS0 quiet panic=-1 tsc=reliable no_timer_check")
	out, err := cmd.CombinedOutput()
	_, text, found := strings.Cut(string(out), "REPORT ")
	var r struct {
		Error, Hog, Kills, Busy, Adopted string
		Light, Heavy                     int64
		Others                           bool
		Left                             []string
		Settings                         map[string]string
	}
	if !found || json.NewDecoder(strings.NewReader(text)).Decode(&r) != nil || r.Error != "" {
		t.Fatalf("no report: %v\n%s", err, out)
	}
	t.Logf("%+v", r)
	if share := float64(r.Heavy) / float64(r.Light); share < 2 || share > 4 {
		t.Errorf("3 vCPUs got %.1f times the time of 1 vCPU: %d and %d µs", share, r.Heavy, r.Light)
	}
	// With memory.oom.group, the kernel counts the process twice that it chose first.
	if r.Hog != "signal: killed" || r.Kills == "" || r.Kills == "0" || !r.Others {
		t.Errorf("a guest that takes all memory: %q, %s kills; the others run on: %t", r.Hog, r.Kills, r.Others)
	}
	if !strings.Contains(r.Busy, "busy") || !strings.HasSuffix(r.Adopted, "/guests/old.n1") {
		t.Errorf("the cgroup of a running guest: %s; an adopted one is in %s", r.Busy, r.Adopted)
	}
	if len(r.Left) != 1 || r.Left[0] != "/sys/fs/cgroup/guests/light.n2" {
		t.Errorf("want the cgroup of the other node only, got %v", r.Left)
	}
	for file, want := range map[string]string{
		"cpu.weight": "10", "cpu.max": "300000 100000", "memory.max": "537919488", "memory.oom.group": "1", "pids.max": "257", "io.weight": "default 10",
	} {
		if r.Settings[file] != want {
			t.Errorf("%s is %q, want %q", file, r.Settings[file], want)
		}
	}
}
