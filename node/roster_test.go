package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hive/fsm"
	"hive/node"
	"hive/node/admin"
	"hive/node/bootstrap"
	"hive/node/membership"
	"hive/node/nodedir"
	"hive/node/testcluster"
	"hive/vm/qemu"
)

func recoverAlone(t *testing.T, n *testcluster.Node, lost ...fsm.NodeID) {
	t.Helper()
	testcluster.Eventually(t, "a recovery", func() error {
		return n.Admin.Do(t.Context(), "POST", "/v1/recovery", admin.RecoveryChoice{Lost: lost}, nil)
	})
	n.Wait("alone", func(s admin.Status) bool { return len(s.Members) == 1 && len(s.Serving) > 0 })
}

// refusesToStart checks that the node in dir ends before it serves.
func refusesToStart(t *testing.T, dir, reason string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	err := node.Run(ctx, node.Options{Dir: dir, Log: slog.New(slog.DiscardHandler), Ready: cancel})
	if !errors.Is(err, membership.ErrEvicted) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("%s starts: %v", dir, err)
	}
}

// leaveGuest records a process as a guest that has outlived the daemon in dir.
func leaveGuest(t *testing.T, dir string) qemu.Mark {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sleep", "3600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { t.Log("guest:", cmd.Wait()) })
	stat, err1 := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
	boot, err2 := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	mark := qemu.Mark{PID: cmd.Process.Pid, BootID: strings.TrimSpace(string(boot))}
	_, err := fmt.Sscan(strings.Fields(string(stat))[21], &mark.Start)
	state := fmt.Appendf(nil, `{"process":{"pid":%d,"start":%d,"machine":%q}}`, mark.PID, mark.Start, mark.BootID)
	dir = filepath.Join(dir, "vm", "i-0123456789abcdef0")
	if err := errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(dir+"/state.json", state, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := mark.Processor(); err != nil {
		t.Fatalf("the mark is not that of the process: %v", err)
	}
	return mark
}

// copyOfNode copies the directory of a node that is stopped.
func copyOfNode(t *testing.T, n *testcluster.Node, suffix string) string {
	t.Helper()
	if out, err := exec.Command("cp", "-a", n.Dir, n.Dir+suffix).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return n.Dir + suffix
}

func TestASupersededNodeStopsWhateverWasRotated(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	survivor, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	kinds := []fsm.KeyKind{fsm.KeyGossip, fsm.KeySettings, fsm.KeyCA}
	third.Stop()
	rotate(t, survivor, append(kinds, fsm.KeySeal)...)
	second.Stop()
	early, late, unaware := copyOfNode(t, third, "a"), copyOfNode(t, third, "b"), copyOfNode(t, third, "c")
	recoverAlone(t, survivor, "n-node2", "n-node3")
	awaitKeys(t, survivor, kinds...)
	rotate(t, survivor, kinds...)
	awaitKeys(t, survivor, kinds...)

	guest := leaveGuest(t, early)
	refusesToStart(t, early, "recovered without this node")
	if _, err := qemu.Open(guest); !errors.Is(err, qemu.ErrGone) {
		t.Errorf("its guest still runs: %v", err)
	}

	// Without the survivor, the old majority cannot know. It stops when the survivor is back.
	survivor.Stop()
	refusesToStart(t, early, "recovered without this node")
	second.Start()
	third.Start()
	second.WaitServing()
	third.WaitServing()
	survivor.Start()
	second.WaitEnd()
	third.WaitEnd()
	survivor.WaitServing()

	// A join replaces a node that was never told, and so does one on a directory that was.
	third.Dir, third.Admin = unaware, admin.NewClient(unaware)
	third.Join(survivor)
	second.Join(survivor)
	c.AwaitVoters(t)
	refusesToStart(t, late, "recovered without this node") // although its name is a member's again
}

func TestARemovedNodeStopsAndCanJoinAgain(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	first, removed := c.Nodes[0], c.Nodes[2]
	again := bootstrap.JoinOptions{
		Dir: removed.Dir, Name: removed.Name, Region: testcluster.Region, Zone: testcluster.Zone, Host: first.IP,
		Token: c.Init.Token, Bind: removed.IP,
	}
	if joined, err := bootstrap.Join(t.Context(), again); err != nil || !joined.Resumed {
		t.Fatalf("the same join on a member: %+v, %v", joined, err)
	}
	other, err := bootstrap.Init(bootstrap.InitOptions{
		Dir: t.TempDir(), Name: "other", Region: testcluster.Region, Zone: testcluster.Zone, Nodes: 2, Bind: first.IP,
	})
	if err != nil {
		t.Fatal(err)
	}
	again.Token = other.Token
	if _, err := bootstrap.Join(t.Context(), again); !errors.Is(err, nodedir.ErrUsed) {
		t.Fatalf("a join with the token of another cluster: %v", err)
	}

	// A damaged key hash in its own file does not evict a member.
	removed.Stop()
	intact := file(t, removed, "roster.json")
	damaged := strings.Replace(intact, `"n-node3": "`, `"n-node3": "AAAA`, 1)
	if err := os.WriteFile(removed.Dir+"/roster.json", []byte(damaged), 0o600); err != nil || damaged == intact {
		t.Fatalf("the file was not changed: %v", err)
	}
	removed.Start()
	removed.WaitServing()
	c.AwaitVoters(t)

	change := admin.Change{Action: admin.RemoveNode, Node: "n-node3", Force: true}
	if err := first.Admin.Change(t.Context(), change, func(admin.Progress) {}); err != nil {
		t.Fatal(err)
	}
	removed.WaitEnd()
	refusesToStart(t, removed.Dir, "was removed")
	removed.Join(first)
	c.AwaitVoters(t)
}
