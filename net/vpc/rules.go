package vpc

import (
	"cmp"
	"slices"
)

// Ruleset is one table of a namespace's firewall, in the terms of nft's language.
type Ruleset struct {
	Family string  // inet, arp, netdev
	Sets   []Set   // ordered by name
	Chains []Chain // ordered by creation: a chain comes before those that jump to it
}

// Field is a part of a packet or of its metadata.
type Field string

// Fields, with nft's names.
const (
	InLink         Field = "iifname"
	OutLink        Field = "oifname"
	SourceMAC      Field = "ether saddr"
	DestinationMAC Field = "ether daddr"
	Source         Field = "ip saddr"
	Destination    Field = "ip daddr"
	SixSource      Field = "ip6 saddr"
	SixDestination Field = "ip6 daddr"
	Version        Field = "meta nfproto" // "ipv4", "ipv6"
	Protocol       Field = "meta l4proto" // "tcp", "udp", "icmp", "icmpv6"
	DestPort       Field = "th dport"
	Ports          Field = "th sport dport"  // both
	NoPorts        Field = "0"               // in the place of Ports
	ARPMAC         Field = "arp saddr ether" // of the sender of a request or an answer
	ARPAddress     Field = "arp saddr ip"
	ARPOperation   Field = "arp operation" // "1": request
	CTState        Field = "ct state"      // "established,related"
	CTDirection    Field = "ct direction"  // "0": from the end that has opened the connection
	TypeOfService  Field = "ip tos"        // DSCP, and two bits for ECN
	TCPFlags       Field = "tcp flags"
	ICMPType       Field = "icmp type"
	ICMPCode       Field = "icmp code"
	SixICMPType    Field = "icmpv6 type"
	SixICMPCode    Field = "icmpv6 code"
	CTStatus       Field = "ct status"
	Priority       Field = "meta priority"
	VNI            Field = "vxlan vni"
	// Mark is that of the packet's connection.
	Mark Field = "ct mark"
	// InnerDestination is that of the packet that an ICMP error is about.
	InnerDestination Field = "icmp inner daddr"
	// Draw is a random number, which spreads connections over several addresses.
	Draw Field = "numgen random mod 8"
	// Share is one too, for the targets of load balancers.
	Share Field = "numgen random mod 256"
	// SourceShare is a number like Share that depends on the source address alone. It is the same on all nodes.
	SourceShare Field = "jhash ip saddr mod 256"
)

// Set is a named set of values of its fields, or a map from values to verdicts or addresses.
type Set struct {
	Name        string
	Key         []Field
	Verdicts    bool
	Addresses   bool
	Targets     bool      // a map to IPv4 addresses and ports
	Ranges      bool      // its members are ranges, "10.0.0.0/8", of which none overlaps another
	Counters    bool      // rules add the elements, which have a counter
	Rates       bool      // rules add the elements, which limit a rate
	Connections bool      // rules add the elements, which count connections
	Elements    []Element // in order
}

// Maps tells whether the set is a map.
func (s Set) Maps() bool { return s.Verdicts || s.Addresses || s.Targets }

// Element is one member of a set.
type Element struct {
	Key     []string // one value for each of the set's fields
	Verdict Verdict  // only in a map to verdicts
	Address string   // only in a map to addresses, or to targets: "10.0.0.1:80"
}

// Chain is a list of rules. Packets enter a chain with a hook directly, and one without a hook by a jump.
type Chain struct {
	Name     string
	Hook     string // ingress, prerouting, input, forward, output, postrouting; "": none
	Device   string // the link of an ingress hook
	NAT      bool   // it changes addresses
	Priority int
	Drop     bool // the policy for packets that no rule decides
	Rules    []Rule
}

// Rule gives a verdict on the packets that satisfy all of Match.
type Rule struct {
	Match   []Match
	Verdict Verdict
}

// Match holds if the set contains the values of the fields. Without a set, it holds if the single field has the
// value. A number can have a mask: "4&6".
type Match struct {
	Fields []Field
	Set    string
	Value  string
}

// Verdict is "accept", "drop", "jump CHAIN", "goto CHAIN" or "vmap", which takes the verdict from the set of the last
// match.
type Verdict string

