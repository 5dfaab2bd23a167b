//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/ovs"
)

// call is an open connection through a load balancer.
type call struct {
	net.Conn
	target *guest
}

// ask sends a word and returns the address of the target that answers.
func (c call) ask() (string, error) {
	if err := c.SetDeadline(time.Now().Add(deadline)); err != nil {
		return "", err
	}
	if _, err := c.Write([]byte("hello")); err != nil {
		return "", err
	}
	buf := make([]byte, 100)
	n, err := c.Read(buf)
	_, target, _ := strings.Cut(string(buf[:n]), " at ")
	return target, err
}

// calls opens a connection from each client to each target.
func (b *balanced) calls(network string, clients ...*guest) (out []call) {
	b.t.Helper()
	for _, from := range clients {
		for _, to := range b.targets {
			eventually(b.t, func() error {
				conn, err := from.dial(network, b.door(from), time.Second)
				if err != nil {
					return err
				}
				c := call{conn, to}
				if got, err := c.ask(); got != to.Address {
					return errors.Join(fmt.Errorf("%s reaches %q", from.Address, got), err, conn.Close())
				}
				b.t.Cleanup(func() { conn.Close() })
				out = append(out, c)
				return nil
			})
		}
	}
	return out
}

// ended checks that the TCP connections of one target are reset, that its UDP flows get the other target, and that all others go on.
func (b *balanced) ended(when string, calls []call, target *guest) {
	b.t.Helper()
	for _, c := range calls {
		got, err := c.ask()
		var good bool
		switch {
		case c.target != target:
			good = err == nil && got == c.target.Address
		case c.LocalAddr().Network() == "udp":
			good = err == nil && got != c.target.Address
		default:
			good = errors.Is(err, unix.ECONNRESET)
		}
		if !good {
			b.t.Errorf("%s: %s from %s to %s: answered by %q, %v", when, c.LocalAddr().Network(), c.LocalAddr(), c.target.Address, got, err)
		}
	}
}

func TestConnectionsEndWithTheirTargetIfTheGroupSaysSo(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	near, far := b.targets[0], b.targets[1]
	everybody := append(slices.Clone(b.clients), b.internet)
	open := func() []call { return append(b.calls("tcp4", everybody...), b.calls("udp4", b.clients...)...) }
	health := func(ofNear, ofFar bool) {
		finds(b.World, b.group, far.Guest, ofFar)
		finds(b.World, b.group, near.Guest, ofNear)
		b.settle()
	}

	b.set(fsm.EndDeregistered, "true")
	calls := open()
	health(true, false)
	b.ended("unhealthy, which ends nothing", calls, nil)
	b.change(func(g *fsm.TargetGroup) { g.Targets[1].Draining = 1 })
	b.ended("draining", calls, nil)
	b.change(func(g *fsm.TargetGroup) { g.Targets = g.Targets[:1] })
	b.ended("deregistered", calls, far)

	b.change(func(g *fsm.TargetGroup) { g.Targets = b.group.Targets })
	health(false, false)
	b.set(fsm.EndUnhealthy, "true")
	calls = open()
	b.change(func(g *fsm.TargetGroup) { g.Targets = g.Targets[:1] })
	b.ended("deregistered, which ends nothing, and nobody is healthy", calls, nil)
	b.change(func(g *fsm.TargetGroup) { g.Targets = b.group.Targets })
	health(false, true)
	b.ended("unhealthy", calls, near)

	health(true, true)
	b.change(func(g *fsm.TargetGroup) {
		g.Attributes = []fsm.Tag{{Key: fsm.EndDeregistered, Value: "true"}, {Key: fsm.PreserveClientIP, Value: "false"}}
	})
	calls = b.calls("tcp4", everybody...)
	b.change(func(g *fsm.TargetGroup) { g.Targets = g.Targets[:1] })
	b.ended("deregistered from a group that hides its clients", calls, far)
	b.readable()
}

func TestTheSwitchLeavesAFormerTargetToTheNamespaceWhileItHasConnections(t *testing.T) {
	withOpenVSwitch(t)
	b := newBalanced(t)
	n, client, target := b.nodes[1], b.clients[1], b.targets[1]
	calls := append(b.calls("tcp4", client), b.calls("udp4", client)...)
	direct := func() bool {
		return strings.Contains(n.flows(t, fmt.Sprintf("table=%d", ovs.DeliverTable)), "nw_dst="+target.Address+" ")
	}
	b.change(func(g *fsm.TargetGroup) { g.Targets = g.Targets[:1] })
	must(t, n.reconcile(true))
	b.ended("deregistered", calls, nil)

	n.mu.Lock()
	s := n.spaces[b.group.VPC]
	s.targets = nil
	n.mu.Unlock()
	must(t, n.reconcile(true))
	b.ended("as after a start of the daemon", calls, nil)
	if direct() {
		t.Error("the bridge delivers to a former target that has connections")
	}

	for _, c := range calls {
		must(t, c.Close())
	}
	eventually(t, func() error { // instead of waiting for the kernel's timeouts
		err := inside(s.ns, func() error { return netlink.ConntrackTableFlush(netlink.ConntrackTable) })
		if err = errors.Join(err, n.reconcile(true)); err == nil && !direct() {
			err = errors.New("the bridge does not deliver to a former target without connections")
		}
		return err
	})
}
