package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"hive/net/dataplane"
	"hive/net/hostfw"
	"hive/net/vpc"
	"hive/node/cluster"
	"hive/node/nodedir"
)

const (
	firewallCheck = "firewall"
	clientPort    = 50000
)

// internet has addresses that stand for the internet in route lookups. Nothing is sent to them.
var internet = []netip.Addr{netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("2001:db8:ffff::1")}

// Firewall checks the rules of other programs on this host against the traffic of a node, which need not exist yet.
func Firewall(ctx context.Context, dir nodedir.Dir, cfg nodedir.Config) []Finding {
	if os.Geteuid() != 0 {
		return []Finding{unknown(firewallCheck, errors.New("reading firewall rules requires root"))}
	}
	bundle, err := dir.Bundle(cfg)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return []Finding{unknown(firewallCheck, err)}
	}
	out := blockedPorts(ctx, cfg, bundle)
	if slices.Contains(cfg.Caps, cluster.CapVPC) {
		out = slices.Concat(out, blockedForwarding(), blockedBridges(), flushingReload("/"))
	}
	if len(out) == 0 {
		return []Finding{fine(firewallCheck, "no input or forward rule blocks Hive's traffic")}
	}
	return out
}

func blocked(b hostfw.Block, what, costs string, commands []string) Finding {
	do := "Run these commands, and add the rules to the firewall's configuration so that they survive a reboot:"
	if b.Persists() {
		do = "Run these commands:"
	}
	return Finding{
		Check: firewallCheck, Grade: Warning, What: b.String() + " " + what, Costs: costs, Do: do, Commands: commands,
	}
}

// blockedForwarding checks connections from and to instances, for each IP version that the host has a route for.
func blockedForwarding() (out []Finding) {
	var packets []hostfw.Packet
	for _, far := range internet {
		link, _, err := hostfw.Route(far)
		instance := vpc.OutsideRange.Addr().Next()
		switch {
		case err != nil && !errors.Is(err, hostfw.ErrNoRoute):
			return []Finding{unknown(firewallCheck, err)}
		case err != nil && far.Is6():
			continue
		case err != nil: // instances can still be reached from the host's own networks
			link = hostfw.AnyLink()
		case far.Is6():
			instance = vpc.SixOutsideAddress(instance)
		}
		outbound := hostfw.Packet{
			In: dataplane.Uplink(), Out: link, Protocol: "tcp",
			Source: netip.AddrPortFrom(instance, clientPort), Destination: netip.AddrPortFrom(far, 443),
		}
		inbound := hostfw.Packet{
			In: link, Out: dataplane.Uplink(), Protocol: "tcp",
			Source: netip.AddrPortFrom(far, clientPort), Destination: netip.AddrPortFrom(far.Next(), 22),
		}
		packets = append(packets, outbound, outbound.Reversed(), inbound, inbound.Reversed())
	}
	blocks, err := hostfw.Check(packets...)
	if err != nil {
		return []Finding{unknown(firewallCheck, err)}
	}
	for _, b := range blocks {
		commands := b.AllowForwarding(vpc.HostLinks)
		if !slices.ContainsFunc(out, func(f Finding) bool { return slices.Equal(f.Commands, commands) }) {
			out = append(out, blocked(b, "the forwarded traffic of instances",
				"Instances cannot reach the internet, or cannot be reached at their public IP addresses.", commands))
		}
	}
	return out
}

// blockedBridges checks the Linux bridges to which subnets are attached.
func blockedBridges() (out []Finding) {
	bridges, err := dataplane.FilteredBridges()
	if err != nil {
		return []Finding{unknown(firewallCheck, err)}
	}
	for _, link := range bridges {
		p := hostfw.Packet{
			In: link, Out: link, Protocol: "tcp",
			Source: netip.AddrPortFrom(internet[0], clientPort), Destination: netip.AddrPortFrom(internet[0].Next(), 22),
		}
		blocks, err := hostfw.Check(p, p.Reversed())
		if err != nil {
			return []Finding{unknown(firewallCheck, err)}
		}
		for _, b := range blocks {
			out = append(out, blocked(b, "packets between the ports of "+link.Name,
				"Instances in bridged subnets cannot reach the LAN.", b.AllowBridging(link.Name)))
		}
	}
	return out
}

// ports are port numbers by protocol. docs/reference/ports.md lists them.
type ports map[string][]string