const (
	Accept Verdict = "accept"
	Drop   Verdict = "drop"
	Return Verdict = "return"
	Lookup Verdict = "vmap"
	// Masquerade gives a packet the address of the link by which it leaves.
	Masquerade Verdict = "masquerade"
	// ToDestination and ToSource change an address of the packet to that in the map of the last match.
	ToDestination Verdict = "dnat"
	ToSource      Verdict = "snat"
	// ToSixSource, followed by an IPv6 address, changes the source to it.
	ToSixSource Verdict = "snat6"
	// ToTarget changes the address and the port to those in the map of the last match.
	ToTarget Verdict = "dnat target"
	// WriteDestination and WriteSource write the address in the map of the last match into the packet, whatever its connection is. The other
	// two write it into the packet that an ICMP error is about.
	WriteDestination      Verdict = "write daddr"
	WriteSource           Verdict = "write saddr"
	WriteInnerDestination Verdict = "write inner daddr"
	WriteInnerSource      Verdict = "write inner saddr"
	// WriteARPAddress is like them for the sender of an ARP packet.
	WriteARPAddress Verdict = "write arp saddr"
	// Reset drops a TCP packet and answers it with a reset.
	Reset Verdict = "reject with tcp reset"
	// SetMark, followed by a number, marks the packet's connection. The next rule comes after it.
	SetMark Verdict = "mark"
	// SetDSCP is like it, and writes the number into an IPv4 packet.
	SetDSCP Verdict = "dscp"
	// SetPriority is like it, and sets the packet's priority.
	SetPriority Verdict = "priority"
	// ClampMSS is like it, and lowers the maximum segment size of a TCP SYN to the number.
	ClampMSS Verdict = "mss"
	// AsDestination and AsSixDestination set the source of an ICMP error to the destination of the packet it quotes.
	AsDestination    Verdict = "write saddr from inner daddr"
	AsSixDestination Verdict = "write saddr6 from inner daddr"
	// Claim has the host take a packet that is addressed to another MAC.
	Claim Verdict = "pkttype host"
	// DropOver, followed by a number, counts the connection in the set of the last match, and drops the packet if its
	// element has more connections than that.
	DropOver Verdict = "drop-over"
	// Count counts the packet in the set of the last match, and returns from the chain.
	Count Verdict = "count"
	// AcceptFew accepts one packet a second, and a few more at first, for each element of the set of the last match.
	AcceptFew Verdict = "accept few"
)

// Priorities between which the kernel knows connections and translates their addresses (linux/netfilter_ipv4.h).
const (
	beforeTracking = -200
	afterNAT       = 100
)

// Names of the sets and chains that every namespace has.
const (
	guestSet   = "guests"
	remoteSet  = "remotes"
	serverSet  = "servers"
	ingressMap = "ingress"
	egressMap  = "egress"
)

func is(f Field, value string) Match { return Match{Fields: []Field{f}, Value: value} }
func in(set string, fields ...Field) Match {
	return Match{Fields: fields, Set: set}
}
func when(verdict Verdict, match ...Match) Rule { return Rule{Match: match, Verdict: verdict} }

// rules returns the firewall of a space. Guests cannot spoof addresses. They reach the services of their namespace,
// and each other as their security groups allow.
func rules(s Space, x *network) []Ruleset {
	guests := Set{Name: guestSet, Key: []Field{InLink, SourceMAC, Source}}
	remotes := Set{Name: remoteSet, Key: []Field{Source}}
	servers := Set{Name: serverSet, Key: []Field{Destination}}
	for _, t := range s.Taps {
		guests.Elements = append(guests.Elements,
			Element{Key: []string{t.Name, t.MAC, "0.0.0.0"}}, // used before the guest has its address: DHCP, ARP probes
			Element{Key: []string{t.Name, t.MAC, t.Address.String()}})
		for _, a := range t.Secondary {
			guests.Elements = append(guests.Elements, Element{Key: []string{t.Name, t.MAC, a.String()}})
		}
	}
	for _, r := range s.Routes {
		if r.Link == tunnelLink {
			remotes.Elements = append(remotes.Elements, Element{Key: []string{r.To.Addr().String()}})
		}
	}
	for _, a := range s.Zone.Servers {
		servers.Elements = append(servers.Elements, Element{Key: []string{a.String()}})
	}
	passingRules, passingSets := passing(s, x)
	r := Ruleset{Family: "inet", Sets: slices.Concat([]Set{guests, remotes, servers}, passingSets, x.natSets(), publicMaps(s.Public))}
	r.addSecurityGroups(s, x, four)
	r.addACLs(s, x, four)
	r.addPeerings(s, x)
	r.addEndpoints(x, four)
	r.addListeners(x)
	r.addProxyGuard(s, x, four)
	r.addEnded(s)
	r.addIngress(s, x)
	r.Chains = append(r.Chains, guardChain(x, passingRules), inputChain(), egressChain(x, four), forwardChain(s, x, four), publicChain(s, x), leavingChain(s, x))
	r.addSix(s, x)
	r.addNAT64(s, x)
	r.addSixOnly(x)
	r.addBridgeGuards(s, x)
	r.addPublicAccess(x)
	r.addMTURules(s)
	out := []Ruleset{arpRules(guests).withBridges(s), r}
	for _, r := range out {
		r.sort()
	}
	return out
}

// sort brings the sets and their elements into order.
func (r Ruleset) sort() {
	for i := range r.Sets {
		slices.SortFunc(r.Sets[i].Elements, func(a, b Element) int { return slices.Compare(a.Key, b.Key) })
	}
	slices.SortFunc(r.Sets, func(a, b Set) int { return cmp.Compare(a.Name, b.Name) })
}

