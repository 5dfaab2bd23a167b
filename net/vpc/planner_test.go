package vpc_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// changer makes random changes of everything that a node's network depends on.
type changer struct {
	*nettest.World
	*rand.Rand
	guests []nettest.Guest
	number int
	rules  []fsm.SecurityGroupRuleID
}

func (c *changer) account() (int, fsm.AccountID) {
	n := 1 + c.IntN(3)
	return n, fsm.AccountID(fmt.Sprintf("%012d", n))
}

func (c *changer) group(n int) fsm.SecurityGroupID {
	if c.IntN(2) == 0 {
		return nettest.SecurityGroup(n)
	}
	return fsm.SecurityGroupID(fmt.Sprintf("sg-%d-%d", n, c.IntN(3)))
}

func (c *changer) launch() {
	n, _ := c.account()
	c.number++
	g := nettest.Guest{Account: n, Node: fsm.NodeID(fmt.Sprintf("n%d", 1+c.IntN(3))), Address: fmt.Sprintf("172.31.%d.%d", 16*c.IntN(2), 4+c.number), Number: c.number}
	c.Launch(g)
	c.guests = append(c.guests, g)
}

func (c *changer) terminate() {
	if len(c.guests) > 4 {
		i := c.IntN(len(c.guests))
		c.Terminate(c.guests[i])
		c.guests = slices.Delete(c.guests, i, i+1)
	}
}

