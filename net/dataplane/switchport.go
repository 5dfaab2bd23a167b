package dataplane

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"hive/net/ovs"
	"hive/net/vpc"
)

// isolate keeps the host from receiving on a port of the bridge, even without vpc.SwitchRules.
//
// The kernel datapath consumes all packets of a port. The sysctls cover the time in which the link is not attached: on
// a link without an address, reverse path filtering rejects every source. The userspace datapath only gets a copy of
// each packet, so a tc filter drops the original. Packet sockets come before that filter, the kernel datapath after it.
func (b *bridge) isolate(l netlink.Link) error {
	name := l.Attrs().Name
	conf := "net/ipv4/conf/" + name
	err := inside(b.ns, func() error {
		return setSysctls([][2]string{
			{"net/ipv6/conf/" + name + "/disable_ipv6", "1"},
			{conf + "/rp_filter", "1"}, {conf + "/forwarding", "0"}, {conf + "/arp_ignore", "8"},
		})
	})
	if err != nil {
		return err
	}
	// Open vSwitch deletes the qdisc "ingress" of its ports, but leaves "clsact" alone.
	qdisc := &netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_CLSACT, Handle: netlink.MakeHandle(0xffff, 0),
	}}
	if !ovs.Userspace() {
		if err = b.home.QdiscDel(qdisc); errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) {
			return nil // there is none, unless the kernel's module was loaded later
		}
	} else if err = b.home.QdiscAdd(qdisc); err == nil || errors.Is(err, unix.EEXIST) {
		err = inside(b.ns, func() error { return dropIngress(l.Attrs().Index) })
	}
	if err != nil {
		return fmt.Errorf("tc filter of %s: %w", name, err)
	}
	return nil
}

// dropIngress adds a tc filter that drops everything, in the calling thread's namespace, unless it exists. The netlink
// package has no classic BPF.
func dropIngress(index int) error {
	program, err := binary.Append(nil, binary.NativeEndian,
		unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: uint32(netlink.TC_ACT_SHOT)})
	if err != nil {
		return err
	}
	req := nl.NewNetlinkRequest(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_EXCL|unix.NLM_F_ACK)
	req.AddData(&nl.TcMsg{
		Ifindex: int32(index), Handle: 1, Parent: netlink.HANDLE_MIN_INGRESS,
		Info: netlink.MakeHandle(1, nl.Swap16(unix.ETH_P_ALL)), // priority and protocol
	})
	req.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("bpf")))
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_BPF_OPS_LEN, nl.Uint16Attr(1))
	options.AddRtAttr(nl.TCA_BPF_OPS, program)
	options.AddRtAttr(nl.TCA_BPF_FLAGS, nl.Uint32Attr(nl.TCA_BPF_FLAG_ACT_DIRECT))
	req.AddData(options)
	if _, err := req.Execute(unix.NETLINK_ROUTE, 0); !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}

// limitZones limits the connections that the bridge tracks for each VPC. The kernel datapath keeps them in the host's
// table.
func (b *bridge) limitZones(want []vpc.Space) error {
	var zones []int
	for _, s := range want {
		if zone := b.zone(s); zone != 0 && len(s.Taps) > 1 {
			zones = append(zones, zone)
		}
	}
	if len(zones) == 0 {
		return nil
	}
	return b.LimitConnections(zones, b.conntrack.PerZone(len(zones)))
}
