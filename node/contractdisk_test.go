//go:build system

package node_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/testcluster"
	"hive/test/compat"
)

// smallDisk is a file system that has a node's Raft groups, and a file that stands for everything else.
type smallDisk struct {
	node    *testcluster.Node
	dir     string
	ballast int64
}

func startOnSmallDisk(t *testing.T) *smallDisk {
	d := &smallDisk{dir: t.TempDir()}
	if err := syscall.Mount("tmpfs", d.dir, "tmpfs", 0, "size=96m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(0, syscall.Unmount(d.dir, syscall.MNT_DETACH)) })
	d.node = testcluster.Start(t, 1).Nodes[0]
	d.node.Stop()
	raft := filepath.Join(d.node.Dir, "raft")
	must(exec.Command("mv", raft, d.dir).Output())
	must(0, os.Symlink(filepath.Join(d.dir, "raft"), raft))
	d.node.Start()
	d.node.WaitServing()
	return d
}

func (d *smallDisk) used() int64 {
	s := must(vfs.OS{}.Space(d.dir))
	return s.Total - s.Free - d.ballast
}

// leave fills the disk up to a multiple of its reserve, and waits until the status agrees.
func (d *smallDisk) leave(t *testing.T, reserves float64) {
	s := must(vfs.OS{}.Space(d.dir))
	d.ballast = max(d.ballast+s.Free-int64(reserves*float64(vfs.Reserve(s))), 1)
	f := must(os.OpenFile(filepath.Join(d.dir, "ballast"), os.O_CREATE|os.O_WRONLY, 0o600))
	must(0, errors.Join(f.Truncate(d.ballast), syscall.Fallocate(int(f.Fd()), 0, 0, d.ballast), f.Close()))
	testcluster.Eventually(t, "the status to show the free space", func() error {
		var status admin.Status
		must(0, d.node.Admin.Do(t.Context(), "GET", "/v1/status?nodes=all", nil, &status))
		free := must(vfs.OS{}.Space(d.dir)).Free
		i := slices.IndexFunc(status.Nodes[0].Troubles, func(x admin.Trouble) bool { return x.Kind == admin.TroubleLowSpace })
		if i < 0 && reserves > 2 || i >= 0 && status.Nodes[0].Troubles[i].Count == free {
			return nil
		}
		return fmt.Errorf("%d bytes are free: %+v", free, status.Nodes[0].Troubles)
	})
}

func TestEveryServiceKeepsTheContractOnASmallDisk(t *testing.T) {
	t.Parallel()
	disk := startOnSmallDisk(t)
	c := newContract(t, disk.node)
	for _, fixture := range c.fixtures {
		t.Run(fixture.Title, func(t *testing.T) {
			disk.leave(t, 10)
			greedy, modest := c.newCustomer(t, fixture), c.newCustomer(t, fixture)
			before := c.usage(t, greedy)

			disk.leave(t, 1.5)
			rounds := growUntilRefused(t, greedy)
			greedy.do(t, "use")
			modest.round(1).do(t, "grow", "use", "shrink", "purge")

			disk.leave(t, 0.4) // nobody can add anything now
			for i, round := range rounds {
				if round.do(t, "shrink"); i == len(rounds)-1 {
					round.do(t, "purge")
				}
			}
			testcluster.Eventually(t, "the account's usage to return", func() error {
				if now := c.usage(t, greedy); !slices.Equal(now, before) && !t.Failed() {
					return fmt.Errorf("%v", slices.DeleteFunc(now, func(q admin.Quota) bool { return slices.Contains(before, q) }))
				}
				return nil
			})
			c.deleteAccount(t, greedy)
			c.deleteAccount(t, modest)
			t.Logf("refused after %d rounds; the disk has %d KiB", len(rounds), disk.used()>>10)
		})
	}
}

// Each kind of Raft group fills the whole disk: an index group with messages, and the control group with secrets.
func TestTheSpaceOfDeletedRecordsReturns(t *testing.T) {
	t.Parallel()
	disk := startOnSmallDisk(t)
	c := newContract(t, disk.node)
	for _, fixture := range c.fixtures {
		if fixture.Title != "sqs" && fixture.Title != "secretsmanager" {
			continue
		}
		u, before := c.newCustomer(t, fixture), disk.used()
		growUntilRefused(t, u)
		full := disk.used()
		disk.node.Stop()
		disk.node.Start()
		disk.node.WaitServing()
		u.do(t, "use")
		c.deleteAccount(t, u)
		testcluster.Eventually(t, "the space to return", func() error {
			if now := disk.used(); now > before+(full-before)/4 {
				files, _ := exec.Command("du", "-a", disk.dir).CombinedOutput()
				return fmt.Errorf("%s: %d bytes before, %d when refused, and now\n%s", fixture.Title, before, full,
					files)
			}
			return nil
		})
		t.Logf("%s: %d KiB before, %d when refused, %d now", fixture.Title, before>>10, full>>10, disk.used()>>10)
	}
}

// growUntilRefused returns the rounds that have succeeded.
func growUntilRefused(t *testing.T, u customer) (rounds []customer) {
	for len(u.fixture.Stage("grow")) > 0 {
		round := u.round(len(rounds))
		if err := round.Run(t.Context(), "grow"); err != nil {
			if refusal, ok := errors.AsType[*compat.Refusal](err); !ok || !strings.Contains(refusal.Message, "disk space") || len(rounds) == 0 {
				t.Fatalf("after %d rounds: %v", len(rounds), err)
			}
			break
		}
		rounds = append(rounds, round)
	}
	return rounds
}

func (c *contract) usage(t *testing.T, u customer) []admin.Quota {
	var a admin.Account
	must(0, c.node.Admin.Do(t.Context(), "GET", "/v1/accounts/"+u.Account(), nil, &a))
	return a.Quotas
}
