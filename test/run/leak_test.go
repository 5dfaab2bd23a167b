//go:build system

package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLeakedNamespacesTablesAndProcessesAreFound(t *testing.T) {
	sh := func(argv ...string) {
		if out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	if os.Getpid() != 1 { // the leaks end with these namespaces
		sh("unshare", "--net", "--pid", "--kill-child", "--mount-proc", os.Args[0], "-test.run=^"+t.Name()+"$")
		return
	}
	sh("sh", "-ec", "mount -t tmpfs tmpfs /run; ip netns add old; nft add table inet old")
	before, err := networkObjects()
	if err != nil {
		t.Fatal(err)
	}
	sh("sh", "-ec", "ip netns add new; nft add table inet new")
	want := []string{"network namespace new", "nftables table new (family 1)"}
	if got, err := networkLeaks(before); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}

	s := &scratch{dir: t.TempDir()}
	inheriting, jailed := exec.Command("sleep", "600"), exec.Command("tail", "-F", s.dir+"/log")
	inheriting.Env, jailed.Env = s.environ(), []string{}
	for _, cmd := range []*exec.Cmd{inheriting, jailed} {
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		var left []string
		for deadline := time.Now().Add(time.Minute); len(left) == 0 && time.Now().Before(deadline); {
			left = s.sweep() // the kernel shows the arguments only at the end of exec
		}
		if len(left) != 1 || !strings.Contains(left[0], cmd.Args[0]) || cmd.Wait() == nil {
			t.Errorf("%s: found %q", cmd, left)
		}
	}
}
