package vpc

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
)

// Other programs delete the host's nftables tables: many firewalls begin with `nft flush ruleset`. So packets between
// the host and a VPC are dropped by default, and the table that filters them also has to admit them. It does so with a
// stamp in the packet's priority, because the kernel clears the mark when a tunnel delivers into another namespace.
//
// Queueing disciplines read the low four bits of the priority. They are zero, which means best effort.
const (
	tunnelStamp = "1213595648" // 0x48560000
	uplinkStamp = "1213595664" // 0x48560010
)

// UplinkMAC is the real MAC of the host's end of a link to a namespace. The namespace sends to HostEndMAC instead, so
// the host's kernel discards its packets as another host's unless UplinkRules claim them.
const UplinkMAC = "0a:00:00:00:00:04"

func stamp(value string) Verdict { return SetPriority + " " + Verdict(value) }

// Device is a link of the host. The index distinguishes it from an earlier link with the same name.
type Device struct {
	Name  string
	Index int
}

func (d Device) ingress(priority int, rule Rule) Chain {
	name := fmt.Sprintf("admit-%s-%d", d.Name, d.Index)
	return Chain{Name: name, Hook: "ingress", Device: d.Name, Priority: priority, Rules: []Rule{rule}}
}

// UplinkRules returns HostRules, extended to admit packets from the uplinks. It takes a second table because only the
// netdev family can change a packet's type that early. Nothing passes if either table is missing.
func UplinkRules(h Host, uplinks []Device) []Ruleset {
	filter, claim := HostRules(h), Ruleset{Family: "netdev"}
	for _, d := range uplinks {
		filter.Chains = append(filter.Chains, d.ingress(-20, when(stamp(uplinkStamp))))
		claim.Chains = append(claim.Chains, d.ingress(-10, when(Claim, is(Priority, uplinkStamp))))
	}
	return []Ruleset{filter, claim}
}

// TunnelPort describes who may send to the tunnels of a node.
type TunnelPort struct {
	Local    Underlay
	VNIs     []uint32     // other clusters and programs can share the port with other VNIs
	Members  []netip.Addr // without duplicates
	Loopback bool         // only members on the same host
}

// TunnelRules returns the firewall of the namespace that has the tunnels' socket. It admits packets that members send
// to the node's cluster address.
func TunnelRules(p TunnelPort) Ruleset {
	f := four
	if p.Local.IP.Is6() {
		f = six
	}
	members, vnis := Set{Name: f.prefix + memberSet, Key: []Field{f.source}}, Set{Name: "vnis", Key: []Field{VNI}}
	for _, a := range p.Members {
		if a.Is6() == p.Local.IP.Is6() {
			members.Elements = append(members.Elements, Element{Key: []string{a.String()}})
		}
	}
	for _, vni := range p.VNIs {
		vnis.Elements = append(vnis.Elements, Element{Key: []string{strconv.Itoa(int(vni))}})
	}
	member := []Match{in(members.Name, f.source), is(f.destination, p.Local.IP.String())}
	if p.Loopback {
		member = append(member, is(InLink, "lo"))
	}
	r := Ruleset{Family: "inet", Sets: []Set{members, vnis}, Chains: []Chain{
		{Name: "admit", Rules: []Rule{when(stamp(tunnelStamp)), when(Accept)}},
		{Name: "check", Rules: []Rule{when("goto admit", member...), when(Drop)}},
		{Name: "input", Hook: "input", Priority: -10, Rules: []Rule{
			when("goto check", is(Protocol, "udp"), is(DestPort, strconv.Itoa(int(p.Local.Port))), in(vnis.Name, VNI)),
		}},
	}}
	r.sort()
	return r
}

// WithBorder adds the rules that depend on the host to the firewall of a VPC's namespace. They drop packets from the
// tunnel that TunnelRules have not admitted, and limit the connections of each guest through the host.
func WithBorder(rules []Ruleset, table Conntrack) []Ruleset {
	out, border := slices.Clone(rules), borderRules(table)
	for i, r := range out {
		if r.Family == border.Family {
			out[i].Sets, out[i].Chains = slices.Concat(r.Sets, border.Sets), slices.Concat(r.Chains, border.Chains)
			slices.SortFunc(out[i].Sets, func(a, b Set) int { return cmp.Compare(a.Name, b.Name) })
		}
	}
	return out
}

func borderRules(table Conntrack) Ruleset {
	r := table.guestRules()
	r.Chains = append(r.Chains,
		Chain{Name: "admitted", Hook: "prerouting", Priority: -500, Rules: []Rule{ // before defragmentation
			when(Accept, is(Priority, tunnelStamp)),
			when(Drop, is(InLink, tunnelLinks)),
		}},
	)
	return r
}
