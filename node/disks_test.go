package node_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/node/admin"
	"hive/node/testcluster"
)

// readAll reads objects back whose content is their key.
func readAll(t *testing.T, c *s3.Client, bucket string, keys ...string) {
	t.Helper()
	for _, key := range keys {
		out, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(out.Body)
		if err != nil || string(body) != key {
			t.Errorf("%s: %q, %v", key, body, err)
		}
	}
}

func numbered(when string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprint(when, i))
	}
	return out
}

func TestANodeGetsDisksAndLosesThem(t *testing.T) {
	t.Parallel()
	a, b := t.TempDir(), t.TempDir() // before the cluster, which is checked in the end, when later ones are gone
	c := testcluster.Start(t, 1)
	n := c.Nodes[0]
	change := func(action, dir string) (disks []admin.NodeDisk, err error) {
		return disks, n.Admin.Do(t.Context(), "POST", "/v1/disks", admin.DiskChange{Action: action, Dir: dir}, &disks)
	}
	await := func(what string, want func([]admin.NodeDisk) bool) {
		t.Helper()
		testcluster.Eventually(t, what, func() error {
			var disks []admin.NodeDisk
			if err := n.Admin.Do(t.Context(), "GET", "/v1/disks", nil, &disks); err != nil || !want(disks) {
				return fmt.Errorf("%+v, %v", disks, err)
			}
			return nil
		})
	}
	client := s3client(t, c, n)
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("data"), CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: testcluster.Region},
	}); err != nil {
		t.Fatal(err)
	}
	all := numbered("first", 20)
	put(t, client, "data", all...)
	if _, err := change(admin.DiskRemove, n.Dir); err == nil || !strings.Contains(err.Error(), "add another one first") {
		t.Errorf("the only disk is removed: %v", err)
	}
	for _, dir := range []string{a, b} {
		if disks, err := change(admin.DiskAdd, dir); err != nil {
			t.Fatalf("%+v %v", disks, err)
		}
	}
	for dir, want := range map[string]string{a: "already in use", "relative": "specify an absolute path", filepath.Join(a, "none"): "no such directory"} {
		if _, err := change(admin.DiskAdd, dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", dir, err)
		}
	}
	put(t, client, "data", numbered("second", 20)...)
	all = append(all, numbered("second", 20)...)
	if _, err := change(admin.DiskRemove, n.Dir); err != nil {
		t.Fatal(err)
	}
	await("the node's directory to be empty", func(d []admin.NodeDisk) bool { return len(d) == 2 })
	readAll(t, client, "data", all...)

	// The mount of one disk vanishes. The node notices, and copies the shards from the files that it still has open.
	away := a + ".away"
	if err := os.Rename(a, away); err != nil {
		t.Fatal(err)
	}
	await("the disk to be given up", func(d []admin.NodeDisk) bool { return len(d) == 2 && d[1].State == admin.DiskLost })
	testcluster.Eventually(t, "the repair", func() error {
		var s admin.Status
		if err := n.Admin.Do(t.Context(), "GET", "/v1/status?nodes=all", nil, &s); err != nil {
			return err
		}
		if told := s.Nodes[0].Troubles; len(told) != 1 || told[0].Kind != admin.TroubleDiskLost || told[0].Disk != a {
			return fmt.Errorf("%+v", told)
		}
		return nil
	})
	readAll(t, client, "data", all...)
	if err := os.Mkdir(a, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := change(admin.DiskAdd, a); err == nil || !strings.Contains(err.Error(), "no disk is mounted at") {
		t.Errorf("the directory below the mount is used: %v", err)
	}
	n.Stop()
	n.Start()
	n.WaitServing()
	readAll(t, client, "data", all...)
	if names, err := os.ReadDir(a); len(names) > 0 || err != nil {
		t.Errorf("written below the mount: %v %v", names, err)
	}

	// It comes back.
	if err := os.Remove(a); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(away, a); err != nil {
		t.Fatal(err)
	}
	if disks, err := change(admin.DiskAdd, a); err != nil || len(disks) != 2 || disks[1].State != admin.DiskServes {
		t.Errorf("%+v %v", disks, err)
	}
	put(t, client, "data", numbered("third", 20)...)
	readAll(t, client, "data", append(all, numbered("third", 20)...)...)
}

func TestOthersTakeThePlacesOfANodeThatStaysAway(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 4)
	first, away := c.Nodes[0], c.Nodes[3]
	testcluster.Eventually(t, "the setting", func() error {
		var set admin.Settings
		return first.Admin.Do(t.Context(), "PATCH", "/v1/settings", admin.Settings{Values: []admin.Setting{{Key: "placement.replace-after", Value: "1s"}}}, &set)
	})
	client := s3client(t, c, first)
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("data"), CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: testcluster.Region},
	}); err != nil {
		t.Fatal(err)
	}
	put(t, client, "data", numbered("before", 30)...)
	await := func(what string, want func(admin.Placement, admin.PlacementNode) bool) {
		t.Helper()
		testcluster.Eventually(t, what, func() error {
			var p admin.Placement
			if err := first.Admin.Do(t.Context(), "GET", "/v1/placement", nil, &p); err != nil || !want(p, p.Nodes[3]) {
				return fmt.Errorf("%+v, %v", p, err)
			}
			return nil
		})
	}
	away.Stop()
	await("others to take its places", func(p admin.Placement, n admin.PlacementNode) bool {
		return n.Replaced && n.Places == 0 && p.State == admin.PlacementSettled
	})
	put(t, client, "data", numbered("while", 30)...)
	away.Start()
	away.WaitServing()
	await("it to get places again", func(p admin.Placement, n admin.PlacementNode) bool {
		return !n.Replaced && n.Places == 48 && p.State == admin.PlacementSettled // a quarter of 64 partitions with 3 places each
	})
	readAll(t, s3client(t, c, away), "data", append(numbered("before", 30), numbered("while", 30)...)...)
}
