package vpc

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"

	"hive/fsm"
)

// A bridged subnet shares its CIDR block with a LAN. The namespace has a link on that LAN and joins it to the taps by
// proxy ARP (RFC 1027). Packets are still routed, so they pass the same filters as all others, and no frame that a
// guest has built reaches the LAN.

// BridgeLinks begins the names of a namespace's links on LANs.
const BridgeLinks = "br-"

// Bridge is the link of a namespace on the LAN of a bridged subnet.
type Bridge struct {
	Name      string
	Subnet    fsm.SubnetID
	LAN       fsm.Bridge
	Addresses []netip.Addr // of the guests on this node, for which the link answers ARP
	Suspended bool         // the link is not connected to the LAN
}

// bridgeServer replaces the router's address as the source of what the namespace sends in a bridged subnet, where the
// first addresses belong to the LAN.
var bridgeServer = dnsAddress

const (
	bridgedSet      = "bridged"       // links on LANs with the addresses of their guests
	bridgedTapSet   = "bridged-taps"  // the same with the guests' taps
	bridgeSenderMap = "bridge-sender" // from links on LANs to the sender address of their ARP requests
	bridgeInChain   = "bridge-in"
	bridgeOutChain  = "bridge-out"
	bridgeHostChain = "bridge-host"
	exposedSet      = "exposed"
)

// MaxExposed is how many further addresses of a host are closed to bridged guests.
const MaxExposed = 8

func bridgeName(id fsm.SubnetID) string {
	sum := sha256.Sum256([]byte("hive bridge " + id))
	return fmt.Sprintf("%s%x", BridgeLinks, sum[:6])
}

// onLAN reports whether an address is in a bridged subnet, where the namespace must not have it.
func (x *network) onLAN(a netip.Addr) bool {
	return slices.ContainsFunc(x.bridged, func(s fsm.Subnet) bool { return s.Contains(a) })
}

// gatewayOf returns the default gateway of a subnet's guests, and the address from which the namespace serves them.
func (x *network) gatewayOf(id fsm.SubnetID) (gateway, server netip.Addr) {
	first := router(x.subnets[id])
	for _, s := range x.bridged {
		if s.ID == id {
			gateway, _ = netip.ParseAddr(s.Bridge.Gateway) // without one, proxy ARP answers for the first address
			return cmp.Or(gateway, first), bridgeServer
		}
	}
	return first, first
}

// addBridges adds the links and routes of the bridged subnets that have a guest on the node.
func (s *Space) addBridges(x *network, f facts) {
	x.nodes, x.exposed = nil, nil
	for _, u := range f.underlay {
		x.nodes = append(x.nodes, u.IP)
		x.exposed = append(x.exposed, slices.DeleteFunc(u.Exposed[:], func(a netip.Addr) bool { return !a.Is4() })...)
	}
	slices.SortFunc(x.exposed, netip.Addr.Compare)
	x.exposed = slices.Compact(x.exposed)
	slices.SortFunc(x.nodes, netip.Addr.Compare)
	x.nodes = slices.Compact(x.nodes)
	for _, subnet := range x.bridged {
		b := Bridge{Name: bridgeName(subnet.ID), Subnet: subnet.ID, LAN: *subnet.Bridge, Suspended: f.standby}
		var taps []string
		for _, t := range s.Taps {
			if p := x.portOf(t); p.Subnet == subnet.ID && !t.Proxy {
				taps, b.Addresses = append(taps, t.Name), append(b.Addresses, p.addresses()...)
			}
		}
		if len(taps) == 0 {
			continue
		}
		b.Addresses = slices.DeleteFunc(b.Addresses, func(a netip.Addr) bool {
			return subnet.LeftToLAN(a) || slices.Contains(x.nodes, a) // a node can join after the range was checked
		})
		s.Bridges = append(s.Bridges, b)
		s.Routes = append(s.Routes, Route{To: x.subnets[subnet.ID], Link: b.Name, Source: bridgeServer})
		s.addLANGateway(x, b, taps, f)
	}
}

// addLANGateway sends to the LAN's gateway what the route table of a bridged subnet has no route for.
func (s *Space) addLANGateway(x *network, b Bridge, taps []string, f facts) {
	gateway, err := netip.ParseAddr(b.LAN.Gateway)
	if err != nil { // the LAN has none
		return
	}
	r, known := x.routings[b.Subnet]
	for _, w := range x.ways {
		if !known && w.from == x.subnets[b.Subnet] {
			r.routes = append(r.routes, lead{to: w.to})
		}
	}
	routes := s.leads(x, r, f.node, f.underlay)
	if slices.ContainsFunc(routes, func(r Route) bool { return r.To == everywhere }) {
		return
	}
	for i, t := range s.Tables { // the tables of IPv6 share the lists
		s.Tables[i].Links = slices.DeleteFunc(slices.Clone(t.Links), func(l string) bool { return slices.Contains(taps, l) })
	}
	routes = append(routes, Route{To: everywhere, Link: b.Name, Via: gateway})
	s.Tables = append(s.Tables, Table{Number: numberOf(string(b.Subnet)), Links: taps, Routes: routes})
	s.sortTables()
}

// passBridges returns the rule with which a chain leaves packets from or to a LAN to the chains of addBridgeGuards.
func (x *network) passBridges(f family, link Field) []Rule {
	if len(x.bridged) == 0 || f == six {
		return nil
	}
	return []Rule{when(Accept, is(link, BridgeLinks+"*"))}
}

