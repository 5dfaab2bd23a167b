package dataplane

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// endConnections ends the connections that load balancers no longer want. The rules give new connections other targets by then, so one look at the
// tracked connections after each change is enough.
func (s *space) endConnections() error {
	if len(s.want.Endings) > 0 && !reflect.DeepEqual(s.ended, s.want.Endings) {
		if err := s.end(s.want.Endings); err != nil {
			return fmt.Errorf("%s: close load balancer connections: %w", s.id, err)
		}
	}
	s.ended = s.want.Endings
	return nil
}

func (s *space) end(list []vpc.Ending) error {
	ends := map[string]doomedFlows{"tcp": {unix.IPPROTO_TCP, map[netip.AddrPort]vpc.Doomed{}}, "udp": {unix.IPPROTO_UDP, map[netip.AddrPort]vpc.Doomed{}}}
	for _, e := range list {
		ends[e.Protocol].listeners[e.Listener] = e.Doomed
	}
	h, err := netlink.NewHandleAt(s.ns, unix.NETLINK_NETFILTER)
	if err != nil {
		return err
	}
	defer h.Close()
	if len(ends["udp"].listeners) > 0 {
		if _, err := h.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, ends["udp"]); err != nil {
			return err
		}
	}
	flows, err := h.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
	if err != nil {
		return err
	}
	for _, f := range flows {
		if f.Mark&vpc.EndedMark != 0 || !ends["tcp"].MatchConntrackFlow(f) {
			continue
		}
		f.Mark, f.ProtoInfo = f.Mark|vpc.EndedMark, nil                                                                    // the state may have changed since it was listed
		if err := h.ConntrackUpdate(netlink.ConntrackTable, unix.AF_INET, f); err != nil && !errors.Is(err, unix.ENOENT) { // it can end by itself meanwhile
			return err
		}
	}
	return nil
}

// doomedFlows finds the tracked connections of one protocol that are to end.
type doomedFlows struct {
	protocol  uint8
	listeners map[netip.AddrPort]vpc.Doomed
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter. A connection that gets its target on another node is answered by the listener itself.
func (d doomedFlows) MatchConntrackFlow(f *netlink.ConntrackFlow) bool {
	asked, answers := addrPort(f.Forward.DstIP, f.Forward.DstPort), addrPort(f.Reverse.SrcIP, f.Reverse.SrcPort)
	return f.Forward.Protocol == d.protocol && asked != answers && d.listeners[asked].Has(answers)
}

func addrPort(ip net.IP, port uint16) netip.AddrPort {
	a, _ := netip.AddrFromSlice(ip) // a tracked connection always has its addresses
	return netip.AddrPortFrom(a.Unmap(), port)
}
