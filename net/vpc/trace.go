package vpc

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"hive/fsm"
)

// Ground is what a trace has to know besides the records.
type Ground struct {
	Underlay  map[fsm.NodeID]Underlay
	Floating  netip.Addr     // the floating address, if the cluster has one
	Reachable []netip.Prefix // closed ranges that the operator has opened
	// Host answers for the hosts on the path. Nil assumes that they let everything pass.
	Host func(HostQuestion) HostAnswer
}

var (
	// anyOutside stands for the internet.
	anyOutside    = netip.AddrFrom4([4]byte{198, 51, 100, 1})
	anySixOutside = netip.MustParseAddr("2001:db8:ffff:ffff::1")
	// anyHost stands for the IPv6 address of a node, which the records do not tell.
	anyHost = netip.MustParseAddr("2001:db8::1")
	// answerPort is the port from which clients connect.
	answerPort = uint16(50000)
)

// Trace says why a packet passes, or where it stops. It sends the packet through the networks that Wanted returns for the nodes, and the
// answer back.
func Trace(v *fsm.View, q fsm.TraceQuestion, on Ground) (fsm.Trace, error) {
	w := &walk{v: v, Ground: on, states: map[fsm.NodeID]State{}, spots: map[place]*spot{}}
	from, to, err := w.ends(q)
	if err != nil {
		return fsm.Trace{}, err
	}
	if fsm.NAT64Range.Contains(to.address) {
		return fsm.Trace{}, fmt.Errorf("%s is a NAT64 address, which traces do not support", to.address)
	}
	t := &teller{walk: w, to: to, trace: fsm.Trace{Protocol: q.Protocol, Port: q.Port, From: from.out(), To: to.out()}}
	p := packet{source: from.address, dest: w.target(from, to), protocol: q.Protocol, from: answerPort, to: q.Port}
	if p.protocol == "icmp" {
		if p.from = 0; p.dest.Is6() {
			p.protocol = "icmpv6"
		}
	}
	if t.trace.To.Address = p.dest.String(); !p.dest.IsValid() {
		t.trace.To.Address = to.address.String()
		t.add(passage{}, fsm.TraceStep{
			Kind: fsm.StepInterface, ID: string(to.nic.ID), Stops: fsm.StopsNoPublic, Text: fmt.Sprintf("%s has no public IP address, so it is unreachable from outside", to.name()),
			Change: "aws ec2 allocate-address, then aws ec2 associate-address --network-interface-id " + string(to.nic.ID) + " --allocation-id eipalloc-…",
		})
		return t.trace, nil
	}
	at, p := t.begin(from, p)
	if at == nil {
		return t.trace, nil
	}
	way, end := w.send(at, p)
	if t.tell(way); end.at == nil {
		return t.trace, nil
	}
	t.arrived(end)
	if end.tap == nil && !end.outside() {
		t.finish(way)
		return t.trace, nil // a service answers by itself, and nothing judges that
	}
	if end.tap != nil && !end.at.has(*end.tap, end.dest) {
		t.finish(way)
		return t.trace, nil // an instance passes it on as it likes
	}
	back, home := w.send(end.at, end.reply())
	t.back = true
	t.tell(back)
	t.finish(slices.Concat(way, back))
	t.trace.Passes = t.trace.Passes && home.at != nil && (home.tap == nil) == (from.nic.ID == "") && (home.tap == nil || home.tap.Interface == from.nic.ID)
	return t.trace, nil
}

// finish gives the verdict.
func (t *teller) finish(way []passage) {
	t.trace.Passes = !slices.ContainsFunc(way, func(h passage) bool { return !h.passes() }) &&
		!slices.ContainsFunc(t.trace.Steps, func(s fsm.TraceStep) bool { return s.Stops != "" })
}

// reply returns the answer to a packet that has arrived.
func (a arrival) reply() packet {
	p := packet{source: a.dest, dest: a.source, protocol: a.protocol, from: a.to, to: a.from, answer: true, in: lanLink}
	if a.tap != nil {
		p.in, p.mac = a.tap.Name, a.tap.MAC
	} else if a.onLAN() {
		p.in = a.out
	}
	return p
}

