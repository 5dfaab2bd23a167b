package vpc

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"hive/fsm"
)

// Planner computes the network of a node like Wanted, again and again. It keeps what it has read and computed, and does again only what
// the changes of the records since then can concern. A changed rule of a security group costs the chains of the groups on the node; a
// change in a VPC costs that VPC and its peers. The zero value is ready for use, by one goroutine at a time.
//
// States share their parts: a caller must not change them.
type Planner struct {
	Isolate Isolator // may be nil

	at       uint64 // index of the view that last was computed from; 0: none was
	node     fsm.NodeID
	underlay map[fsm.NodeID]Underlay
	facts    facts
	last     State
}

// Isolator runs the computation of one VPC's space, and reports whether it has completed.
type Isolator func(x fsm.VPC, compute func()) bool

// vpcTables have records of one VPC, or of two that are peers, which their index ByVPC names. So do fsm.GuestTables.
var vpcTables = []fsm.AnyTable{
	fsm.Subnets, fsm.SecurityGroups, fsm.Interfaces, fsm.RouteTables, fsm.NetworkACLs, fsm.InternetGateways, fsm.EgressGateways, fsm.NATGateways,
	fsm.Peerings, fsm.Endpoints, fsm.LoadBalancers, fsm.TargetGroups, fsm.TargetHealths, fsm.BalancerPlacements,
}

// freshTables are read completely each time. A change of them concerns the spaces, but not the facts of VPCs.
var freshTables = []fsm.AnyTable{
	fsm.Addresses, fsm.AddressPools, fsm.FlowLogs, fsm.EC2SettingsOf, fsm.PublicAccessExclusions,
}

// sharedTables have records that any number of VPCs can depend on.
var sharedTables = []fsm.AnyTable{
	fsm.PrefixLists, fsm.DHCPOptionSets, fsm.HostedZones, fsm.Members, fsm.ClusterTable, fsm.LostHosts,
}

// Tables returns the tables that the network of a node depends on.
func Tables() []fsm.AnyTable {
	return slices.Concat(vpcTables, fsm.GuestTables(), freshTables, sharedTables,
		[]fsm.AnyTable{fsm.VPCs, fsm.Instances, fsm.SecurityGroupRules})
}

// effect is what a series of changes can concern.
type effect struct {
	all   bool // everything
	fresh bool // all spaces, but no VPC's facts
	vpcs  map[fsm.VPCID]bool
	// rules has the security groups with changed rules, by VPC.
	rules map[fsm.VPCID][]fsm.SecurityGroup
}

func among(c fsm.Change, tables []fsm.AnyTable) bool { return slices.ContainsFunc(tables, c.Of) }

func effectOf(v *fsm.View, changes []fsm.Change) effect {
	e := effect{vpcs: map[fsm.VPCID]bool{}, rules: map[fsm.VPCID][]fsm.SecurityGroup{}}
	for _, c := range changes {
		switch {
		case among(c, vpcTables), among(c, fsm.GuestTables()):
			for _, id := range c.Under(fsm.ByVPC) {
				e.vpcs[fsm.VPCID(id)] = true
			}
		case c.Of(fsm.VPCs):
			e.vpcs[fsm.VPCID(c.Key)] = true
		case c.Of(fsm.Instances):
			for _, n := range fsm.InterfacesOf(v, fsm.InstanceID(c.Key)) { // where it had others, these have changed too
				e.vpcs[n.VPC] = true
			}
		case c.Of(fsm.SecurityGroupRules):
			for _, id := range c.Under(fsm.BySecurityGroup) {
				if g, ok := fsm.SecurityGroups.Get(v, fsm.SecurityGroupID(id)); ok {
					e.rules[g.VPC] = append(e.rules[g.VPC], g)
				}
			}
		case among(c, freshTables):
			e.fresh = true
		case among(c, sharedTables):
			e.all = true
		}
	}
	return e
}

