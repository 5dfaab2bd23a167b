//go:build system

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// The programs that tests run. Each is built at most once.
var (
	plainHive    = builder("hive", "hive/cmd/hive")
	faultyHive   = builder("hive-faults", "hive/cmd/hive", "-tags=faults")
	ordealDriver = builder("ordeal", "hive/test/ordeal")
)

// buildConsole builds the pages that the binary embeds.
var buildConsole = sync.OnceValue(func() error { return runBuild(exec.Command("../node/console/build.sh", "--if-possible")) })

// builder returns a function that builds a program as `make build` does, and returns its path. The program stays in
// bin/test, so that later runs need not link it again. With -race, it also has the race detector.
func builder(name, pkg string, flags ...string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		cgo, dir := "CGO_ENABLED=0", "../bin/test"
		if raceDetector {
			cgo, dir, flags = "CGO_ENABLED=1", dir+"/race", append(flags, "-race")
		}
		path, err := filepath.Abs(filepath.Join(dir, name))
		if err != nil {
			return "", err
		}
		if err := buildConsole(); err != nil {
			return "", err
		}
		cmd := exec.Command("go", "build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", path)
		cmd.Args, cmd.Env = append(append(cmd.Args, flags...), pkg), append(os.Environ(), cgo)
		return path, runBuild(cmd)
	})
}

func runBuild(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

func built(t *testing.T, build func() (string, error)) string {
	t.Helper()
	path, err := build()
	must(t, err)
	return path
}

func program(t *testing.T) string {
	t.Helper()
	return built(t, plainHive)
}
