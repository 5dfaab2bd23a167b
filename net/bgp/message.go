package bgp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"
	"golang.org/x/sys/unix"
)

// perMessage is a number of routes that fits into a message of 4096 bytes.
const perMessage = 200

// announcements returns the messages that announce routes to this node.
func announcements(to Peer, hop netip.Addr, metric uint32, list []netip.Prefix) (out []*bgp.BGPMessage, err error) {
	path := []bgp.AsPathParamInterface{bgp.NewAs4PathParam(bgp.BGP_ASPATH_ATTR_TYPE_SEQ, []uint32{to.Own})}
	if to.Own == to.ASN {
		path = nil
	}
	common := []bgp.PathAttributeInterface{bgp.NewPathAttributeOrigin(bgp.BGP_ORIGIN_ATTR_TYPE_IGP), bgp.NewPathAttributeAsPath(path)}
	rest := []bgp.PathAttributeInterface{bgp.NewPathAttributeMultiExitDisc(metric)}
	if to.Own == to.ASN {
		rest = append(rest, bgp.NewPathAttributeLocalPref(100))
	}
	for part := range slices.Chunk(list, perMessage) {
		routes, err := nlris(part)
		if err != nil {
			return nil, err
		}
		if to.Address.Is6() {
			reach, err := bgp.NewPathAttributeMpReachNLRI(bgp.RF_IPv6_UC, routes, hop)
			if err != nil {
				return nil, err
			}
			out = append(out, bgp.NewBGPUpdateMessage(nil, slices.Concat(common, rest, []bgp.PathAttributeInterface{reach}), nil))
			continue
		}
		next, err := bgp.NewPathAttributeNextHop(hop)
		if err != nil {
			return nil, err
		}
		out = append(out, bgp.NewBGPUpdateMessage(nil, slices.Concat(common, []bgp.PathAttributeInterface{next}, rest), routes))
	}
	return out, nil
}

// withdrawals returns the messages that take routes back.
func withdrawals(f bgp.Family, list []netip.Prefix) (out []*bgp.BGPMessage, err error) {
	for part := range slices.Chunk(list, perMessage) {
		routes, err := nlris(part)
		if err != nil {
			return nil, err
		}
		if f == bgp.RF_IPv4_UC {
			out = append(out, bgp.NewBGPUpdateMessage(routes, nil, nil))
			continue
		}
		gone, err := bgp.NewPathAttributeMpUnreachNLRI(f, routes)
		if err != nil {
			return nil, err
		}
		out = append(out, bgp.NewBGPUpdateMessage(nil, []bgp.PathAttributeInterface{gone}, nil))
	}
	return out, nil
}

func nlris(list []netip.Prefix) (out []bgp.PathNLRI, err error) {
	for _, p := range list {
		x, err := bgp.NewIPAddrPrefix(p)
		if err != nil {
			return nil, err
		}
		out = append(out, bgp.PathNLRI{NLRI: x})
	}
	return out, nil
}

// maxPassword is the length of the longest password that the kernel takes.
const maxPassword = 80

// Dial connects to a peer from the calling thread's network namespace. Packets leave with the largest TTL, which routers with TTL security (RFC 5082) ask for.
func Dial(ctx context.Context, p Peer) (net.Conn, error) {
	to := netip.AddrPortFrom(p.Address, port)
	if p.Port != 0 {
		to = netip.AddrPortFrom(p.Address, p.Port)
	}
	d := net.Dialer{Timeout: dialTimeout, Control: func(_, _ string, c syscall.RawConn) error {
		var set error
		err := c.Control(func(fd uintptr) {
			if p.Address.Is6() {
				set = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, 255)
			} else {
				set = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TTL, 255)
			}
			if p.Password != "" {
				set = errors.Join(set, sign(int(fd), p))
			}
		})
		return errors.Join(err, set)
	}}
	return d.DialContext(ctx, "tcp", to.String())
}

// sign has the kernel sign each segment with the password.
func sign(fd int, p Peer) error {
	if len(p.Password) > maxPassword {
		return fmt.Errorf("the password is longer than %d bytes", maxPassword)
	}
	key := unix.TCPMD5Sig{Keylen: uint16(len(p.Password))}
	copy(key.Key[:], p.Password)
	// Addr is a sockaddr_in or a sockaddr_in6, whose port does not matter.
	if p.Address.Is6() {
		key.Addr.Family = unix.AF_INET6
		copy(key.Addr.Data[6:], p.Address.AsSlice())
	} else {
		key.Addr.Family = unix.AF_INET
		copy(key.Addr.Data[2:], p.Address.AsSlice())
	}
	if err := unix.SetsockoptTCPMD5Sig(fd, unix.IPPROTO_TCP, unix.TCP_MD5SIG, &key); err != nil {
		return fmt.Errorf("enable TCP MD5 authentication: %w", err)
	}
	return nil
}
