//go:build system && nightly

package test

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/node/admin"
	"hive/test/rig"
)

// TestHistoriesAreLinearizableWhileGroupsSplitAndMove scatters registers among the keys that are moving. In each round,
// the leader of the source or of the new group is killed or cut off in the middle of a split, and again during a move.
//
//hive:test cluster 3m
func TestHistoriesAreLinearizableWhileGroupsSplitAndMove(t *testing.T) {
	const nodes, rounds, keysPerRound = 6, 4, 60_000
	w := newNetwork(t, nodes)
	c := form(t, nodes, w.options)
	mustHive(t, "cluster", "settings", "index.replicas=3", "--hive-dir", c.Nodes[0].Dir)
	atRest(t, c)
	var s3s []*s3.Client
	for _, n := range c.Nodes {
		s3s = append(s3s, s3Client(n, root(c)))
	}
	bucket(t, s3s[0], "registers")
	_, err := s3s[0].PutBucketVersioning(soon(t), &s3.PutBucketVersioningInput{
		Bucket: aws.String("registers"), VersioningConfiguration: &types.VersioningConfiguration{Status: "Enabled"},
	})
	must(t, err)

	var h history
	var folder atomic.Int32
	stop := make(chan struct{})
	running := objectClients(t, &h, s3s, stop, func(key string) string {
		return fmt.Sprintf("%d/%05d%s", folder.Load(), crc32.ChecksumIEEE([]byte(key))%keysPerRound, key)
	})
	end := sync.OnceFunc(func() { close(stop); running.Wait() })
	defer end()
	for round := range rounds {
		folder.Store(int32(rounds - round))
		prefix := fmt.Sprint(folder.Load(), "/")
		addDeleteMarkers(t, s3s[0], "registers", prefix, keysPerRound)
		disturb := func(g admin.IndexGroup) {
			i := slices.IndexFunc(c.Nodes, func(n *rig.Node) bool { return "n-"+n.Name == string(g.Leader) })
			t.Logf("round %d: the leader fails of %+v", round, g)
			if round < rounds/2 {
				must(t, c.Nodes[i].Kill())
			} else {
				w.isolate(i)
			}
			settle(t, &h, 60)
			if round >= rounds/2 {
				w.heal(i)
			}
			must(t, c.StartAll(soon(t)))
		}
		split, err := c.Nodes[0].SplitIndex(soon(t), "registers/"+prefix)
		must(t, err)
		disturb(halfSplit(t, c, split)[round%2])
		all := atRest(t, c)
		g := all[slices.IndexFunc(all, func(g admin.IndexGroup) bool { return g.Group == split.New })]
		if g.Keys < keysPerRound {
			t.Fatalf("keys are lost: %+v", g)
		}
		_, err = c.Nodes[0].MoveReplica(soon(t), g, rand.New(rand.NewPCG(1, uint64(round))))
		must(t, err)
		disturb(g)
		atRest(t, c)
	}
	end()
	check(t, "objects", &h)
}

// addDeleteMarkers is the quickest way to give a versioned bucket many keys.
func addDeleteMarkers(t *testing.T, client *s3.Client, bucket, prefix string, count int) {
	t.Helper()
	for from := 0; from < count; from += 1000 {
		keys := &types.Delete{Quiet: aws.Bool(true)}
		for i := range 1000 {
			keys.Objects = append(keys.Objects, types.ObjectIdentifier{Key: aws.String(fmt.Sprintf("%s%05d", prefix, from+i))})
		}
		out, err := client.DeleteObjects(soon(t), &s3.DeleteObjectsInput{Bucket: &bucket, Delete: keys})
		must(t, err)
		if len(out.Errors) > 0 {
			t.Fatalf("%d keys failed: %s", len(out.Errors), *out.Errors[0].Message)
		}
	}
}

// halfSplit returns the source and the new group once some keys have moved and others have not.
func halfSplit(t *testing.T, c *rig.Cluster, split admin.IndexSplit) (pair []admin.IndexGroup) {
	t.Helper()
	must(t, rig.Await(soon(t), "the middle of the split", func(ctx context.Context) error {
		all, err := c.Nodes[0].IndexGroups(ctx)
		pair = slices.DeleteFunc(all, func(g admin.IndexGroup) bool {
			return g.Group != split.Group && g.Group != split.New || g.Leader == ""
		})
		if err == nil && (len(pair) != 2 || pair[1].Keys == 0 || pair[1].Remaining == 0) {
			err = fmt.Errorf("%+v", pair)
		}
		return err
	}))
	return pair
}

func atRest(t *testing.T, c *rig.Cluster) (all []admin.IndexGroup) {
	t.Helper()
	must(t, rig.Await(soon(t), "the end of splits and moves", func(ctx context.Context) (err error) {
		all, err = c.Nodes[0].IndexAtRest(ctx)
		return err
	}))
	return all
}