func portsOf(cfg nodedir.Config, tuning cluster.Tuning) (nodes, clients ports) {
	nodes = ports{"tcp": {cluster.Port, cluster.GossipPort}, "udp": {cluster.GossipPort}}
	clients = ports{"tcp": {cluster.APIPort, cluster.ConsolePort, "9001", "9002"}}
	if slices.Contains(cfg.Caps, cluster.CapNATS) {
		nodes["tcp"], clients["tcp"] = append(nodes["tcp"], "6222"), append(clients["tcp"], "4222")
	}
	if slices.Contains(cfg.Caps, cluster.CapVPC) {
		tunnel := uint16(cmp.Or(cfg.VXLANPort, nodedir.DefaultVXLANPort))
		if tuning.Encrypted {
			tunnel = dataplane.WirePort(tunnel)
		}
		nodes["udp"] = append(nodes["udp"], strconv.Itoa(int(tunnel)))
	}
	if tuning.EndpointName != "" {
		clients["tcp"], clients["udp"] = append(clients["tcp"], "53"), []string{"53"}
	}
	return nodes, clients
}

// blockedPorts checks the ports for nodes from each member, and those for clients from the host's network. That
// network also stands for the nodes that have yet to join.
func blockedPorts(ctx context.Context, cfg nodedir.Config, bundle cluster.Bundle) (out []Finding) {
	const noCluster = "Nodes there cannot join or work with this one."
	nodes, clients := portsOf(cfg, bundle.Tuning)
	networks, err := ownNetworks(ctx, cmp.Or(cfg.Bind, cfg.Advertise))
	if err != nil {
		return []Finding{unknown(firewallCheck, err)}
	}
	for _, own := range networks {
		neighbor := own.Masked().Addr().Next()
		if neighbor == own.Addr() {
			neighbor = neighbor.Next()
		}
		from := netip.PrefixFrom(neighbor, own.Bits())
		out = append(out, blockedFrom(from, clients, "Clients there cannot use these ports.")...)
		if len(bundle.Members) < max(bundle.TargetSize, 1) {
			out = append(out, blockedFrom(from, nodes, noCluster)...)
		}
	}
	for _, m := range bundle.Members {
		if m.NodeID == cfg.Node {
			continue
		}
		host, _, _ := net.SplitHostPort(m.Addr) // an empty host fails below
		if a, err := resolve(ctx, host); err != nil {
			out = append(out, unknown(firewallCheck, fmt.Errorf("address of %s: %w", m.NodeID, err)))
		} else {
			out = append(out, blockedFrom(netip.PrefixFrom(a, a.BitLen()), nodes, noCluster)...)
		}
	}
	return out
}

func resolve(ctx context.Context, host string) (netip.Addr, error) {
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, err
	}
	return all[0].Unmap(), nil
}

// ownNetworks returns the node's address with its prefix length. Without a host name or address, it is that of the
// default route, or else every address of the host.
func ownNetworks(ctx context.Context, host string) (out []netip.Prefix, err error) {
	_, own, err := hostfw.Route(internet[0])
	if host != "" {
		own, err = resolve(ctx, host)
	}
	if err != nil && !errors.Is(err, hostfw.ErrNoRoute) {
		return nil, err
	}
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		p, invalid := netip.ParsePrefix(a.String())
		meant := p.Addr() == own || !own.IsValid() || own.IsUnspecified()
		if invalid == nil && meant && p.Addr().IsGlobalUnicast() && p.Bits() < p.Addr().BitLen()-1 {
			out = append(out, p)
		}
	}
	return out, err
}

// blockedFrom checks ports from the address in a prefix. Its commands open them to the whole prefix.
func blockedFrom(from netip.Prefix, needed ports, costs string) (out []Finding) {
	link, own, err := hostfw.Route(from.Addr())
	if err != nil {
		return []Finding{unknown(firewallCheck, err)}
	}
	for _, protocol := range []string{"tcp", "udp"} {
		var order []hostfw.Block
		closed := map[hostfw.Block][]string{}
		for _, port := range needed[protocol] {
			to, invalid := netip.ParseAddrPort(net.JoinHostPort(own.String(), port))
			blocks, err := hostfw.Check(hostfw.Packet{
				In: link, Protocol: protocol, Source: netip.AddrPortFrom(from.Addr(), clientPort), Destination: to,
			})
			if err := errors.Join(invalid, err); err != nil {
				return []Finding{unknown(firewallCheck, err)}
			}
			for _, b := range blocks {
				if closed[b] = append(closed[b], port); len(closed[b]) == 1 {
					order = append(order, b)
				}
			}
		}
		for _, b := range order {
			what := fmt.Sprintf("%s %s from %s", strings.ToUpper(protocol), strings.Join(closed[b], ", "), from.Masked())
			out = append(out, blocked(b, what, costs, b.AllowInput(from.Masked(), protocol, closed[b]...)))
		}
	}
	return out
}
