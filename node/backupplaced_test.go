//go:build nightly

package node_test

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
)

func (c *placedCluster) beginSplit(group fsm.GroupID, key string) {
	c.t.Helper()
	c.do("POST", "/v1/index/split", admin.IndexSplit{Group: group, At: placedBucket + "/" + key}, nil)
}

// viewIndex shows fn the state of each index group, by way of a backup.
func (c *placedCluster) viewIndex(fn func(*fsm.View)) {
	key, dir := newKey(c.t, c.Cluster), c.t.TempDir()
	b := openBackup(c.t, dir, createBackup(c.t, c.Cluster, dir).Name, key)
	for _, p := range b.Groups()[1:] {
		if err := loadState(c.t, b, p).View(func(v *fsm.View) error { fn(v); return nil }); err != nil {
			c.t.Fatal(err)
		}
	}
}

//hive:test cluster 1m
func TestBackupsCoverGroupsOnOtherNodesAndNewOnes(t *testing.T) {
	c := startPlaced(t)
	first := c.settle(nil)[0]
	key, dir := newKey(t, c.Cluster), filepath.Join(t.TempDir(), "backups")
	c.writeSnapshot()
	planBackups(t, c.Cluster, dir)
	blobs := func() int { return len(must(filepath.Glob(filepath.Join(dir, "data-*", "*", "*.age")))) }
	chunks := blobs()
	stop := c.keepWriting()

	// Full backups while groups are created, filled and moved.
	verified := func() int {
		other := t.TempDir()
		made := createBackup(t, c.Cluster, other)
		content, err := openBackup(t, other, made.Name, key).Verify(t.Context(), func(archive.Part) {})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("backup of %d objects; writes waited for %.0f ms", content.Objects, made.Held)
		return content.Objects
	}
	move := admin.IndexMove{Group: first.Group, From: first.Leader, To: nodeID(c.other(first.Nodes...))}
	var counts []int
	for _, change := range []func(){
		func() { c.do("POST", "/v1/index/move", move, nil) },
		func() { c.beginSplit("index-0", "h") },
		func() { c.beginSplit("index-1", "q") },
	} {
		change()
		counts = append(counts, verified(), verified())
		c.settle(nil)
	}
	counts = append(counts, verified())
	keys := stop()
	if counts = append(counts, verified()); !slices.IsSorted(counts) || slices.Max(counts) != len(keys) {
		t.Errorf("successive backups have %v of %d objects", counts, len(keys))
	}

	// The scheduled backup has one index group, and the log has the others.
	c.do("POST", "/v1/backup/log", nil, nil)
	moment := time.Now()
	testcluster.Eventually(t, "the objects' data", func() error {
		if found := blobs() - chunks; found < len(keys) {
			return fmt.Errorf("%d of %d blobs", found, len(keys))
		}
		return nil
	})
	put(t, s3client(t, c.Cluster, c.via), placedBucket, "too late")
	c.do("POST", "/v1/backup/log", nil, nil)
	b := openBackup(t, dir, must(archive.ChooseAt(t.Context(), archive.Directory(dir), archive.Latest, moment)).Name, key)
	if len(b.Groups()) != 2 {
		t.Fatalf("the log had a gap, so there is a newer backup: %+v", b.Groups())
	}
	restored, _ := testcluster.RestoreAt(t, 7, b, moment)
	again := &placedCluster{Cluster: restored, t: t, via: restored.Nodes[6]}
	if groups := again.settle(nil); len(groups) != 3 {
		t.Errorf("%+v", groups)
	}
	client := s3client(t, c.Cluster, again.via)
	wantListed(t, client, placedBucket, keys...)
	fill(t, again.via, b)
	readAll(t, client, placedBucket, keys...)
	put(t, client, placedBucket, "a", "m", "z")
}

//hive:test cluster 1m
func TestAStorageKeyRotationReachesAllGroupsDuringASplit(t *testing.T) {
	c := startPlaced(t)
	c.settle(nil)
	client, keys := s3client(t, c.Cluster, c.via), numbered("k", 9)
	for _, key := range keys {
		must(client.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: aws.String(placedBucket), Key: &key, Body: strings.NewReader(key),
			ServerSideEncryption: types.ServerSideEncryptionAes256,
		}))
	}
	c.beginSplit("index-0", "k3")
	c.settle(nil)
	c.beginSplit("index-1", "k6")
	rotate(t, c.via, fsm.KeyStorage)
	awaitKeys(t, c.via, fsm.KeyStorage)
	found := map[uint32]int{}
	c.viewIndex(func(v *fsm.View) {
		fsm.DataKeysFrom(v.Unbounded(), fsm.Index, fsm.SealedPlace{}, func(_ fsm.SealedPlace, x fsm.SealedValue) bool {
			found[binary.BigEndian.Uint32((*x.Value)[1:])]++
			return true
		})
	})
	if found[2] != len(keys) || len(found) != 1 {
		t.Errorf("data keys by the number of the key that seals them: %v", found)
	}
	readAll(t, client, placedBucket, keys...)
}