// arpRules drop ARP packets in which a guest claims another's address. The kernel remembers the senders in a table
// that all namespaces of the host share, so one guest with many addresses could fill it.
func arpRules(guests Set) Ruleset {
	return Ruleset{
		Family: "arp",
		Sets:   []Set{{Name: guestSet, Key: []Field{InLink, ARPMAC, ARPAddress}, Elements: slices.Clone(guests.Elements)}},
		Chains: []Chain{{Name: "guard", Hook: "input", Drop: true, Rules: []Rule{
			when(Accept, in(guestSet, InLink, ARPMAC, ARPAddress)),
		}}},
	}
}

// EmptyRules returns the firewall of a space without guests. It contains every kind of rule and set.
func EmptyRules() []Ruleset { return rules(Space{Six: &Six{}}, &network{}) }

// guardChain drops packets with a false source. A guest has one link, one MAC and the addresses of its interface. Packets from
// the tunnel must have the address of an instance on another node. Packets from outside must not have one of the VPC. passing has the
// exceptions.
func guardChain(x *network, passing []Rule) Chain {
	return Chain{Name: "guard", Hook: "prerouting", Priority: -300, Rules: slices.Concat([]Rule{
		when(Accept, is(InLink, "lo")),
		when(Accept, in(guestSet, InLink, SourceMAC, Source)),
		when(Accept, is(InLink, tunnelLinks), in(remoteSet, Source)),
		when(Accept, in(crossSet, InLink, Source)),
	}, passing, x.passBridges(four, InLink), x.eachCIDR(Drop, is(InLink, outsideLink), Source), []Rule{
		when(Accept, is(InLink, outsideLink)),
		when(Drop),
	})}
}

func inputChain() Chain {
	return Chain{Name: "input", Hook: "input", Drop: true, Rules: []Rule{
		when(Accept, is(InLink, "lo")),
		when(Accept, is(CTState, "established,related")),
		when(Drop, is(InLink, tunnelLinks)),
		when(Drop, is(InLink, outsideLink)),
		when(Drop, is(InLink, peerLinks+"*")),
		when(Accept, is(Protocol, "udp"), is(DestPort, "67")),
		when(Accept, is(Destination, metadataAddress.String()), is(Protocol, "tcp"), is(DestPort, "80")),
		when(Accept, is(Destination, timeAddress.String()), is(Protocol, "udp"), is(DestPort, "123")),
		when(Accept, is(Destination, apiAddress.String()), is(Protocol, "tcp"), is(DestPort, "80")),
		when(Accept, is(Destination, apiAddress.String()), is(Protocol, "tcp"), is(DestPort, "443")),
		when(Accept, is(Destination, apiAddress.String()), is(Protocol, "tcp"), is(DestPort, "9999")),
		when(Accept, in(serverSet, Destination), is(Protocol, "udp"), is(DestPort, "53")),
		when(Accept, in(serverSet, Destination), is(Protocol, "tcp"), is(DestPort, "53")),
	}}
}

// egressChain judges what guests on this node send. What it accepts goes on to forwardChain, which has the later priority. Where routes lead
// to a guest that passes packets on, a node can see one direction of a connection alone. Then connection tracking calls its packets invalid,
// and the rules judge each of them.
func egressChain(x *network, f family) Chain {
	return Chain{Name: f.prefix + "egress", Hook: "forward", Priority: -10, Drop: true, Rules: slices.Concat([]Rule{
		when(Accept, is(CTState, "established,related")),
		when(Drop, is(CTState, "invalid"), is(OutLink, outsideLink)), // its address would not be translated
		when(Accept, is(InLink, tunnelLinks)),
		when(Accept, is(InLink, outsideLink)),
		when(Accept, is(InLink, peerLinks+"*")),
	}, x.passBridges(f, InLink), x.passFronted(f), []Rule{when(Lookup, in(f.prefix+egressMap, InLink))})}
}

// forwardChain judges what guests on this node receive.
func forwardChain(s Space, x *network, f family) Chain {
	passages := x.natPassages()
	if s.inspects() {
		passages = append(passages, when(Accept, is(OutLink, outsideLink), in(leavingSet, InLink), in(inspectedMap, Source)))
	}
	if f == six {
		passages = nil
		if len(x.inspectedHere(x.node)) > 0 {
			passages = []Rule{when(Accept, is(OutLink, outsideLink), in(six.prefix+leavingSet, InLink), in(six.prefix+inspectedMap, SixSource))}
		}
	}
	return Chain{Name: f.prefix + "forward", Hook: "forward", Drop: true, Rules: slices.Concat([]Rule{
		when(Accept, is(CTState, "established,related")),
		when(Drop, is(CTState, "invalid"), is(OutLink, outsideLink)), // its address would not be translated
	}, passages, x.passFronted(f, is(OutLink, guestTaps)), x.passFronted(f, is(OutLink, tunnelLink)), []Rule{
		when(Drop, is(InLink, tunnelLinks), is(OutLink, tunnelLink)),
		when(Accept, is(OutLink, tunnelLink)),
		when(Accept, is(OutLink, peerLinks+"*")), // the namespace behind it decides
	}, x.passBridges(f, OutLink), outsideRules(x, f), x.passVouched(f),
		[]Rule{when(Lookup, in(f.prefix+ingressMap, OutLink))})}
}
