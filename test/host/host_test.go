//go:build system && nightly

// Package host_test installs the .deb on a Debian host with systemd and KVM, and follows the manual there. The host is
// a guest of QEMU's emulator, which implements AMD's virtualization, so the tests need no KVM themselves. Each test is
// a script in testdata.
package host_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"hive/test/guest"
)

//hive:test hosts 25m
func TestGuestsBootUnderKVM(t *testing.T) { runScript(t, "boot.sh") }

//hive:test hosts 25m
func TestAGuestOutlivesAnUpgradeARebootAndAPowerCut(t *testing.T) {
	runScript(t, "reboot.sh", "RELEASED="+output(t, "../scripts/release.sh", "last"))
}

//hive:test hosts 25m
func TestGuestsMigrateFailOverAndShutDownWithAllNodes(t *testing.T) { runScript(t, "cluster.sh") }

//hive:test hosts 25m
func TestGuestTrafficPassesTheKernelsDatapaths(t *testing.T) { runScript(t, "datapaths.sh") }

// runScript runs a script in namespaces of its own, so that it reaches no network and leaves no process.
func runScript(t *testing.T, script string, env ...string) {
	cache, err := guest.CacheDir()
	if err != nil {
		t.Fatal(err)
	}
	release := t.TempDir()
	output(t, "env", "ARCHS=amd64", "KINDS=deb", "../../packaging/release.sh", release)
	env = append(env, "RELEASE="+release, "WORK="+t.TempDir(), "GUEST="+guest.Tiny(t),
		"HOST="+output(t, "testdata/build.sh", cache), "EMULATOR="+output(t, "testdata/emulator.sh", cache))
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--pid", "--mount-proc", "--kill-child",
		"bash", "testdata/"+script)
	log := t.Output()
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), log, log
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v", script, err)
	}
}

func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