// has tells whether an address belongs to the guest behind a tap.
func (x *spot) has(t Tap, a netip.Addr) bool {
	if a.Is4() {
		return t.Address == a || slices.Contains(t.Secondary, a)
	}
	return slices.ContainsFunc(x.Six.Ports, func(p SixPort) bool {
		return p.Link == t.Name && (slices.Contains(p.Addresses, a) || slices.ContainsFunc(p.Prefixes, func(r netip.Prefix) bool { return r.Contains(a) }))
	})
}

// begin returns the first spot of the way, or nil if the packet does not even leave its sender.
func (t *teller) begin(from traceEnd, p packet) (*spot, packet) {
	if t.fromLAN(from, t.to) {
		return t.beginOnLAN(p)
	}
	if from.nic.ID == "" {
		p.in = lanLink
		node := t.answers(p.dest)
		if node == "" && t.to.nic.ID != "" && p.dest.Is6() {
			t.unrouted(p)
			return nil, p
		}
		if node == "" {
			t.add(passage{}, fsm.TraceStep{Kind: fsm.StepOutside, Stops: fsm.StopsNobody, Text: "no instance has the public IP address " + p.dest.String()})
			return nil, p
		}
		t.add(passage{}, fsm.TraceStep{Kind: fsm.StepOutside, Node: node,
			Text: fmt.Sprintf("external host %s sends it to %s, which is served by node %s", p.source, p.dest, node)})
		return t.spot(place{node, ""}), p
	}
	node := t.nodeOf(from.nic)
	if node == "" {
		t.asleep(from.nic)
		return nil, p
	}
	at := t.spot(place{node, from.nic.VPC})
	if at != nil {
		for _, tap := range at.Taps {
			if tap.Interface == from.nic.ID {
				p.in, p.mac = tap.Name, tap.MAC
				t.add(passage{at: at, went: p}, fsm.TraceStep{
					Kind: fsm.StepInterface, ID: string(from.nic.ID), Text: fmt.Sprintf("%s sends it from %s on node %s", from.name(), p.source, node),
				})
				return at, p
			}
		}
	}
	t.add(passage{}, fsm.TraceStep{Kind: fsm.StepNode, ID: string(node), Stops: fsm.StopsBadState, Text: fmt.Sprintf("node %s has no network for %s", node, from.name())})
	return nil, p
}

// traceEnd is an end of the way.
type traceEnd struct {
	nic     fsm.Interface // zero: outside of all VPCs
	address netip.Addr
	public  bool // the address is the public one of the interface
}

func (e traceEnd) out() fsm.TraceEnd {
	return fsm.TraceEnd{Address: e.address.String(), Interface: e.nic.ID, Instance: e.nic.Instance}
}

func (e traceEnd) name() string {
	if e.nic.Instance != "" {
		return string(e.nic.Instance)
	}
	return string(e.nic.ID)
}

// ends reads both ends. An address can be in several VPCs, so the end that is given by an id comes first.
func (w *walk) ends(q fsm.TraceQuestion) (from, to traceEnd, err error) {
	if _, is := netip.ParseAddr(q.From); is == nil {
		if to, err = w.end(q.To, ""); err == nil {
			from, err = w.end(q.From, to.nic.VPC)
		}
	} else if from, err = w.end(q.From, ""); err == nil {
		to, err = w.end(q.To, from.nic.VPC)
	}
	switch {
	case err != nil:
	case from.nic.ID == "" && to.nic.ID == "":
		err = fmt.Errorf("neither %s nor %s belongs to an instance: one of them must be in a VPC", q.From, q.To)
	case from.address.Is4() && to.address.Is4() && (from.sixOnly() || to.sixOnly()):
		if from, err = from.six(); err == nil {
			to, err = to.six()
		}
	case from.address.Is6() != to.address.Is6():
		if !from.address.Is6() {
			from, err = from.six()
		} else {
			to, err = to.six()
		}
	}
	switch {
	case err != nil:
	case from.nic.ID == "" && from.address.Is6() && !fsm.PublicSix(host(to.address)):
		err = fmt.Errorf("the instance is unreachable over IPv6 from outside the cluster: its address %s is private", to.address)
	case from.nic.Manager != "" && !from.nic.OfManagedGuest() && w.proxyNode(from.nic) == "":
		err = fmt.Errorf("%s belongs to %s, which does not originate traffic: specify an instance", from.nic.ID, from.nic.Manager)
	case from.nic.ID != "" && from.public: // the instance itself knows its private address alone
		x, _ := fsm.Addresses.Get(w.v, from.address.String())
		from.address, err = netip.ParseAddr(x.Private)
	}
	return from, to, err
}

