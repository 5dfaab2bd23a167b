//go:build system && nightly

package test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hive/node/admin"
	"hive/test/rig"
)

//hive:test cluster 3m
func TestWritesContinueWithAFullNodeAndANewNodeTakesItsShare(t *testing.T) {
	t.Parallel()
	small, large := shortDir(t), shortDir(t)
	must(t, syscall.Mount("tmpfs", small, "tmpfs", 0, "size=512m"))
	t.Cleanup(func() { must(t, syscall.Unmount(small, 0)) })
	c := form(t, 5, func(o *rig.Options) {
		o.Place = func(i int) string {
			if i == 1 {
				return filepath.Join(small, "node2")
			}
			return filepath.Join(large, fmt.Sprint("node", i+1))
		}
	})
	first := c.Nodes[0]
	objects := map[string][]byte{}
	write := func() {
		for _, n := range c.Nodes {
			for _, size := range []int{4096, 3 << 20} {
				key := fmt.Sprint(len(objects))
				objects[key] = noise(key, size)
				put(t, s3Client(n, root(c)), "uneven", key, objects[key])
			}
		}
	}
	verify := func() {
		for key, want := range objects {
			if !bytes.Equal(get(t, s3Client(first, root(c)), "uneven", key), want) {
				t.Fatalf("object %s differs", key)
			}
		}
	}
	bucket(t, s3Client(first, root(c)), "uneven")
	write()

	var space syscall.Statfs_t
	must(t, syscall.Statfs(small, &space))
	ballast := make([]byte, int64(space.Bavail)*space.Bsize-45<<20) // leaves less than the reserve
	must(t, os.WriteFile(filepath.Join(small, "ballast"), ballast, 0o600))
	for _, n := range c.Nodes {
		awaitPlacement(t, n, "node2 to be full", func(nodes []admin.PlacementNode) bool { return nodes[1].Free == 0 })
	}
	write()
	if out := mustHive(t, "status", "--hive-dir", first.Dir); !strings.Contains(out, "disk of n-node2 is full") {
		t.Errorf("the status does not name the full node:\n%s", out)
	}
	must(t, c.Voters(soon(t)))
	must(t, c.Nodes[2].Kill())
	must(t, c.Nodes[3].Kill())
	must(t, c.Ready(soon(t)))
	verify()
	must(t, c.StartAll(soon(t)))

	mustHive(t, "cluster", "settings", "placement.auto-rebalance=true", "--hive-dir", first.Dir)
	add(t, c, 1)
	awaitPlacement(t, first, "the new node to take over from the full one", func(nodes []admin.PlacementNode) bool {
		return len(nodes) == 6 && nodes[5].Places > nodes[1].Places
	})
	write()
	settled(t, first.Dir, patience)
	verify()
}

func awaitPlacement(t *testing.T, n *rig.Node, what string, want func([]admin.PlacementNode) bool) {
	t.Helper()
	waitFor(t, what, func() error {
		var p admin.Placement
		err := n.Admin().Do(t.Context(), "GET", "/v1/placement", nil, &p)
		if err == nil && !want(p.Nodes) {
			err = fmt.Errorf("%+v", p)
		}
		return err
	})
}
