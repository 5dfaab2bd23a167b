package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"hive/test/rig"
)

// skewClock needs a binary that was built with the tag faults.
func (c *combined) skewClock(ctx context.Context, i int) (func() error, error) {
	n, days := c.cluster.Nodes[i], []time.Duration{100, 400, -100}[c.rand.IntN(3)]
	c.say("the clock of %s is off by %d days", n.Name, days)
	if n == c.home && days < 0 && c.has("recover") {
		// The only survivor's clock becomes the cluster time. So its correction is a jump, which holds expiry for an hour.
		c.lasting = `The cluster time jumped forward by 100 days[^.]*\.`
	}
	set := func(skew time.Duration) error {
		// The file is a link to another disk, because the node's own may be full when the clock is corrected.
		return os.WriteFile(c.path("clock-skew"), []byte(skew.String()), 0o600)
	}
	if err := errors.Join(set(days*24*time.Hour), os.Symlink(c.path("clock-skew"), filepath.Join(n.Dir, "clock-skew"))); err != nil {
		return nil, err
	}
	return func() error { return set(0) }, awaitStatus(ctx, "The clock of n-"+n.Name, c.home)
}

// changeAddress restarts one node, or all at once, with other addresses. They keep them.
func (c *combined) changeAddress(ctx context.Context, i int) (func() error, error) {
	moved := c.cluster.Nodes[i : i+1]
	if c.rand.IntN(2) == 0 {
		moved = c.cluster.Nodes
	}
	for _, n := range moved {
		if err := n.Kill(); err != nil {
			return nil, err
		}
	}
	for _, n := range moved {
		i := slices.Index(c.cluster.Nodes, n)
		ns, to := c.host.space(i), c.host.addr(100+i)
		c.say("%s moves to %s", n.Name, to)
		err := errors.Join(command(ctx, "ip -n %s addr del %s/24 dev eth0", ns, n.IP), command(ctx, "ip -n %s addr add %s/24 dev eth0", ns, to),
			command(ctx, "ip -n %s route replace default via %s.254", ns, c.host.subnet))
		if err != nil {
			return nil, err
		}
		if _, err := n.Command(ctx, "config", "bind="+to, "advertise="+to); err != nil {
			return nil, err
		}
		c.betweenWrites(func() { n.IP = to })
	}
	for _, n := range moved {
		if err := n.Start(); err != nil {
			return nil, err
		}
	}
	return func() error { return nil }, nil
}

func (c *combined) fillDisk(ctx context.Context, i int) (func() error, error) {
	n := c.cluster.Nodes[i]
	c.say("the disk of %s is full", n.Name)
	free, err := c.host.fill(i, 32<<20)
	if err != nil {
		return nil, err
	}
	c.freeDisk = sync.OnceValue(free)
	return c.freeDisk, awaitStatus(ctx, "disk of n-"+n.Name+" is (nearly )?full", c.home)
}

// partition cuts a node off from all others, whatever their addresses are. Clients still reach it.
func (c *combined) partition(ctx context.Context, i int) (func() error, error) {
	c.say("%s is cut off", c.cluster.Nodes[i].Name)
	err := c.host.filter(ctx, i, fmt.Sprintf(`table inet ordeal {
		chain i { type filter hook input priority 0; ip saddr %[1]s.254 accept; iifname eth0 drop; }
		chain o { type filter hook output priority 0; ip daddr %[1]s.254 accept; oifname eth0 drop; }
	}
	`, c.host.subnet))
	if err != nil {
		return nil, err
	}
	return func() error { return c.host.filter(ctx, i, "") }, awaitStatus(ctx, "is dead|No leader", c.home)
}

// quiesce pauses the workload until the survivor has everything, because a recovery may lose what it lacks.
func (c *combined) quiesce(ctx context.Context) error {
	c.betweenWrites(func() { c.paused = true })
	return errors.Join(c.cluster.Repaired(ctx), c.cluster.SameStates(ctx))
}

// loseMajority kills all nodes but the operator's, and recovers there. The lost nodes' guests keep running.
func (c *combined) loseMajority(ctx context.Context, _ int) (func() error, error) {
	lost := slices.DeleteFunc(slices.Clone(c.cluster.Nodes), func(n *rig.Node) bool { return n == c.home })
	c.say("all nodes but %s are lost", c.home.Name)
	for _, n := range lost {
		if err := n.Kill(); err != nil {
			return nil, err
		}
	}
	if err := awaitStatus(ctx, "No leader", c.home); err != nil {
		return nil, err
	}
	if err := poll(ctx, "the recovery", func() error { return c.recoverQuorum(ctx) }); err != nil {
		return nil, err
	}
	c.say("recovered")
	c.betweenWrites(func() { c.paused = false })
	return func() error { return c.bringBack(ctx, lost) }, awaitStatus(ctx, "vacant", c.home)
}

// recoverQuorum runs `hive recover`. If that is refused for a full disk, it frees space for the next attempt.
func (c *combined) recoverQuorum(ctx context.Context) error {
	err := c.hive(ctx, "recover", "--yes")
	if err != nil && c.freeDisk != nil && strings.Contains(err.Error(), "no space left") {
		return errors.Join(err, c.freeDisk())
	}
	return err
}

// bringBack starts the superseded nodes, which are a majority of the old members. They must stop, and then join again.
func (c *combined) bringBack(ctx context.Context, lost []*rig.Node) error {
	for _, n := range lost {
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range lost {
		if err := n.Exited(ctx); n.Runs() {
			return err
		}
		if pids := qemuProcesses(n.Dir); len(pids) > 0 {
			return fmt.Errorf("%s is superseded and has left its guest running", n.Name)
		}
	}
	for _, n := range lost {
		c.say("%s joins again", n.Name)
		err := poll(ctx, n.Name+" to join", func() error { // a rotation of the CA revokes tokens
			token, err := c.joinToken(ctx)
			if err != nil {
				return err
			}
			return n.Join(c.home.IP, token)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