// six returns the end with its IPv6 address.
func (e traceEnd) six() (traceEnd, error) {
	if e.address == anyOutside {
		e.address = anySixOutside
		return e, nil
	}
	if e.nic.ID == "" {
		return e, fmt.Errorf("cannot trace between IPv4 and IPv6: specify two addresses of the same IP version")
	}
	if len(e.nic.Six) == 0 {
		return e, fmt.Errorf("%s has no IPv6 address: assign one with aws ec2 assign-ipv6-addresses --ipv6-address-count 1 --network-interface-id %s", e.name(), e.nic.ID)
	}
	a, err := netip.ParseAddr(e.nic.Six[0])
	e.address, e.public = a, false
	return e, err
}

// end reads one end. near is the VPC of the other one, if that is known.
func (w *walk) end(text string, near fsm.VPCID) (traceEnd, error) {
	if text == "internet" {
		return traceEnd{address: anyOutside}, nil
	}
	id := fsm.InterfaceID(text)
	if strings.HasPrefix(text, "i-") {
		i, ok := fsm.Instances.Get(w.v, fsm.InstanceID(text))
		if id = i.Interface; !ok {
			return traceEnd{}, fmt.Errorf("instance %s does not exist", text)
		}
	}
	if strings.HasPrefix(string(id), "eni-") {
		n, ok := fsm.Interfaces.Get(w.v, id)
		if !ok {
			return traceEnd{}, fmt.Errorf("interface %s does not exist, or its instance is terminated", text)
		}
		a, err := netip.ParseAddr(n.Address)
		return traceEnd{nic: n, address: a}, err
	}
	a, err := netip.ParseAddr(text)
	if err != nil {
		return traceEnd{}, fmt.Errorf("invalid source or destination %q: specify an instance (i-…), an interface (eni-…), an IP address, or internet", text)
	}
	return w.endAt(a, near)
}

// endAt finds who has an address.
func (w *walk) endAt(a netip.Addr, near fsm.VPCID) (traceEnd, error) {
	if x, ok := fsm.Addresses.Get(w.v, a.String()); ok {
		n, _ := fsm.Interfaces.Get(w.v, x.Interface)
		return traceEnd{nic: n, address: a, public: true}, nil
	}
	var have []fsm.Interface
	for _, n := range fsm.Interfaces.Scan(w.v, "") {
		if (slices.Contains(n.Held(), a.String()) || slices.ContainsFunc(sixOf(n), func(p netip.Prefix) bool { return p.Contains(a) })) && (near == "" || w.joined(n.VPC, near)) {
			have = append(have, n)
		}
	}
	if i := slices.IndexFunc(have, func(n fsm.Interface) bool { return n.VPC == near }); i >= 0 {
		have = have[i : i+1]
	}
	switch {
	case len(have) == 1:
		return traceEnd{nic: have[0], address: a}, nil
	case len(have) > 1:
		return traceEnd{}, fmt.Errorf("%s and %s both have the address %s, in different VPCs: specify the ID of one of them", have[0].ID, have[1].ID, a)
	}
	return traceEnd{address: a}, nil
}

// joined tells whether a private address of one VPC can mean something in the other.
func (w *walk) joined(a, b fsm.VPCID) bool {
	_, peered := fsm.PeeringBetween(w.v, a, b)
	return a == b || peered
}

// target returns the address to which the packet is sent. It is invalid if there is none.
func (w *walk) target(from, to traceEnd) netip.Addr {
	if to.nic.ID == "" || to.public || to.address.Is6() || w.fromLAN(from, to) ||
		from.nic.ID != "" && w.joined(from.nic.VPC, to.nic.VPC) {
		return to.address
	}
	for _, x := range fsm.Addresses.By(w.v, fsm.ByInterface, string(to.nic.ID)) {
		if x.Private == to.address.String() {
			a, _ := netip.ParseAddr(x.Public)
			return a
		}
	}
	if from.nic.ID == "" {
		return netip.Addr{}
	}
	return to.address
}
