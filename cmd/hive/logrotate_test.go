package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The log redirects the process's own output, so a separate process of this test binary writes it.
const rotateIn = "HIVE_TEST_ROTATE_IN"

func TestALogKeepsWithinItsBoundAndTellsOfACrash(t *testing.T) {
	if path := os.Getenv(rotateIn); path != "" {
		l, err := openLog(path, 1000)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 100 {
			fmt.Fprintf(l, "line %d of a hundred that are written\n", i)
		}
		panic("the end")
	}
	path := filepath.Join(t.TempDir(), "log")
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), rotateIn+"="+path)
	if out, err := cmd.CombinedOutput(); err == nil || len(out) > 0 {
		t.Fatalf("%v, printed %q", err, out)
	}
	older, err := os.ReadFile(olderLog(path))
	if err != nil {
		t.Fatal(err)
	}
	newer, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines, crash, _ := strings.Cut(string(newer), "panic: ")
	if len(older) > 1000 || len(lines) > 1000 || !strings.Contains(crash, "the end") {
		t.Errorf("%d bytes, then %d, then %q", len(older), len(lines), crash)
	}
	if all := string(older) + lines; !strings.Contains(all, "line 99 ") || strings.Count(all, "\n") < 30 {
		t.Errorf("lines are missing: %q", all)
	}
}
