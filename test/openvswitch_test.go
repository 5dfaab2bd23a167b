//go:build system

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// dataPlaneParts is how many processes share the tests of the data plane. They mostly wait for packets that must not arrive.
const dataPlaneParts = 2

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
	for part := range dataPlaneParts {
		var own []string
		for i := part; i < len(names); i += dataPlaneParts {
			own = append(own, names[i])
		}
		t.Run(fmt.Sprint(part+1), func(t *testing.T) {
			t.Parallel()
			out, err := run("-test.v", "-test.timeout=25m", "-test.run=^("+strings.Join(own, "|")+")$")
			if passed := strings.Count(out, "\n--- PASS: "); err != nil || passed != len(own) {
				t.Errorf("%d of %d tests passed, %v:\n%s", passed, len(own), err, out)
			}
		})
	}
}
