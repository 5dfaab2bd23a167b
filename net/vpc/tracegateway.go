package vpc

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"hive/fsm"
)

// What gateways do with a packet, and why one gets no further.

// led tells where a packet from outside gets the private address of an instance.
func (t *teller) led(h passage) {
	for _, r := range h.rulings {
		if (r.verdict == ToDestination || r.verdict == WriteDestination) && h.came.in == outsideLink {
			t.add(h, fsm.TraceStep{Kind: fsm.StepInternetGateway, ID: t.gateway(h.at.vpc),
				Text: fmt.Sprintf("%s routes %s to %s", t.gateway(h.at.vpc), h.came.dest, r.address)})
		}
	}
}

// translated tells who gives the packet another source on its way out.
func (t *teller) translated(h passage) {
	for _, r := range h.rulings {
		if !slices.Contains([]Verdict{ToSource, WriteSource, Masquerade}, r.verdict) || h.at.vpc == "" {
			continue
		}
		set := ""
		for _, m := range r.rule.Match {
			set = m.Set
		}
		s := fsm.TraceStep{Kind: fsm.StepInternetGateway, ID: t.gateway(h.at.vpc), Egress: true}
		_, nat, isNAT := strings.Cut(set, "-")
		switch {
		case set == enteredMap:
			s.Kind, s.ID = fsm.StepInterface, string(t.to.nic.ID)
			s.Text = fmt.Sprintf("the load balancer sends it from %s", r.address)
		case isNAT:
			s.Kind, s.ID = fsm.StepNATGateway, nat
			s.Text = fmt.Sprintf("%s on node %s forwards it from %s", nat, h.at.node, r.address)
		case r.verdict != Masquerade:
			s.Text = fmt.Sprintf("%s sends it out from %s", s.ID, r.address)
		case h.judged.dest.Is6():
			s.ID = ""
			s.Text = fmt.Sprintf("it is sent from the address of node %s", h.at.node)
		default:
			s.Text = fmt.Sprintf("%s sends it out from the address of node %s, because %s has no public IP address", s.ID, h.at.node, h.judged.source)
		}
		t.add(h, s)
	}
}

// gateway returns the internet gateway of a VPC.
func (t *teller) gateway(vpc fsm.VPCID) string {
	for id := range fsm.InternetGateways.By(t.v, fsm.ByVPC, string(vpc)) {
		return string(id)
	}
	return "the internet gateway"
}

// crosses tells by which peering connection the packet gets to another VPC.
func (t *teller) crosses(h passage) {
	for _, p := range h.at.Peers {
		if p.Link != h.route.Link {
			continue
		}
		c, _ := fsm.PeeringBetween(t.v, h.at.vpc, p.VPC)
		t.add(h, fsm.TraceStep{Kind: fsm.StepPeering, ID: string(c.ID), Text: fmt.Sprintf("%s carries it from %s to %s", c.ID, h.at.vpc, p.VPC)})
	}
}

// arrived tells who has got the packet.
func (t *teller) arrived(a arrival) {
	h := passage{at: a.at, went: a.packet}
	switch {
	case a.tap != nil && a.tap.Proxy:
		t.arrivedAtProxy(a)
	case a.tap != nil && a.at.has(*a.tap, a.dest):
		t.add(h, fsm.TraceStep{Kind: fsm.StepInterface, ID: string(a.tap.Interface), Text: fmt.Sprintf("%s receives it on node %s", a.tap.Instance, a.at.node)})
	case a.tap != nil:
		t.add(h, fsm.TraceStep{
			Kind: fsm.StepInterface, ID: string(a.tap.Interface),
			Text: fmt.Sprintf("%s receives it, and forwarding depends on its operating system: continue the trace from there", a.tap.Instance),
		})
	case a.outside():
		t.add(h, fsm.TraceStep{Kind: fsm.StepOutside, Text: fmt.Sprintf("it leaves the cluster at node %s", a.at.node)})
	default:
		t.add(h, fsm.TraceStep{Kind: fsm.StepService, Text: fmt.Sprintf("%s is reserved for VPC services", t.trace.To.Address)})
	}
}

