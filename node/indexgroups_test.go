//go:build nightly

package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/testcluster"
)

// placedCluster has seven nodes, three replicas of each index group, and a bucket.
type placedCluster struct {
	*testcluster.Cluster
	t    *testing.T
	via  *testcluster.Node // gets the operator's requests
	down []fsm.NodeID
}

const placedBucket = "placed"

func startPlaced(t *testing.T) *placedCluster {
	c := &placedCluster{Cluster: testcluster.Start(t, 7), t: t}
	c.via = c.Nodes[0]
	c.set("index.replicas", "3")
	tenant{s3: s3client(t, c.Cluster, c.via)}.bucket(t, placedBucket)
	return c
}

func (c *placedCluster) do(method, path string, in, out any) {
	c.t.Helper()
	if err := c.via.Admin.Do(c.t.Context(), method, path, in, out); err != nil {
		c.t.Fatal(err)
	}
}

func (c *placedCluster) set(key, value string) {
	c.t.Helper()
	c.do("PATCH", "/v1/settings", admin.Settings{Values: []admin.Setting{{Key: key, Value: value}}}, nil)
}

func nodeID(n *testcluster.Node) fsm.NodeID { return fsm.NodeID("n-" + n.Name) }

// other returns a running node that is not one of these.
func (c *placedCluster) other(than ...fsm.NodeID) *testcluster.Node {
	return c.Nodes[slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool {
		return !slices.Contains(than, nodeID(n)) && !slices.Contains(c.down, nodeID(n))
	})]
}

// settle waits until all groups are ready and accepted by want, and exactly their nodes have their directories.
func (c *placedCluster) settle(want func(admin.IndexGroup) bool) (groups []admin.IndexGroup) {
	c.t.Helper()
	testcluster.Eventually(c.t, "settled index groups", func() error {
		groups = nil
		if err := c.via.Admin.Do(c.t.Context(), "GET", "/v1/index", nil, &groups); err != nil {
			return err
		}
		for _, g := range groups {
			if g.State != admin.IndexReady || g.Error != "" || len(g.Nodes) != 3 || want != nil && !want(g) {
				return fmt.Errorf("%+v", g)
			}
			for _, n := range c.Nodes {
				_, err := os.Stat(filepath.Join(n.Dir, "raft", string(g.Group)))
				if (err == nil) != slices.Contains(g.Nodes, nodeID(n)) && !slices.Contains(c.down, nodeID(n)) {
					return fmt.Errorf("directory on %s: %v, with %+v", n.Name, err, g)
				}
			}
		}
		return nil
	})
	return groups
}

// keepWriting writes and reads objects through all nodes, without retries. stop returns their keys.
func (c *placedCluster) keepWriting() (stop func() []string) {
	var clients []*s3.Client
	for _, n := range c.Nodes {
		once := func(o *s3.Options) { o.Retryer = aws.NopRetryer{} }
		clients = append(clients, s3.New(s3client(c.t, c.Cluster, n).Options(), once))
	}
	running, cancel := context.WithCancel(c.t.Context())
	ctx, done, bucket := context.WithoutCancel(running), make(chan struct{}), aws.String(placedBucket)
	var keys []string
	go func() {
		defer close(done)
		for pace := time.Tick(20 * time.Millisecond); running.Err() == nil; <-pace {
			i := len(keys)
			key := fmt.Sprintf("%c%d", 'a'+i%26, i)
			_, err := clients[i%7].PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader(key)})
			if err == nil {
				_, err = clients[(i+3)%7].HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: &key})
			}
			if err != nil {
				c.t.Errorf("%s: %v", key, err)
				return
			}
			keys = append(keys, key)
		}
	}()
	c.t.Cleanup(func() { <-done })
	return func() []string { cancel(); <-done; return keys }
}

//hive:test cluster 1m
func TestIndexGroupsSplitAndMoveOnSevenNodes(t *testing.T) {
	t.Parallel()
	c := startPlaced(t)
	stop := c.keepWriting()
	first := c.settle(nil)[0]
	c.via = c.other(first.Nodes...)

	// The leader's replica moves away, and then returns to its tombstone.
	for _, pair := range [][2]fsm.NodeID{{first.Leader, nodeID(c.via)}, {nodeID(c.via), first.Leader}} {
		c.do("POST", "/v1/index/move", admin.IndexMove{Group: first.Group, From: pair[0], To: pair[1]}, nil)
		c.settle(func(g admin.IndexGroup) bool { return slices.Contains(g.Nodes, pair[1]) })
	}
	c.do("POST", "/v1/index/split", admin.IndexSplit{Group: first.Group, At: placedBucket + "/m"}, nil)
	c.settle(nil)
	keys, groups := stop(), c.settle(nil)
	if len(groups) != 2 || groups[0].Keys+groups[1].Keys != len(keys) || groups[0].End != placedBucket+"/m" {
		t.Fatalf("%d keys were written: %+v", len(keys), groups)
	}

	c.via = c.other(slices.Concat(groups[0].Nodes, groups[1].Nodes)...)
	readAll(t, s3client(t, c.Cluster, c.via), placedBucket, keys...)
	c.via.Wait("remote groups", func(s admin.Status) bool {
		return len(s.Groups) == 3 && s.Groups[2].State == admin.StateRemote && s.Groups[2].Leader != "" &&
			len(s.Repair.Uncounted) == 0
	})
	for _, bad := range []struct {
		path, want string
		in         any
	}{
		{"split", "not found", admin.IndexSplit{Group: "control"}},
		{"split", "BUCKET/KEY", admin.IndexSplit{Group: "index-0", At: "s3://b/k"}},
		{"split", "inside the range", admin.IndexSplit{Group: "index-0", At: "zoo/"}},
		{"move", "has no replica", admin.IndexMove{Group: "index-0", From: nodeID(c.via), To: "x"}},
		{"move", "not a member", admin.IndexMove{Group: "index-0", From: groups[0].Leader, To: "x"}},
	} {
		err := c.via.Admin.Do(t.Context(), "POST", "/v1/index/"+bad.path, bad.in, nil)
		if err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}
