//go:build system

package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestTheDataPlaneWithOpenVSwitch runs the tests of net/dataplane once more, with guests that Open vSwitch connects. It leaves out those that
// have no guests or choose a driver themselves.
func TestTheDataPlaneWithOpenVSwitch(t *testing.T) {
	t.Parallel()
	exe := filepath.Join(t.TempDir(), "dataplane.test")
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-tags=system", "-vet=off", "-trimpath", "-o", exe, "hive/net/dataplane").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	run := func(args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), exe, args...)
		cmd.Dir = filepath.Join("..", "net", "dataplane")
		cmd.Env = append(os.Environ(), "HIVE_TEST_OPENVSWITCH=1")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	list, err := run("-test.list=^Test")
	if err != nil {
		t.Fatalf("%v: %s", err, list)
	}
	names := slices.DeleteFunc(strings.Fields(list), func(name string) bool {
		return regexp.MustCompile("OpenVSwitch|TheSwitch|ThisHost|AProcess|Difference|WrongTag").MatchString(name)
	})
	if len(names) < 40 {
		t.Fatalf("only %d tests: %v", len(names), names)
	}
	// The tests mostly wait for packets that must not arrive.
	out, err := run("-test.v", "-test.parallel=2", "-test.timeout=25m", "-test.run=^("+strings.Join(names, "|")+")$")
	if passed := strings.Count(out, "\n--- PASS: "); err != nil || passed != len(names) {
		t.Errorf("%d of %d tests passed, %v:\n%s", passed, len(names), err, out)
	}
}