// rule adds a rule of a security group, and removes an older one from time to time.
func (c *changer) rule(d *fsm.Draft) {
	n, account := c.account()
	c.number++
	r := fsm.SecurityGroupRule{ID: fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-%d", c.number)), Account: account, Group: c.group(n), Egress: c.IntN(3) == 0, Protocol: "tcp", From: 1, To: int32(c.number)}
	switch c.IntN(4) {
	case 0:
		r.CIDR = "10.0.0.0/8"
	case 3:
		r.CIDR = "fd00::/8"
	case 1:
		r.Peer = c.group(1 + c.IntN(3))
	case 2:
		r.PrefixList = "pl-1"
	}
	if g, ok := fsm.SecurityGroups.Read(d, r.Group); !ok || !g.Ruled {
		fsm.SecurityGroups.Save(d, r.Group, fsm.SecurityGroup{ID: r.Group, Account: account, VPC: nettest.VPC(n), Name: string(r.Group), Ruled: true})
	}
	fsm.SecurityGroupRules.Save(d, r.ID, r)
	c.rules = append(c.rules, r.ID)
	if c.IntN(3) == 0 {
		i := c.IntN(len(c.rules))
		if c.rules[i] != r.ID {
			fsm.SecurityGroupRules.Remove(d, c.rules[i])
			c.rules = slices.Delete(c.rules, i, i+1)
		}
	}
}

func (c *changer) members(d *fsm.Draft) {
	g := c.guests[c.IntN(len(c.guests))]
	x, _ := fsm.Interfaces.Read(d, g.Interface())
	x.Groups = []fsm.SecurityGroupID{c.group(g.Account), c.group(g.Account)}
	x.AnySource = c.IntN(4) == 0
	x.Six = nil
	if c.IntN(2) == 0 {
		x.Six = []string{fmt.Sprintf("fd00:0:0:%d00::%x", g.Account, g.Number)}
	}
	fsm.Interfaces.Save(d, x.ID, x)
}

func (c *changer) peer(d *fsm.Draft) {
	n, account := c.account()
	m := 1 + n%3
	id := fsm.PeeringID(fmt.Sprintf("pcx-%d-%d", min(n, m), max(n, m)))
	if c.IntN(4) == 0 {
		fsm.Peerings.Read(d, id)
		fsm.Peerings.Remove(d, id)
		return
	}
	fsm.Peerings.Save(d, id, fsm.Peering{
		ID: id, State: "active", Requester: fsm.PeeringSide{Account: account, VPC: nettest.VPC(n), Names: c.IntN(2) == 0},
		Accepter: fsm.PeeringSide{Account: fsm.AccountID(fmt.Sprintf("%012d", m)), VPC: nettest.VPC(m)},
	})
}

// routes gives a VPC a main route table with routes to whatever there is.
func (c *changer) routes(d *fsm.Draft) {
	n, account := c.account()
	id := fsm.RouteTableID(fmt.Sprintf("rtb-%d", n))
	t := fsm.RouteTable{ID: id, Account: account, VPC: nettest.VPC(n), Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-1", Main: true}}}
	if c.IntN(2) == 0 {
		gateway := fsm.InternetGatewayID(fmt.Sprintf("igw-%d", n))
		fsm.InternetGateways.Save(d, gateway, fsm.InternetGateway{ID: gateway, Account: account, VPC: nettest.VPC(n)})
		t.Routes = append(t.Routes, fsm.Route{To: "0.0.0.0/0", Target: string(gateway)})
	}
	if c.IntN(2) == 0 {
		fsm.EgressGateways.Save(d, "eigw-1", fsm.EgressGateway{ID: "eigw-1", Account: account, VPC: nettest.VPC(n)})
		t.Routes = append(t.Routes, fsm.Route{To: "::/0", Target: "eigw-1"})
	}
	for m := 1; m <= 3; m++ {
		if m != n && c.IntN(2) == 0 {
			t.Routes = append(t.Routes, fsm.Route{To: fmt.Sprintf("172.%d.0.0/16", 31+m), Target: fmt.Sprintf("pcx-%d-%d", min(n, m), max(n, m))},
				fsm.Route{To: fmt.Sprintf("fd00:0:0:%d00::/56", m), Target: fmt.Sprintf("pcx-%d-%d", min(n, m), max(n, m))})
		}
	}
	if c.IntN(3) == 0 {
		t.Routes = append(t.Routes, fsm.Route{To: "192.168.0.0/16", Target: string(c.guests[c.IntN(len(c.guests))].Interface())})
	}
	fsm.RouteTables.Save(d, id, t)
}

func (c *changer) addresses(d *fsm.Draft) {
	g := c.guests[c.IntN(len(c.guests))]
	public := fmt.Sprintf("192.0.2.%d", 1+c.IntN(5))
	if c.IntN(3) == 0 {
		fsm.Addresses.Read(d, public)
		fsm.Addresses.Remove(d, public)
		return
	}
	fsm.Addresses.Save(d, public, fsm.LendAddress(public, fsm.Interface{ID: g.Interface(), Address: g.Address}))
}

// balance changes an account's load balancer, its targets, their health or its public address.
func (c *changer) balance(d *fsm.Draft) {
	n, account := c.account()
	nic := fsm.Interface{
		ID: fsm.InterfaceID(fmt.Sprintf("eni-elb-%d", n)), Account: account, VPC: nettest.VPC(n), Subnet: nettest.Subnet(n, 0), Address: "172.31.0.250", MAC: "02:00:00:00:00:01",
		Manager: fmt.Sprintf("elb-%d", n),
	}
	group := fsm.TargetGroup{ID: fsm.TargetGroupID(fmt.Sprintf("tg-%d", n)), Account: account, Name: "t", VPC: nic.VPC, Port: 80}
	for _, g := range c.guests {
		if g.Account == n && c.IntN(2) == 0 {
			group.Targets = append(group.Targets, fsm.Target{ID: string(g.ID()), Port: 80})
		}
	}
	switch c.IntN(5) {
	case 0:
		public := fmt.Sprintf("192.0.2.%d", 10+n)
		fsm.Addresses.Save(d, public, fsm.LendAddress(public, nic))
	case 1:
		g := c.guests[c.IntN(len(c.guests))]
		x := fsm.TargetHealth{Group: group.Key(), Target: string(g.ID()), Port: 80, Healthy: c.IntN(2) == 0, VPC: nic.VPC, Boot: 1}
		fsm.TargetHealths.Save(d, x.Key(), x)
	case 2:
		fsm.TargetGroups.Save(d, group.Key(), group)
	default:
		x := fsm.LoadBalancer{ID: fsm.LoadBalancerID(nic.Manager), Account: account, Name: "b", VPC: nic.VPC, Internal: c.IntN(2) == 0}
		x.Listeners = []fsm.Listener{{ID: "1", Protocol: fsm.ProtocolTCP, Port: uint16(1 + c.IntN(3)), Group: group.Key()}}
		fsm.LoadBalancers.Save(d, x.Key(), x)
		fsm.Interfaces.Save(d, nic.ID, nic)
	}
}

// shared changes what several VPCs can depend on.
func (c *changer) shared(d *fsm.Draft) {
	n, account := c.account()
	switch c.IntN(4) {
	case 0:
		fsm.PrefixLists.Save(d, "pl-1", fsm.PrefixList{ID: "pl-1", Account: account, Entries: []fsm.PrefixListEntry{{CIDR: fmt.Sprintf("10.%d.0.0/16", c.IntN(9))}}})
	case 1:
		fsm.DHCPOptionSets.Save(d, "dopt-1", fsm.DHCPOptions{ID: "dopt-1", Account: account, Options: []fsm.DHCPOption{{Key: fsm.DHCPDomain, Values: []string{fmt.Sprint("d", c.IntN(9))}}}})
		x, _ := fsm.VPCs.Read(d, nettest.VPC(n))
		x.DHCP = "dopt-1"
		fsm.VPCs.Save(d, x.ID, x)
	case 2:
		resource := []string{string(nettest.VPC(n)), string(c.guests[c.IntN(len(c.guests))].Interface())}[c.IntN(2)]
		fsm.FlowLogs.Save(d, "fl-1", fsm.FlowLog{ID: "fl-1", Account: account, Resource: resource, Traffic: "ALL", Seconds: 60})
	case 3:
		id := fsm.NetworkACLID(fmt.Sprintf("acl-%d", n))
		fsm.NetworkACLs.Save(d, id, fsm.NetworkACL{ID: id, Account: account, VPC: nettest.VPC(n), Default: true, Entries: []fsm.NetworkACLEntry{
			{Number: int32(1 + c.IntN(9)), Allow: c.IntN(2) == 0, Protocol: "tcp", From: 1, To: 99, CIDR: "0.0.0.0/0"},
		}})
	}
}

// TestAPlannerAlwaysAgreesWithWanted changes records at random. The planners of three nodes, which look after some of the changes, must
// return the state that is computed from all records.
func TestAPlannerAlwaysAgreesWithWanted(t *testing.T) {
	for seed := range uint64(6) {
		w := world(t, guests())
		c := &changer{World: w, Rand: rand.New(rand.NewPCG(seed, 1)), guests: guests(), number: 20}
		for n := 2; n <= 3; n++ { // peers have ranges of their own, and IPv6
			w.Decide(func(d *fsm.Draft) {
				x, _ := fsm.VPCs.Read(d, nettest.VPC(n))
				x.Blocks = []fsm.VPCBlock{{ID: "b", CIDR: fmt.Sprintf("172.%d.0.0/16", 31+n)}}
				x.Six = []fsm.VPCBlock{{ID: "s", CIDR: fmt.Sprintf("fd00:0:0:%d00::/56", n)}}
				fsm.VPCs.Save(d, x.ID, x)
				subnet, _ := fsm.Subnets.Read(d, nettest.Subnet(n, 0))
				subnet.Six = &fsm.VPCBlock{ID: "s", CIDR: fmt.Sprintf("fd00:0:0:%d00::/64", n)}
				fsm.Subnets.Save(d, subnet.ID, subnet)
			})
		}
		planners := map[fsm.NodeID]*vpc.Planner{"n1": {}, "n2": {}, "n3": {}}
		decisions := []func(*fsm.Draft){c.rule, c.rule, c.rule, c.members, c.peer, c.routes, c.addresses, c.shared, c.balance, c.balance}
		for step := range 250 {
			switch k := c.IntN(len(decisions) + 2); {
			case k == len(decisions):
				c.launch()
			case k > len(decisions):
				c.terminate()
			default:
				w.Decide(decisions[k])
			}
			for node, p := range planners {
				if c.IntN(3) == 0 {
					continue
				}
				if err := w.View(func(v *fsm.View) error {
					got, want := p.Wanted(v, node, underlay), vpc.Wanted(v, node, underlay)
					if !reflect.DeepEqual(got, want) {
						t.Fatalf("seed %d, step %d: %s has\n%s\nwant\n%s", seed, step, node, got, want)
					}
					return nil
				}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

func TestAPlannerLeavesOutAnIsolatedVPCAndRetriesIt(t *testing.T) {
	err := world(t, guests()).View(func(v *fsm.View) error {
		want := vpc.Wanted(v, "n1", underlay)
		broken := want.Spaces[0].VPC
		p := vpc.Planner{Isolate: func(x fsm.VPC, compute func()) bool {
			if x.ID != broken {
				compute()
			}
			return x.ID != broken
		}}
		got := p.Wanted(v, "n1", underlay)
		if !slices.Equal(got.Skipped, []fsm.VPCID{broken}) || len(got.Spaces) != len(want.Spaces)-1 {
			t.Errorf("skipped %v, and planned %d of %d VPCs", got.Skipped, len(got.Spaces), len(want.Spaces))
		}
		if broken = ""; !reflect.DeepEqual(p.Wanted(v, "n1", underlay), want) {
			t.Error("the released VPC is not planned")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
