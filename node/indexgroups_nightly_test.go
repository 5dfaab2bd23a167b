//go:build nightly

package node_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/diagnosis"
	"hive/node/testcluster"
)

func (c *placedCluster) node(id fsm.NodeID) *testcluster.Node {
	return c.Nodes[slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return nodeID(n) == id })]
}

func (c *placedCluster) stop(ids ...fsm.NodeID) {
	for _, id := range ids {
		c.node(id).Stop()
	}
	c.down = append(c.down, ids...)
	c.via = c.other()
}

func (c *placedCluster) restart() {
	for _, id := range c.down {
		c.node(id).Start()
	}
	for _, id := range c.down {
		c.node(id).WaitServing()
	}
	c.down = nil
}

func (c *placedCluster) change(ch admin.Change) {
	c.t.Helper()
	if err := c.via.Admin.Change(c.t.Context(), ch, func(admin.Progress) {}); err != nil {
		c.t.Fatal(err)
	}
}

func notOn(node fsm.NodeID) func(admin.IndexGroup) bool {
	return func(g admin.IndexGroup) bool { return !slices.Contains(g.Nodes, node) }
}

//hive:test cluster 2m
func TestIndexGroupsSplitByThemselvesAndFollowTheNodes(t *testing.T) {
	c := startPlaced(t)
	keys := numbered("key", 60)
	put(t, s3client(t, c.Cluster, c.via), placedBucket, keys...)
	c.set("index.split-keys", "24")
	groups := c.settle(func(g admin.IndexGroup) bool { return g.Keys <= 24 && g.Leader == g.Preferred })
	if len(groups) != 4 { // 24 keys stay, and three pieces of 12 move
		t.Fatalf("%+v", groups)
	}

	dead := groups[1].Leader
	c.set("placement.replace-after", "2s")
	c.stop(dead)
	c.settle(notOn(dead))
	c.set("placement.replace-after", "")
	c.restart()
	groups = c.settle(nil)

	removed := groups[2].Leader
	c.via = c.other(groups[2].Nodes...)
	c.change(admin.Change{Action: admin.RemovePeer, Node: removed})
	c.down = []fsm.NodeID{removed} // it does not follow the directory any more
	c.settle(notOn(removed))
	c.change(admin.Change{Action: admin.Promote, Node: removed})
	c.down = nil

	drained := c.settle(nil)[0].Leader
	c.via = c.other(drained)
	c.do("POST", "/v1/drain", admin.DrainChange{Node: drained}, nil)
	c.settle(notOn(drained))
	testcluster.Eventually(t, "the drain", func() error {
		var d admin.Drain
		err := c.via.Admin.Do(t.Context(), "GET", "/v1/drain?node="+string(drained), nil, &d)
		if err == nil && d.State != admin.DrainDone {
			err = fmt.Errorf("%+v", d)
		}
		return err
	})
	c.change(admin.Change{Action: admin.RemoveNode, Node: drained})
	c.stop(drained)
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *testcluster.Node) bool { return nodeID(n) == drained })
	readAll(t, s3client(t, c.Cluster, c.via), placedBucket, keys...)
}

//hive:test cluster 1m
func TestAnIndexGroupWithoutAQuorumAffectsOnlyItsKeys(t *testing.T) {
	c := startPlaced(t)
	c.settle(nil)
	put(t, s3client(t, c.Cluster, c.via), placedBucket, "a", "z")
	c.do("POST", "/v1/index/split", admin.IndexSplit{Group: "index-0"}, nil)
	upper := c.settle(nil)[1]
	c.AwaitVoters(t)
	c.via = c.other(upper.Nodes...)
	to := upper.Nodes[(slices.Index(upper.Nodes, upper.Leader)+1)%3]
	c.change(admin.Change{Action: admin.TransferLeadership, Group: upper.Group, Node: to})
	c.settle(func(g admin.IndexGroup) bool { return g.Group != upper.Group || g.Leader == to && g.Preferred == to })

	c.stop(upper.Nodes[:2]...)
	survivor := c.node(upper.Nodes[2])
	client := s3client(t, c.Cluster, survivor)
	lost := &s3.HeadObjectInput{Bucket: aws.String(placedBucket), Key: aws.String("z")}
	if _, err := client.HeadObject(t.Context(), lost); err == nil {
		t.Fatal("a read without a quorum has succeeded")
	}
	readAll(t, client, placedBucket, "a")
	resp, err := http.Get("http://" + survivor.IP + ":" + cluster.APIPort + "/-/ready")
	if err != nil {
		t.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Errorf("the survivor is not ready: %s", resp.Status)
	}

	c.via = c.other(upper.Nodes...)
	var problems []diagnosis.Problem
	if c.do("GET", "/v1/problems", nil, &problems); !strings.Contains(fmt.Sprint(problems), "No leader in index-1.") {
		t.Errorf("problems: %v", problems)
	}
	var effect admin.Effect
	c.do("POST", "/v1/change", admin.Change{Action: admin.Demote, Node: nodeID(survivor), DryRun: true}, &effect)
	if !strings.Contains(effect.Refused, "index-1 would lose its quorum") {
		t.Errorf("%+v", effect)
	}
	c.restart()
	c.settle(nil)
	readAll(t, client, placedBucket, "z")
}