// addBridgeGuards limits each LAN to the guests of its subnet, and these to their own addresses, even if their
// source/destination check is off. Machines on the LAN cannot pose as instances, which security groups may trust.
func (r *Ruleset) addBridgeGuards(s Space, x *network) {
	if len(x.bridged) == 0 {
		return
	}
	from, to := is(InLink, BridgeLinks+"*"), is(OutLink, BridgeLinks+"*")
	members := Set{Name: memberSet, Key: []Field{Destination}}
	members.addAddresses(x.nodes)
	taps := Set{Name: bridgedTapSet, Key: []Field{InLink, OutLink, Source}}
	dhcp := []Match{is(Protocol, "udp"), is(DestPort, "67-68")}
	sources := []Rule{when(Drop, dhcp...), when(Drop, in(memberSet, Source))}
	out := []Rule{when(Drop, append([]Match{to}, dhcp...)...), when(Drop, to, in(memberSet, Destination))}
	for _, b := range s.Bridges {
		sources = append(sources, when(Drop, is(Source, b.LAN.Range)),
			when(Accept, is(InLink, b.Name), is(Source, x.subnets[b.Subnet].String())))
		out = append(out, when(Drop, to, is(Destination, b.LAN.Range)))
		for _, t := range s.Taps {
			for _, a := range x.portOf(t).addresses() {
				if slices.Contains(b.Addresses, a) {
					taps.Elements = append(taps.Elements, Element{Key: []string{t.Name, b.Name, a.String()}})
				}
			}
		}
	}
	r.addHostGuard(x)
	r.Sets = append(r.Sets, members, taps, s.bridgedAddresses())
	r.Chains = append(r.Chains,
		Chain{Name: "bridge-source", Rules: append(sources, x.eachCIDR(Drop, from, Source)...)},
		Chain{Name: bridgeInChain, Hook: "prerouting", Priority: -310, Rules: []Rule{
			when("goto bridge-source", in(bridgedSet, InLink, Destination)),
			when(Drop, from),
		}},
		Chain{Name: bridgeOutChain, Hook: "forward", Priority: -5, Rules: append(out,
			when(Accept, in(bridgedTapSet, InLink, OutLink, Source)),
			when(Drop, to),
		)},
		// This covers translated sources and the namespace's own packets, of which path MTU discovery needs one kind.
		Chain{Name: "bridge-sent", Hook: "postrouting", Priority: afterNAT + 200, Rules: []Rule{
			when(Accept, in(bridgedSet, OutLink, Source)),
			when(Accept, is(Source, bridgeServer.String()), is(Protocol, "icmp"), is(ICMPType, "3"), is(ICMPCode, "4")),
			when(Drop, to),
		}},
	)
}

// addHostGuard closes the hosts' addresses on a LAN to guests, except for what Hive serves to all clients: DNS, the console and the API.
func (r *Ruleset) addHostGuard(x *network) {
	if len(x.exposed) == 0 {
		return
	}
	hosts := Set{Name: exposedSet, Key: []Field{Destination}}
	hosts.addAddresses(x.exposed)
	rules := []Rule{
		when(Accept, is(CTState, "established,related")), when(Accept, is(Protocol, "icmp")),
		when(Accept, is(Protocol, "udp"), is(DestPort, "53")),
	}
	for _, port := range []string{"53", "9443", "9999"} {
		rules = append(rules, when(Accept, is(Protocol, "tcp"), is(DestPort, port)))
	}
	rules = append(rules, when(Drop, is(OutLink, BridgeLinks+"*"), in(exposedSet, Destination)))
	r.Sets, r.Chains = append(r.Sets, hosts), append(r.Chains, Chain{Name: bridgeHostChain, Hook: "forward", Priority: -4, Rules: rules})
}

func (s Space) bridgedAddresses() Set {
	set := Set{Name: bridgedSet, Key: []Field{OutLink, Source}}
	for _, b := range s.Bridges {
		for _, a := range b.Addresses {
			set.Elements = append(set.Elements, Element{Key: []string{b.Name, a.String()}})
		}
	}
	return set
}

// withBridges extends arpRules so that the namespace claims only its guests' addresses on a LAN. It has no address of
// its own there, and routers ignore requests from other networks, so its requests borrow the address of a guest.
func (r Ruleset) withBridges(s Space) Ruleset {
	if len(s.Bridges) == 0 {
		return r
	}
	senders := Set{Name: bridgeSenderMap, Key: []Field{OutLink}, Addresses: true}
	for _, b := range s.Bridges {
		if len(b.Addresses) > 0 {
			senders.Elements = append(senders.Elements, Element{Key: []string{b.Name}, Address: b.Addresses[0].String()})
		}
	}
	r.Sets = append(r.Sets, senders, s.bridgedAddresses())
	r.Chains[0].Rules = append(r.Chains[0].Rules, when(Accept, is(InLink, BridgeLinks+"*")))
	r.Chains = append(r.Chains, Chain{Name: bridgeOutChain, Hook: "output", Rules: []Rule{
		when(WriteARPAddress, is(ARPOperation, "1"), in(bridgeSenderMap, OutLink)),
		when(Accept, in(bridgedSet, OutLink, ARPAddress)),
		when(Drop, is(OutLink, BridgeLinks+"*")),
	}})
	return r
}