// asleep tells that an interface has no running instance.
func (t *teller) asleep(n fsm.Interface) {
	i, ok := fsm.Instances.Get(t.v, n.Instance)
	s := fsm.TraceStep{Kind: fsm.StepInterface, ID: string(n.ID), VPC: n.VPC, Stops: fsm.StopsBadState}
	if s.Text, s.Change = fmt.Sprintf("%s is not attached to an instance", n.ID), "aws ec2 attach-network-interface "+
		"--device-index 1 --network-interface-id "+string(n.ID)+" --instance-id i-…"; ok {
		s.Text, s.Change = fmt.Sprintf("%s is %s", i.ID, i.State), "aws ec2 start-instances --instance-ids "+string(i.ID)
	}
	t.add(passage{}, s)
}

// stopped tells why a packet gets no further. sender is the guest whose route table it has followed.
func (t *teller) stopped(h passage, sender fsm.Interface) {
	i := slices.IndexFunc(h.rulings, ruling.blocks)
	dest := h.judged.dest
	s := fsm.TraceStep{Kind: fsm.StepNode, ID: string(h.at.node)}
	switch {
	case i >= 0 && strings.HasSuffix(h.rulings[i].hooked, "guard") && strings.HasPrefix(h.came.in, peerLinks):
		s.Kind, s.ID, s.Stops = fsm.StepPeering, t.peering(h), fsm.StopsPeer
		s.Text = fmt.Sprintf("%s rejects traffic from %s because none of its route tables has a return route", h.at.vpc, h.came.source)
		s.Change = fmt.Sprintf("aws ec2 create-route --route-table-id rtb-… %s --vpc-peering-connection-id %s, with a route table of %s", routeTo(h.came.source), s.ID, h.at.vpc)
	case !t.back && t.to.nic.ID != "" && (t.to.nic.Manager == "" || t.to.nic.OfManagedGuest()) && !t.runs(t.to.nic):
		t.asleep(t.to.nic)
		return
	case i >= 0 && strings.HasPrefix(h.rulings[i].hooked, blockedName):
		explainPublicAccess(&s, h.at.vpc)
	case i >= 0 && h.rulings[i].hooked == arriveChain:
		t.onlyOut(&s, h)
	case i >= 0 && slices.Contains([]string{bridgeInChain, bridgeOutChain, bridgeHostChain}, h.rulings[i].hooked):
		t.notBridged(&s, h, h.rulings[i].hooked)
	case h.at.vpc == "":
		t.heldBack(&s, dest)
	case i >= 0 && h.rulings[i].hooked == h.judged.family().prefix+proxyChain:
		s.Kind, s.ID, s.Stops = fsm.StepInterface, string(sender.ID), fsm.StopsProtocol
		s.Text = fmt.Sprintf("%s at %s is not a registered target of the load balancer", h.judged.what(), dest)
	case !t.back && ofBalancer(t.to.nic) && (h.local || h.came.in == outsideLink && h.route.Link == outsideLink):
		t.noListener(&s, h.judged)
	case i >= 0 && h.local:
		s.Kind, s.ID, s.Stops, s.Text = fsm.StepService, "", fsm.StopsProtocol, fmt.Sprintf("%s is reserved by the VPC and does not respond to %s", dest, h.judged.what())
	case sender.ID != "":
		t.notRouted(&s, sender, dest)
	default:
		s.Stops, s.Text = fsm.StopsNobody, fmt.Sprintf("node %s has no route to %s", h.at.node, dest)
	}
	if i >= 0 && s.Text == "" {
		r := h.rulings[i]
		s.Stops, s.Text = fsm.StopsNobody, fmt.Sprintf("the rule %q of chain %s on node %s drops it", r.rule, r.chain, h.at.node)
	}
	t.add(h, s)
}

func (t *teller) runs(n fsm.Interface) bool { return t.nodeOf(n) != "" }

// peering returns the connection by which a packet has come into a VPC.
func (t *teller) peering(h passage) string {
	for _, p := range h.at.Peers {
		if p.Link == h.came.in {
			c, _ := fsm.PeeringBetween(t.v, h.at.vpc, p.VPC)
			return string(c.ID)
		}
	}
	return ""
}

