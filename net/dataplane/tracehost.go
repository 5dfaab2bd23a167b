package dataplane

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"

	"hive/net/hostfw"
	"hive/net/vpc"
)

// Uplink stands for any of the host's links to VPCs.
func Uplink() hostfw.Link { return hostfw.Link{Name: vpc.HostLinks + "0001", Index: -1} }

// FilteredBridges returns the Linux bridges on which the packets of bridged subnets pass the host's firewall, in the
// calling thread's network namespace.
func FilteredBridges() (out []hostfw.Link, err error) {
	on, err := os.ReadFile("/proc/sys/net/bridge/bridge-nf-call-iptables")
	if errors.Is(err, os.ErrNotExist) || strings.TrimSpace(string(on)) == "0" {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	links, err := consistentDump(netlink.LinkList)
	for _, b := range links {
		if slices.ContainsFunc(links, func(port netlink.Link) bool {
			return port.Attrs().MasterIndex == b.Attrs().Index && strings.HasPrefix(port.Attrs().Name, bridgePorts)
		}) {
			out = append(out, hostfw.Link{Name: b.Attrs().Name, Index: b.Attrs().Index})
		}
	}
	return out, err
}

// TraceHost answers the question of a trace about this node's host.
func (d *Dataplane) TraceHost(q vpc.HostQuestion) (a vpc.HostAnswer) {
	if err := d.BridgeProblems()[q.Bridge]; err != nil {
		a.Blocks, a.Text = true, fmt.Sprintf("%s is not connected to its LAN on node %s: %v", q.Bridge, q.Node, err)
		return a
	}
	own := d.cfg.Underlay()[d.cfg.Node]
	err := inside(d.ns, func() (err error) {
		if q.Tunnel.IsValid() {
			a, err = traceTunnel(q, own)
		} else {
			a, err = traceForward(q)
		}
		return err
	})
	switch {
	case errors.Is(err, hostfw.ErrNoRoute):
		a.Blocks, a.Text = true, fmt.Sprintf("node %s has %v", q.Node, err)
	case err != nil:
		a.Text = fmt.Sprintf("the firewall of node %s was not checked: %v", q.Node, err)
	}
	return a
}

func traceForward(q vpc.HostQuestion) (a vpc.HostAnswer, err error) {
	f := q.Forward
	p := hostfw.Packet{
		In: Uplink(), Out: Uplink(), Protocol: f.Protocol, Source: f.Source, Destination: f.Destination, Reply: f.Reply,
	}
	if q.Bridge != "" {
		bridges, err := FilteredBridges()
		i := slices.IndexFunc(bridges, func(l hostfw.Link) bool { return l.Name == q.Link })
		if i < 0 {
			return a, err
		}
		p.In, p.Out = bridges[i], bridges[i]
		return traceFirewall(q, p, "it", func(b hostfw.Block) []string { return b.AllowBridging(q.Link) })
	}
	outside := func(a netip.Addr) (hostfw.Link, error) {
		link, _, err := hostfw.Route(a)
		if inbound := f.FromVPC == f.Reply; inbound && errors.Is(err, hostfw.ErrNoRoute) {
			return hostfw.AnyLink(), nil // on an isolated site, "internet" stands for the host's own networks
		}
		return link, err
	}
	if !f.FromVPC {
		p.In, err = outside(f.Source.Addr())
	} else if !f.ToVPC {
		p.Out, err = outside(f.Destination.Addr())
	}
	if err != nil {
		return a, err
	}
	return traceFirewall(q, p, "it", func(b hostfw.Block) []string { return b.AllowForwarding(vpc.HostLinks) })
}

func traceTunnel(q vpc.HostQuestion, own vpc.Underlay) (a vpc.HostAnswer, err error) {
	port := own.Port
	if own.Encrypts {
		port = WirePort(port)
	}
	p := hostfw.Packet{
		Protocol: "udp", Source: netip.AddrPortFrom(q.Tunnel, port), Destination: netip.AddrPortFrom(own.IP, port),
	}
	if p.In, _, err = hostfw.Route(q.Tunnel); err != nil {
		return a, err
	}
	what := fmt.Sprintf("the tunnel from %s (UDP %d)", q.Tunnel, port)
	return traceFirewall(q, p, what, func(b hostfw.Block) []string {
		return b.AllowInput(netip.PrefixFrom(q.Tunnel, q.Tunnel.BitLen()), "udp", strconv.Itoa(int(port)))
	})
}

func traceFirewall(
	q vpc.HostQuestion, p hostfw.Packet, what string, fix func(hostfw.Block) []string,
) (a vpc.HostAnswer, err error) {
	blocks, err := hostfw.Check(p)
	if len(blocks) == 0 {
		return a, err
	}
	var causes, commands []string
	for _, b := range blocks {
		a.Blocks = a.Blocks || !b.Uncertain
		causes, commands = append(causes, b.String()+" "+what), append(commands, fix(b)...)
	}
	a.Text = fmt.Sprintf("on node %s, %s", q.Node, strings.Join(causes, ", and "))
	a.Change = fmt.Sprintf("%s  # as root on node %s", strings.Join(commands, "; "), q.Node)
	return a, nil
}