// Wanted returns the same as the function Wanted.
func (p *Planner) Wanted(v *fsm.View, node fsm.NodeID, underlay map[fsm.NodeID]Underlay) State {
	changes, known := v.ChangesSince(p.at)
	e := effect{all: true}
	if known && p.at != 0 && node == p.node && maps.Equal(underlay, p.underlay) {
		e = effectOf(v, changes)
	}
	p.at = 0 // after a panic, nothing that was kept is used
	switch {
	case e.all:
		p.facts = read(v, node, underlay, nil)
		p.last = p.facts.wanted(node, underlay, nil, p.Isolate)
	case e.fresh || len(e.vpcs) > 0 || len(p.last.Skipped) > 0:
		p.again(v, e)
	default:
		p.judge(v, e.rules)
	}
	p.at, p.node, p.underlay = v.Index(), node, maps.Clone(underlay)
	return p.last
}

// again reads the VPCs that have changed, and computes their spaces and those of their peers.
func (p *Planner) again(v *fsm.View, e effect) {
	kept := maps.Clone(p.facts.known)
	maps.DeleteFunc(kept, func(id fsm.VPCID, _ *network) bool { return e.vpcs[id] || len(e.rules[id]) > 0 })
	before, names := p.facts.vpcs, p.facts.publicNames
	p.facts = read(v, p.node, p.underlay, kept)
	e.fresh = e.fresh || !reflect.DeepEqual(names, p.facts.publicNames)
	same := map[fsm.VPCID]Space{}
	for _, s := range p.last.Spaces {
		x := p.facts.vpcs[s.VPC]
		if e.fresh || x == nil || before[s.VPC] != x || slices.ContainsFunc(x.peerings, func(c peering) bool { return kept[c.other.vpc.ID] != c.other }) {
			continue
		}
		same[s.VPC] = s
	}
	p.last = p.facts.wanted(p.node, p.underlay, same, p.Isolate)
}

// judge puts the changed rules of security groups into the spaces. Nothing else depends on them.
func (p *Planner) judge(v *fsm.View, changed map[fsm.VPCID][]fsm.SecurityGroup) {
	if len(changed) == 0 {
		return
	}
	for id, groups := range changed {
		if x := p.facts.known[id]; x != nil {
			for _, g := range groups {
				x.rules[g.ID] = fsm.RulesOf(v, g)
			}
			x.lists = readPrefixLists(v, x.vpc, x.rules)
		}
	}
	p.last.Spaces = slices.Clone(p.last.Spaces)
	for i, s := range p.last.Spaces {
		if len(changed[s.VPC]) > 0 {
			p.last.Spaces[i].Rules = s.withGroups(p.facts.vpcs[s.VPC])
		}
	}
}

// withGroups returns the firewall of a space with the present rules of its security groups.
func (s Space) withGroups(x *network) []Ruleset {
	out := slices.Clone(s.Rules)
	at := slices.IndexFunc(out, func(r Ruleset) bool { return r.Family == "inet" })
	var groups Ruleset
	groups.addSecurityGroups(s, x, four)
	if s.Six != nil {
		groups.addSecurityGroups(s, x, six)
	}
	groups.sort()
	chains := make(map[string]Chain, len(groups.Chains))
	for _, c := range groups.Chains {
		chains[c.Name] = c
	}
	r := &out[at]
	r.Chains = slices.Clone(r.Chains)
	for i, c := range r.Chains {
		if now, ok := chains[c.Name]; ok {
			r.Chains[i] = now
		}
	}
	sets := slices.Clone(groups.Sets)
	for _, have := range r.Sets {
		_, again := slices.BinarySearchFunc(groups.Sets, have.Name, func(s Set, name string) int { return cmp.Compare(s.Name, name) })
		name := strings.TrimPrefix(have.Name, six.prefix)
		if !again && !strings.HasPrefix(name, membersPrefix) && !strings.HasPrefix(name, listPrefix) {
			sets = append(sets, have)
		}
	}
	slices.SortFunc(sets, func(a, b Set) int { return cmp.Compare(a.Name, b.Name) })
	r.Sets = sets
	return out
}
