package failover

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
	"hive/net/nettest"
)

// condition is the state of a simulated node.
type condition int

const (
	running    condition = iota
	restarting           // only the lease keeper runs
	abandoned            // only the kernel runs
	poweredOff
)

// cluster runs a controller for a load balancer with an interface in the zones of n1 and n2.
type cluster struct {
	*nettest.World
	t *testing.T

	mu       sync.Mutex // guards the fields below
	nodes    map[fsm.NodeID]condition
	follower bool
}

func simulate(t *testing.T, nodes []fsm.NodeID, test func(*cluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := &cluster{World: nettest.New(t, nodes...), t: t, nodes: map[fsm.NodeID]condition{}}
		c.propose(&fsm.RaiseLevel{Level: 3})
		b := fsm.LoadBalancer{ID: "elb-1", Account: c.Account(1), Name: "b", VPC: nettest.VPC(1)}
		c.Decide(func(d *fsm.Draft) {
			fsm.LoadBalancers.Save(d, b.Key(), b)
			for zone := range 2 {
				n := fsm.Interface{
					ID: fsm.InterfaceID(fmt.Sprint("eni-", zone)), Account: b.Account, VPC: b.VPC, Manager: string(b.ID),
					Subnet: nettest.Subnet(1, zone), Address: fmt.Sprintf("172.31.%d.50", 16*zone),
				}
				fsm.Interfaces.Save(d, n.ID, n)
			}
		})
		go New(c.config()).Run(t.Context()) //nolint:errcheck // always nil
		c.after(time.Second+time.Millisecond, "n1 n2")
		test(c)
	})
}

func (c *cluster) config() Config {
	return Config{
		Control: c.World, Log: slog.New(slog.DiscardHandler),
		Voter: func(context.Context) (bool, error) { return true, nil },
		Leader: func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return !c.follower
		},
		Daemon: func(node fsm.NodeID) Daemon {
			return Daemon{Healthy: c.get(node) == running, Networks: true, Kept: c.get(node) == restarting}
		},
		Silent: func(ctx context.Context, m fsm.Member) bool {
			if c.get(m.ID) == poweredOff {
				<-ctx.Done()
			}
			return ctx.Err() != nil
		},
	}
}

func (c *cluster) propose(cmd fsm.Command) {
	c.t.Helper()
	if err := c.Propose(c.t.Context(), cmd); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) get(node fsm.NodeID) condition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[node]
}

func (c *cluster) set(node fsm.NodeID, to condition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[node] = to
}

func (c *cluster) lead(leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.follower = !leads
}

// after lets simulated time pass, and checks the nodes of the interfaces and the lost hosts.
func (c *cluster) after(d time.Duration, want string) {
	c.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	var got []string
	err := c.View(func(v *fsm.View) error {
		for _, p := range fsm.BalancerPlacements.Scan(v, "") {
			got = append(got, string(p.Node))
		}
		for node := range fsm.LostHosts.Scan(v, "") {
			got = append(got, "lost:"+string(node))
		}
		return nil
	})
	if err != nil || strings.Join(got, " ") != want {
		c.t.Fatalf("got %v, want %s: %v", got, want, err)
	}
}

var three = []fsm.NodeID{"n1", "n2", "n3"}

func TestASilentHostLosesItsAddressAndDoesNotTakeItBack(t *testing.T) {
	simulate(t, three, func(c *cluster) {
		c.set("n1", poweredOff)
		c.after(1500*time.Millisecond, "n1 n2")
		c.set("n1", running)
		c.after(5*time.Second, "n1 n2")
		c.set("n1", poweredOff)
		c.after(2500*time.Millisecond, "n3 n2 lost:n1")
		c.set("n1", running)
		c.after(3*time.Second, "n3 n2 lost:n1")
		c.after(2*spreadAfter, "n3 n2")
	})
}

func TestANewLeaderActsOnWhatItObservedAsAFollower(t *testing.T) {
	simulate(t, three, func(c *cluster) {
		c.lead(false)
		c.set("n1", poweredOff)
		c.after(3*time.Second, "n1 n2")
		c.lead(true)
		c.after(probeInterval, "n3 n2 lost:n1")
	})
}

func TestAHostWithoutADaemonKeepsItsAddressForALimitedTime(t *testing.T) {
	for state, limit := range map[condition]time.Duration{restarting: restartLimit, abandoned: keeperLimit} {
		simulate(t, three, func(c *cluster) {
			c.set("n1", state)
			c.after(limit, "n1 n2")
			c.after(time.Second, "n3 n2 lost:n1")
		})
	}
}

func TestAddressesOnOneNodeSpreadWhenAnotherIsStable(t *testing.T) {
	simulate(t, three[:2], func(c *cluster) {
		c.set("n2", poweredOff)
		c.after(3*time.Second, "n1 n1 lost:n2")
		c.set("n2", running)
		c.after(spreadAfter-time.Second, "n1 n1")
		c.after(2*time.Second, "n1 n2")
	})
}

func TestADrainMovesAddressesOnceAllDaemonsCanFollow(t *testing.T) {
	simulate(t, three, func(c *cluster) {
		c.set("n2", restarting)
		var m fsm.Member
		if err := c.View(func(v *fsm.View) error { m, _ = fsm.Members.Get(v, "n1"); return nil }); err != nil {
			c.t.Fatal(err)
		}
		m.Instances = fsm.InstancesMove
		c.propose(&fsm.UpdateMember{Member: m, Settings: fsm.Settings{Epoch: 3}})
		c.after(10*time.Second, "n1 n2")
		c.set("n2", running)
		c.after(time.Second, "n3 n2")
	})
}

func TestNoRecordOutlivesTheLastLoadBalancer(t *testing.T) {
	simulate(t, three, func(c *cluster) {
		c.set("n3", poweredOff)
		c.after(3*time.Second, "n1 n2 lost:n3")
		c.Decide(func(d *fsm.Draft) {
			fsm.LoadBalancers.Remove(d, fsm.BalancerKey("000000000001", "b"))
			fsm.Interfaces.Remove(d, "eni-0")
			fsm.Interfaces.Remove(d, "eni-1")
		})
		c.after(time.Second, "")
	})
}

func TestAHostThatRefusesConnectionsIsNotSilent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := fsm.Member{Addr: l.Addr().String()}
	if Silent(t.Context(), m) {
		t.Error("an open port is silent")
	}
	if l.Close(); Silent(t.Context(), m) {
		t.Error("a closed port is silent")
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if !Silent(expired, m) {
		t.Error("a timeout is an answer")
	}
}
