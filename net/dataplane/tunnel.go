package dataplane

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// Attributes that the netlink package lacks (linux/if_link.h, linux/neighbour.h).
const (
	iflaVXLANLocalBypass = 31
	ndaPort              = 6
)

// The tunnels send from few UDP ports. Each port takes an entry per peer in the host's connection tracking table, and
// the flows of guests choose among them. These are enough to spread the load over queues and paths.
const (
	firstSourcePort = 61000 // above Linux's ephemeral ports
	sourcePorts     = 64
)

// applyTunnel creates the VXLAN link in the VPC's namespace with its UDP socket in the daemon's, or in the transit
// namespace. So the link reaches the VPC, and the socket reaches the other nodes.
func (s *space) applyTunnel(want vpc.Space) error {
	home, err := s.socket()
	if err != nil {
		return errors.Join(err, removeLink(s.nl, vpc.TunnelName()))
	}
	if err := s.removeTunnelOutside(home); err != nil {
		return err
	}
	have, err := s.nl.LinkByName(vpc.TunnelName())
	var none netlink.LinkNotFoundError
	if err != nil && !errors.As(err, &none) {
		return fmt.Errorf("link %s: %w", vpc.TunnelName(), err)
	}
	exists := err == nil
	if exists && (want.Tunnel == nil || !sameTunnel(have, want.Tunnel)) {
		if err := s.nl.LinkDel(have); err != nil {
			return fmt.Errorf("remove tunnel: %w", err)
		}
		exists = false
	}
	if want.Tunnel == nil {
		return nil
	}
	if !exists {
		if have, err = s.makeTunnel(want, home); err != nil {
			return err
		}
	}
	if err := inside(s.ns, func() error { return setSysctls(sysctlsOf(vpc.TunnelName(), false)) }); err != nil {
		return err
	}
	if err := s.applyAttributes(have, want.Tunnel.MAC, want.MTU); err != nil {
		return err
	}
	return inside(s.ns, func() error { return applyForwards(have.Attrs().Index, want.Tunnel) })
}

func sameTunnel(l netlink.Link, want *vpc.Tunnel) bool {
	x, ok := l.(*netlink.Vxlan)
	return ok && x.VxlanId == int(want.VNI) && x.Port == int(want.Local.Port) && !x.Learning &&
		x.PortLow == firstSourcePort && x.SrcAddr.Equal(net.IP(want.Local.IP.AsSlice()))
}

func (s *space) makeTunnel(want vpc.Space, home *space) (netlink.Link, error) {
	t := want.Tunnel
	mac, err := net.ParseMAC(t.MAC)
	if err != nil {
		return nil, fmt.Errorf("tunnel: %w", err)
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr, attrs.Namespace = vpc.TunnelName(), want.MTU, mac, netlink.NsFd(s.ns)
	err = home.nl.LinkAdd(&netlink.Vxlan{
		LinkAttrs: attrs, VxlanId: int(t.VNI), SrcAddr: t.Local.IP.AsSlice(), Port: int(t.Local.Port), TTL: 64, Learning: false,
		PortLow: firstSourcePort, PortHigh: firstSourcePort + sourcePorts,
	})
	if err != nil {
		return nil, fmt.Errorf("create tunnel for VNI %d on port %d: %w", t.VNI, t.Local.Port, err)
	}
	made, err := s.nl.LinkByName(vpc.TunnelName())
	if err != nil {
		return nil, fmt.Errorf("tunnel: %w", err)
	}
	return made, inside(s.ns, func() error { return noLocalBypass(made.Attrs().Index) })
}

// noLocalBypass makes packets between two tunnels on the same host go through the UDP socket too. The kernel's
// shortcut would carry connection tracking state from one namespace into the other. Kernels before 6.5 do not know
// the option and ignore it.
func noLocalBypass(index int) error {
	req := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK)
	msg := nl.NewIfInfomsg(unix.AF_UNSPEC)
	msg.Index = int32(index)
	req.AddData(msg)
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated("vxlan"))
	info.AddRtAttr(nl.IFLA_INFO_DATA, nil).AddRtAttr(iflaVXLANLocalBypass, nl.Uint8Attr(0))
	req.AddData(info)
	if _, err := req.Execute(unix.NETLINK_ROUTE, 0); err != nil {
		return fmt.Errorf("tunnel without local bypass: %w", err)
	}
	return nil
}

// applyForwards makes these the tunnel's only forwarding entries, in the calling thread's namespace.
func applyForwards(index int, want *vpc.Tunnel) error {
	have, err := forwards(index, want.Local.Port)
	if err != nil {
		return err
	}
	missing := map[vpc.Forward]bool{}
	for _, f := range want.Forwards {
		missing[f] = true
	}
	for _, f := range have {
		if missing[f] {
			delete(missing, f)
		} else if err := changeForward(unix.RTM_DELNEIGH, 0, index, f); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("remove forwarding entry for %s: %w", f.MAC, err)
		}
	}
	for f := range missing {
		if err := changeForward(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, index, f); err != nil {
			return fmt.Errorf("forward %s to %s: %w", f.MAC, f.IP, err)
		}
	}
	return nil
}

func changeForward(kind, flags, index int, f vpc.Forward) error {
	mac, err := net.ParseMAC(f.MAC)
	if err != nil {
		return err
	}
	req := nl.NewNetlinkRequest(kind, flags|unix.NLM_F_ACK)
	req.AddData(&netlink.Ndmsg{Family: unix.AF_BRIDGE, Index: uint32(index), State: netlink.NUD_PERMANENT | netlink.NUD_NOARP, Flags: netlink.NTF_SELF})
	req.AddData(nl.NewRtAttr(netlink.NDA_LLADDR, mac))
	req.AddData(nl.NewRtAttr(netlink.NDA_DST, f.IP.AsSlice()))
	req.AddData(nl.NewRtAttr(ndaPort, []byte{byte(f.Port >> 8), byte(f.Port)}))
	_, err = req.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

// forwards lists a tunnel's forwarding entries. own is the port for entries that name none.
func forwards(index int, own uint16) ([]vpc.Forward, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, unix.NLM_F_DUMP)
	msg := nl.NewIfInfomsg(unix.AF_BRIDGE)
	msg.Index = int32(index)
	req.AddData(msg)
	list, err := req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWNEIGH)
	if err != nil {
		return nil, fmt.Errorf("list forwarding: %w", err)
	}
	var out []vpc.Forward
	for _, raw := range list {
		n, err := netlink.NeighDeserialize(raw)
		if err != nil {
			return nil, fmt.Errorf("forwarding: %w", err)
		}
		if n.LinkIndex != index {
			continue
		}
		f := vpc.Forward{MAC: n.HardwareAddr.String(), Port: own}
		f.IP, _ = netip.AddrFromSlice(n.IP)
		attrs, err := nl.ParseRouteAttr(raw[12:]) // behind the ndmsg header
		if err != nil {
			return nil, fmt.Errorf("forwarding: %w", err)
		}
		for _, a := range attrs {
			if a.Attr.Type == ndaPort && len(a.Value) == 2 {
				f.Port = uint16(a.Value[0])<<8 | uint16(a.Value[1])
			}
		}
		out = append(out, f)
	}
	return out, nil
}
