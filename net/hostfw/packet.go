package hostfw

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Packet is the first packet of a connection, or the reply to it.
type Packet struct {
	In, Out             Link   // without Out, the packet is for the host itself
	Protocol            string // tcp, udp, icmp or icmpv6
	Source, Destination netip.AddrPort
	Reply               bool
}

// Link is an interface of the host.
type Link struct {
	Name  string
	Index int
}

// AnyLink stands for an interface that no rule names.
func AnyLink() Link { return Link{Name: "?", Index: -1} }

// ErrNoRoute says that the host cannot reach an address.
var ErrNoRoute = errors.New("no route")

// Route returns the interface and the source address with which the host reaches an address.
func Route(to netip.Addr) (Link, netip.Addr, error) {
	routes, err := netlink.RouteGet(to.AsSlice())
	noIPv6 := errors.Is(err, unix.EOPNOTSUPP)
	if noIPv6 || errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH) || err == nil && len(routes) == 0 {
		return Link{}, netip.Addr{}, fmt.Errorf("%w to %s", ErrNoRoute, to)
	}
	var l netlink.Link
	if err == nil {
		l, err = netlink.LinkByIndex(routes[0].LinkIndex)
	}
	if err != nil {
		return Link{}, netip.Addr{}, fmt.Errorf("route to %s: %w", to, err)
	}
	source, _ := netip.AddrFromSlice(routes[0].Src)
	return Link{l.Attrs().Name, l.Attrs().Index}, source.Unmap(), nil
}

// Reversed returns the reply to a forwarded packet.
func (p Packet) Reversed() Packet {
	p.In, p.Out, p.Source, p.Destination, p.Reply = p.Out, p.In, p.Destination, p.Source, true
	return p
}

func (p Packet) is6() bool { return p.Destination.Addr().Is6() }

func (p Packet) family() byte {
	if p.is6() {
		return unix.NFPROTO_IPV6
	}
	return unix.NFPROTO_IPV4
}

func (p Packet) iptables() string {
	if p.is6() {
		return "ip6tables"
	}
	return "iptables"
}

func (p Packet) hook() uint32 {
	if p.Out.Name == "" {
		return unix.NF_INET_LOCAL_IN
	}
	return unix.NF_INET_FORWARD
}

// destinationType is what the host's routing table says about the destination.
func (p Packet) destinationType() uint32 {
	if p.Out.Name == "" {
		return unix.RTN_LOCAL
	}
	return unix.RTN_UNICAST
}

func (p Packet) protocol() byte {
	return map[string]byte{
		"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "icmp": unix.IPPROTO_ICMP, "icmpv6": unix.IPPROTO_ICMPV6,
	}[p.Protocol]
}

// either selects a value by the packet's direction.
func (p Packet) either(first, reply byte) byte {
	if p.Reply {
		return reply
	}
	return first
}

// state returns the bit of NEW or ESTABLISHED (linux/netfilter/nf_conntrack_common.h).
func (p Packet) state() uint32 { return uint32(p.either(1<<3, 1<<1)) }

func (p Packet) networkHeader() []byte {
	const hops = 63
	start := []byte{0x45, 0, 0, 40, 0, 0, 0x40, 0, hops, p.protocol(), 0, 0}
	if p.is6() {
		start = []byte{0x60, 0, 0, 0, 0, 20, p.protocol(), hops}
	}
	return slices.Concat(start, p.Source.Addr().AsSlice(), p.Destination.Addr().AsSlice())
}

const tcpFlagsOffset = 13

func (p Packet) transportHeader() []byte {
	out := make([]byte, 20)
	switch p.Protocol {
	case "icmp": // echo
		out[0] = p.either(8, 0)
	case "icmpv6":
		out[0] = p.either(128, 129)
	default:
		binary.BigEndian.PutUint16(out, p.Source.Port())
		binary.BigEndian.PutUint16(out[2:], p.Destination.Port())
		out[tcpFlagsOffset] = p.either(0x02, 0x12) // SYN, and SYN with ACK
	}
	return out
}

func (l Link) paddedName() []byte {
	out := make([]byte, unix.IFNAMSIZ)
	copy(out, l.Name)
	return out
}
