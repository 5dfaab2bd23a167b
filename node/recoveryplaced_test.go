//go:build nightly

package node_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// startInThirds returns a cluster with the objects a, m and z, which are in index-0, index-1 and index-2.
func startInThirds(t *testing.T) (*placedCluster, []admin.IndexGroup) {
	c := startPlaced(t)
	c.settle(nil)
	put(t, s3client(t, c.Cluster, c.via), placedBucket, "a", "m", "z")
	c.beginSplit("index-0", "h")
	c.settle(nil)
	c.beginSplit("index-1", "q")
	c.settle(nil)
	c.AwaitVoters(t)
	return c, c.settle(nil)
}

// lose stops nodes for good, and returns the plan to recover without them.
func (c *placedCluster) lose(ids ...fsm.NodeID) (plan admin.Recovery) {
	c.stop(ids...)
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *testcluster.Node) bool { return slices.Contains(ids, nodeID(n)) })
	testcluster.Eventually(c.t, "a plan", func() error {
		plan = admin.Recovery{}
		err := c.via.Admin.Do(c.t.Context(), "GET", "/v1/recovery", nil, &plan)
		deposed := func(g admin.RecoveryGroup) bool { return g.Leader != "" && g.Alive <= g.Voters/2 }
		if err == nil && (plan.Refused != "" || len(plan.Lost) != len(c.down) || slices.ContainsFunc(plan.Groups, deposed)) {
			err = fmt.Errorf("%+v", plan)
		}
		return err
	})
	return plan
}

func (c *placedCluster) recoverWith(choice admin.RecoveryChoice) {
	c.do("POST", "/v1/recovery", choice, nil)
	for _, n := range c.Nodes {
		n.Wait("recovered", func(s admin.Status) bool { return len(s.Members) == len(c.Nodes) && len(s.Serving) > 0 })
	}
	c.settle(func(g admin.IndexGroup) bool {
		return !slices.ContainsFunc(g.Nodes, func(id fsm.NodeID) bool { return slices.Contains(choice.Lost, id) })
	})
}

// awaitRebuilt waits until the survivors have rebuilt the lost nodes' shards.
func (c *placedCluster) awaitRebuilt() {
	c.via.Wait("rebuilt shards", func(s admin.Status) bool {
		return s.Places != nil && s.Places.Vacant+s.Places.Filling == 0
	})
}

//hive:test cluster 1m
func TestAnIndexGroupIsRecoveredWhileControlHasItsQuorum(t *testing.T) {
	c, groups := startInThirds(t)
	plan := c.lose(groups[1].Nodes[:2]...)
	if g := plan.Groups[2]; !plan.Groups[0].Intact || g.Intact || g.Head != groups[1].Nodes[2] || g.Alive != 1 {
		t.Fatalf("%+v", plan)
	}
	c.recoverWith(admin.RecoveryChoice{Lost: plan.Lost})
	client := s3client(t, c.Cluster, c.via)
	readAll(t, client, placedBucket, "a", "m", "z")
	if aside := must(filepath.Glob(filepath.Join(c.via.Dir, "raft", "control.*"))); len(aside) > 0 {
		t.Errorf("the control group has begun again: %v", aside)
	}
	c.awaitRebuilt()
}

//hive:test cluster 1m
func TestAPlacedClusterIsRecoveredWithoutTheQuorumOfControl(t *testing.T) {
	c, groups := startInThirds(t)
	var peers []admin.PeerGroup
	c.do("GET", "/v1/raft/peers", nil, &peers)
	var lost []fsm.NodeID // three voters of the control group, but no whole index group
	for _, p := range peers[0].Peers {
		last := func(g admin.IndexGroup) bool {
			return !slices.ContainsFunc(g.Nodes, func(id fsm.NodeID) bool { return id != p.Node && !slices.Contains(lost, id) })
		}
		if p.Suffrage == "Voter" && len(lost) < 3 && !slices.ContainsFunc(groups, last) {
			lost = append(lost, p.Node)
		}
	}
	plan := c.lose(lost...)
	if plan.Groups[0].Intact {
		t.Fatalf("%+v", plan)
	}
	c.recoverWith(admin.RecoveryChoice{Lost: plan.Lost})
	client, keys := s3client(t, c.Cluster, c.via), []string{"a", "m", "z"}
	wantListed(t, client, placedBucket, keys...)
	for _, key := range keys { // three lost nodes can be too many for their data
		must(client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: aws.String(placedBucket), Key: &key}))
	}
	wantListed(t, client, placedBucket)
}

