//go:build nightly

package node_test

import (
	"fmt"
	"math/bits"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
)

//hive:test cluster 2m
func TestEmptyGroupsMakeRoomForSplitsAndBackupsFollow(t *testing.T) {
	t.Parallel()
	c := &placedCluster{Cluster: testcluster.Start(t, 3), t: t}
	c.via = c.Nodes[0]
	client, key, dir := s3client(t, c.Cluster, c.Nodes[1]), newKey(t, c.Cluster), t.TempDir()
	tenant{s3: client}.bucket(t, placedBucket)
	var early []string  // a key of each empty group
	for n := range 63 { // as a binary tree, so that splits overlap
		early = append(early, fmt.Sprintf("%03d", bits.Reverse8(uint8(n+1))))
		in := admin.IndexSplit{Group: fsm.IndexGroupID(n + 1 - 1<<(bits.Len(uint(n+1))-1)), At: placedBucket + "/" + early[n]}
		testcluster.Eventually(t, "a split", func() error { return c.via.Admin.Do(t.Context(), "POST", "/v1/index/split", in, nil) })
	}
	settle := func(most int) {
		testcluster.Eventually(t, "small groups, and no files of others", func() error {
			var groups []admin.IndexGroup
			c.do("GET", "/v1/index", nil, &groups)
			if i := slices.IndexFunc(groups, func(g admin.IndexGroup) bool { return g.State != admin.IndexReady || g.Keys > most }); i >= 0 {
				return fmt.Errorf("%+v", groups[i])
			}
			if files := must(filepath.Glob(c.via.Dir + "/../*/raft/index-*/state.db")); len(files) != 3*len(groups) {
				return fmt.Errorf("%d replicas of %d groups", len(files), len(groups))
			}
			return nil
		})
	}
	settle(0)
	planBackups(t, c.Cluster, dir)
	keys := numbered("k", 50)
	put(t, client, placedBucket, keys...)
	c.set("index.split-keys", "16")
	settle(16)

	c.Nodes[1].Stop()
	c.Nodes[1].Start()
	c.Nodes[1].WaitServing()
	put(t, client, placedBucket, early...)
	keys = append(keys, early...)
	wantListed(t, client, placedBucket, keys...)
	moment := time.Now()
	testcluster.Eventually(t, "the change log", func() error { return c.via.Admin.Do(t.Context(), "POST", "/v1/backup/log", nil, nil) })

	from := openBackup(t, dir, must(archive.ChooseAt(t.Context(), archive.Directory(dir), archive.Latest, moment)).Name, key)
	restored, _ := testcluster.RestoreAt(t, 3, from, moment)
	client = s3client(t, c.Cluster, restored.Nodes[0])
	wantListed(t, client, placedBucket, keys...)
	fill(t, restored.Nodes[0], from)
	readAll(t, client, placedBucket, keys...)
}