// heldBack tells why a packet does not get past the host of a node.
func (t *teller) heldBack(s *fsm.TraceStep, dest netip.Addr) {
	for node, u := range t.Underlay {
		if u.IP == dest {
			s.Stops, s.Text = fsm.StopsPrivate, fmt.Sprintf("%s is the address of node %s, and instances cannot reach nodes", dest, node)
			return
		}
	}
	if t.ours(dest) {
		s.Kind, s.ID, s.Stops, s.Text = fsm.StepOutside, "", fsm.StopsNobody, fmt.Sprintf("no running instance has the public IP address %s", dest)
		return
	}
	s.Stops, s.Text = fsm.StopsPrivate, fmt.Sprintf("%s is in a private range reserved for the operator's hosts", dest)
	s.Change = fmt.Sprintf("hive cluster settings network.reachable=%s/32, which opens it to all instances", dest)
}

// notRouted tells what is wrong with the route that a packet has followed.
func (t *teller) notRouted(s *fsm.TraceStep, sender fsm.Interface, dest netip.Addr) {
	table, r := t.routeOf(sender, dest)
	s.Kind, s.ID, s.VPC, s.Stops, s.Rule = fsm.StepRouteTable, string(table), sender.VPC, fsm.StopsBadRoute, &r
	kind, _, _ := strings.Cut(r.Target, "-")
	switch {
	case r.Target == "":
		s.Stops, s.Rule, s.Text = fsm.StopsNoRoute, nil, fmt.Sprintf("%s of %s has no route to %s", table, sender.Subnet, dest)
		s.Change = fmt.Sprintf("aws ec2 create-route --route-table-id %s %s, with the gateway for that destination", table, routeTo(dest))
	case r.Target == "local":
		s.Kind, s.ID, s.Rule, s.Stops, s.Text = fsm.StepInterface, "", nil, fsm.StopsNobody, fmt.Sprintf("no running instance of %s has the address %s", sender.VPC, dest)
	case kind == "eni":
		t.badHop(s, r)
	case kind == "pcx":
		s.Text = fmt.Sprintf("%s routes %s to %s, where no running instance has %s", table, r.With, r.Target, dest)
		if c, _ := fsm.Peerings.Get(t.v, fsm.PeeringID(r.Target)); c.State != fsm.PeeringActive {
			s.Text = fmt.Sprintf("%s routes %s to %s, which is not active", table, r.With, r.Target)
		}
	default:
		s.Text = fmt.Sprintf("%s routes %s to %s, which does not exist or has no public IP address",
			table, r.With, r.Target)
		s.Change = fmt.Sprintf("aws ec2 replace-route --route-table-id %s --destination-cidr-block %s, with a gateway of %s", table, r.With, sender.VPC)
	}
}

// badHop tells why an interface does not take the packets that a route leads to it.
func (t *teller) badHop(s *fsm.TraceStep, r fsm.TraceRule) {
	n, ok := fsm.Interfaces.Get(t.v, fsm.InterfaceID(r.Target))
	switch {
	case !ok:
		s.Text = fmt.Sprintf("%s routes %s to %s, which has been deleted", s.ID, r.With, r.Target)
	case !n.AnySource:
		s.Kind, s.ID, s.Stops = fsm.StepInterface, r.Target, fsm.StopsSourceCheck
		s.Text = fmt.Sprintf("%s accepts only packets addressed to it because its source/destination check is enabled",
			r.Target)
		s.Change = "aws ec2 modify-network-interface-attribute --no-source-dest-check --network-interface-id " + r.Target
	default:
		s.Kind, s.ID, s.Stops, s.Text = fsm.StepInterface, r.Target, fsm.StopsBadState, fmt.Sprintf("the instance of %s is not running", r.Target)
	}
}

// routeTo returns the option of create-route for a destination.
func routeTo(a netip.Addr) string {
	if a.Is6() {
		return "--destination-ipv6-cidr-block " + rangeOf(a)
	}
	return "--destination-cidr-block " + rangeOf(a)
}