func (c *placedCluster) writeSnapshot() {
	ctx, block := c.t.Context(), blockOf(1)
	client := ebs.New(ebs.Options{
		Region: testcluster.Region, Credentials: credentialsOf(c.t, c.Cluster),
		BaseEndpoint: aws.String("http://" + net.JoinHostPort(c.via.IP, cluster.APIPort)),
	})
	id := must(client.StartSnapshot(ctx, &ebs.StartSnapshotInput{VolumeSize: aws.Int64(1)})).SnapshotId
	sum := sha256.Sum256(block)
	must(client.PutSnapshotBlock(ctx, &ebs.PutSnapshotBlockInput{
		SnapshotId: id, BlockIndex: aws.Int32(0), BlockData: bytes.NewReader(block), DataLength: aws.Int32(snapshotBlock),
		Checksum:          aws.String(base64.StdEncoding.EncodeToString(sum[:])),
		ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
	}))
	must(client.CompleteSnapshot(ctx, &ebs.CompleteSnapshotInput{SnapshotId: id, ChangedBlocksCount: aws.Int32(1)}))
	testcluster.Eventually(c.t, "the snapshot", func() error {
		_, err := client.ListSnapshotBlocks(ctx, &ebs.ListSnapshotBlocksInput{SnapshotId: id})
		return err
	})
}

func (c *placedCluster) chunks() map[string]fsm.BlobRef {
	all := map[string]fsm.BlobRef{}
	c.viewIndex(func(v *fsm.View) {
		fsm.ChunksFrom(v, "", "", func(key string, row fsm.Chunk) bool { all[key] = row.Ref; return true })
	})
	return all
}

//hive:test cluster 1m
func TestAGroupWithoutAReplicaIsDiscardedOnlyByNameAndSnapshotsKeepTheirChunks(t *testing.T) {
	c, groups := startInThirds(t)
	c.writeSnapshot()
	chunks := c.chunks()

	// The third node loses only its replica, so that enough shards are left.
	c.lose(groups[0].Nodes[:2]...)
	third := c.node(groups[0].Nodes[2])
	third.Stop()
	if err := os.RemoveAll(filepath.Join(third.Dir, "raft", "index-0")); err != nil {
		t.Fatal(err)
	}
	third.Start()
	third.WaitServing()
	plan := c.lose()
	if keys := plan.Groups[1].LostKeys; keys == nil || *keys != (admin.KeyRange{End: placedBucket + "/h"}) {
		t.Fatalf("%+v", plan)
	}
	choice := admin.RecoveryChoice{Lost: plan.Lost}
	err := c.via.Admin.Do(t.Context(), "POST", "/v1/recovery", choice, nil)
	if err == nil || !strings.Contains(err.Error(), "--discard index-0") {
		t.Fatalf("without consent: %v", err)
	}
	backup := admin.BackupRequest{To: &admin.BackupPlace{Directory: t.TempDir()}}
	err = c.via.Admin.Stream(t.Context(), "POST", "/v1/backups", backup, func(admin.Progress) {})
	if err == nil || !strings.Contains(err.Error(), "group index-0") {
		t.Errorf("a backup without the group: %v", err)
	}

	choice.Discard = []fsm.GroupID{"index-0"}
	c.recoverWith(choice)
	c.awaitRebuilt()
	client := s3client(t, c.Cluster, c.via)
	put(t, client, placedBucket, "b", "n")
	wantListed(t, client, placedBucket, "b", "m", "n", "z")
	readAll(t, client, placedBucket, "b", "m", "n", "z")
	c.do("POST", "/v1/scrub", nil, nil) // it waits for the list of live blobs to be complete
	if now := c.chunks(); len(chunks) == 0 || !maps.Equal(now, chunks) {
		t.Errorf("the index has %d chunks, and had %d", len(now), len(chunks))
	}
}
