//go:build system

package test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hive/node/admin"
	"hive/test/rig"
)

// TestEveryObjectSurvivesTheNextLossOnceARemovedNodeIsReplaced removes a node for good and adds another while clients
// write.
func TestEveryObjectSurvivesTheNextLossOnceARemovedNodeIsReplaced(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	l := newLoad(t, c, "places")
	l.start(t, 4)
	l.progress(t, 60)
	gone := c.Nodes[2]
	must(t, gone.Kill())
	l.progress(t, 60)
	first := c.Nodes[0].Dir
	mustHive(t, "node", "remove", gone.Name, "--force", "--yes", "--hive-dir", first)
	if out := mustHive(t, "status", "--hive-dir", first); !strings.Contains(out, "shard slots are vacant") {
		t.Errorf("the status does not tell of vacant places:\n%s", out)
	}
	out, err := hive(t, "node", "remove", c.Nodes[1].Name, "--force", "--yes", "--hive-dir", first)
	if err == nil || !strings.Contains(out, "would lose the objects") {
		t.Errorf("removing another node, without which objects are lost: %v\n%s", err, out)
	}
	l.progress(t, 60)
	var token admin.NewToken
	must(t, json.Unmarshal([]byte(mustHive(t, "token", "create", "--hive-dir", first, "--output", "json")), &token))
	ips, err := rig.Loopback(1)
	must(t, err)
	_, err = c.Add(soon(t), ips[0], token.Token)
	must(t, err)
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *rig.Node) bool { return n == gone })
	l.progress(t, 60)
	l.stop()
	awaitFilled(t, c)
	must(t, c.Voters(soon(t)))
	for i, lost := range c.Nodes {
		must(t, lost.Kill())
		l.verify(t, s3Client(c.Nodes[(i+1)%3], root(c)))
		must(t, lost.Start())
		must(t, c.Ready(soon(t)))
	}
}

// TestObjectsMoveToANodeThatJoinsLaterAndAwayFromOneThatGoes does so while clients write.
func TestObjectsMoveToANodeThatJoinsLaterAndAwayFromOneThatGoes(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	l := newLoad(t, c, "moves")
	l.pause = 50 * time.Millisecond // every object is read back once for each node
	l.start(t, 4)
	l.progress(t, 60)
	first := c.Nodes[0].Dir
	placement := func(args ...string) (p admin.Placement) {
		t.Helper()
		must(t, json.Unmarshal([]byte(mustHive(t, append([]string{"placement"}, append(args, "--hive-dir", first, "--output", "json")...)...)), &p))
		return p
	}
	if out, err := hive(t, "placement", "apply", "--without", "node2", "--yes", "--hive-dir", first); err == nil || !strings.Contains(out, "join another node first") {
		t.Errorf("two nodes are to keep the objects of three: %v\n%s", err, out)
	}
	add(t, c, 1)
	if plan := placement("plan"); plan.Moves != 512 || len(plan.Nodes) != 4 { // the new node is in the zone of the first
		t.Errorf("%+v", plan)
	}
	placement("apply", "--yes")
	l.progress(t, 60)
	settled(t, first, patience)
	var places []int
	for _, n := range placement("status").Nodes {
		places = append(places, n.Places)
	}
	if !slices.Equal(places, []int{512, 1024, 1024, 512}) {
		t.Errorf("the nodes have %d of 3072 places", places)
	}
	gone := c.Nodes[1]
	placement("apply", "--without", gone.Name, "--yes")
	l.progress(t, 60)
	settled(t, first, patience)
	mustHive(t, "node", "remove", gone.Name, "--yes", "--hive-dir", first)
	must(t, gone.Kill())
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *rig.Node) bool { return n == gone })
	l.progress(t, 60)
	l.stop()
	must(t, c.Voters(soon(t)))
	must(t, c.Repaired(soon(t)))
	for i, lost := range c.Nodes {
		must(t, lost.Kill())
		l.verify(t, s3Client(c.Nodes[(i+1)%3], root(c)))
		must(t, lost.Start())
		must(t, c.Ready(soon(t)))
	}
}

// TestOneNodeBecomesThreeAndFive loses no object, whatever node is lost then.
func TestOneNodeBecomesThreeAndFive(t *testing.T) {
	t.Parallel()
	c := form(t, 1)
	l := newLoad(t, c, "grows")
	l.pause = 50 * time.Millisecond // every object is read back once for each node
	l.start(t, 4)
	l.progress(t, 60)
	first := c.Nodes[0].Dir
	if out, err := hive(t, "placement", "grow", "--yes", "--hive-dir", first); err == nil || !strings.Contains(out, "join more nodes first") {
		t.Errorf("a single node: %v\n%s", err, out)
	}
	for _, size := range []int{3, 5} {
		add(t, c, size-len(c.Nodes))
		if out := mustHive(t, "status", "--hive-dir", first); size == 3 && !strings.Contains(out, "hive placement grow") {
			t.Errorf("the status does not tell that objects have one copy:\n%s", out)
		}
		mustHive(t, "placement", "grow", "--yes", "--hive-dir", first)
		l.progress(t, 60)
		awaitFilled(t, c)
		must(t, c.Voters(soon(t)))
		must(t, c.Repaired(soon(t)))
	}
	l.stop()
	for _, i := range []int{0, 2, 4} {
		one, two := c.Nodes[i], c.Nodes[(i+1)%5]
		must(t, one.Kill())
		must(t, two.Kill())
		l.verify(t, s3Client(c.Nodes[(i+2)%5], root(c)))
		must(t, one.Start())
		must(t, two.Start())
		must(t, c.Ready(soon(t)))
	}
}

// awaitFilled waits until every place has a node, and every node its shards.
func awaitFilled(t *testing.T, c *rig.Cluster) {
	t.Helper()
	waitFor(t, "all places to be filled", func() error {
		s, err := c.Nodes[0].Status(t.Context())
		// A status has no places if reading the state took more than a second.
		if err == nil && (s.Places == nil || s.Places.Vacant+s.Places.Filling > 0 || s.Repair.Owed > 0) {
			err = fmt.Errorf("%+v, %+v, %v", s.Places, s.Repair, s.Warnings)
		}
		return err
	})
}

// add lets n nodes join.
func add(t *testing.T, c *rig.Cluster, n int) {
	t.Helper()
	var made admin.NewToken
	must(t, json.Unmarshal([]byte(mustHive(t, "token", "create", "--uses", strconv.Itoa(n), "--hive-dir", c.Nodes[0].Dir, "--output", "json")), &made))
	ips, err := rig.Loopback(n)
	must(t, err)
	for _, ip := range ips {
		_, err = c.Add(soon(t), ip, made.Token)
		must(t, err)
	}
}

// settled waits until no object moves any more.
func settled(t *testing.T, dir string, limit time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	must(t, rig.Await(ctx, "the objects to have moved", func(ctx context.Context) error {
		var p admin.Placement
		err := admin.NewClient(dir).Do(ctx, "GET", "/v1/placement", nil, &p)
		if err == nil && p.State != admin.PlacementSettled {
			err = fmt.Errorf("%+v", p)
		}
		return err
	}))
}
