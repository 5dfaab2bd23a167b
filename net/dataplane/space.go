package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/net/dhcp"
	"hive/net/dhcp6"
	"hive/net/dns"
	"hive/net/ntp"
	"hive/net/vpc"
)

// space manages the namespace of a VPC.
type space struct {
	id   fsm.VPCID
	name string
	ns   netns.NsHandle
	nl   *rtnetlink     // in ns
	home *rtnetlink     // in the daemon's namespace
	from netns.NsHandle // the daemon's namespace
	fw   *firewall
	peer func(fsm.VPCID) (*space, error) // finds the namespace of a peered VPC
	log  *firewall                       // counts the packets for flow logs
	flow flowCounters

	socket   func() (*space, error) // finds the namespace for the tunnel's socket
	admitted bool                   // the host has had rules that admit packets from the uplink

	bridge  *bridge         // of Open vSwitch
	twins   map[string]bool // links of guests that it connects
	targets map[string]bool // links of the targets of load balancers, also former ones with connections; nil: not known yet

	arrivals *arrivals
	tapMode  uint16         // see Dataplane.tapMode
	mtus     map[string]int // of the guests' links, by name

	mayClaim    bool                   // it may answer for further addresses on LANs; see leaseLAN
	unannounced map[netip.Addr]int     // how many announcements are still due for addresses on LANs
	offLAN      map[fsm.SubnetID]error // why bridged subnets are not connected

	uplink string       // the host's end of the link to the host; "" without one
	group  uint32       // of that end; see lease
	want   vpc.Space    // the last applied state
	ended  []vpc.Ending // that were last carried out

	servers, sixServers running
	nat64               running
	six                 *dhcp6.Server       // while sixServers run
	ports               map[int]vpc.SixPort // by link index

	mu       sync.Mutex        // guards the data that the servers read
	leases   map[int]vpc.Lease // by link index
	zone     vpc.Zone
	prefixes []netip.Prefix // IPv6 ranges of one guest each
}

func (d *Dataplane) open(id fsm.VPCID) (*space, error) { return d.openNamed(id, d.spaceName(id)) }

func (d *Dataplane) openNamed(id fsm.VPCID, name string) (*space, error) {
	ns, err := openNamespace(name)
	if err != nil {
		return nil, err
	}
	s := &space{id: id, name: name, ns: ns, home: d.home, from: d.ns, bridge: d.bridge, arrivals: &d.arrivals, group: d.leaseGroup()}
	s.unannounced = map[netip.Addr]int{}
	if s.nl, err = openRtnetlink(ns); err != nil {
		return nil, errors.Join(fmt.Errorf("netlink: %w", err), ns.Close())
	}
	if s.log, err = openFirewall(ns, flowTable); err != nil {
		return nil, errors.Join(fmt.Errorf("nftables: %w", err), s.close())
	}
	if s.fw, err = openFirewall(ns, tableName); err != nil {
		return nil, errors.Join(fmt.Errorf("nftables: %w", err), s.close())
	}
	return s, nil
}

func (s *space) close() error {
	s.nl.Close()
	return s.ns.Close()
}

// keepName names the namespace again if somebody has removed its name.
func (s *space) keepName() error {
	if named(s.ns, s.name) {
		return nil
	}
	return errors.Join(unname(s.name), bindNamespace(s.ns, s.name))
}

// apply reconciles the namespace. The firewall comes before the links, so that no guest is ever without it. Unless look is set, it trusts
// that the links are as it left them.
func (s *space) apply(want vpc.Space, table vpc.Conntrack, look bool) error {
	if err := s.keepName(); err != nil {
		return err
	}
	if err := s.fw.apply(vpc.WithBorder(want.Rules, table)); err != nil {
		return err
	}
	if !look && onlyRulesDiffer(s.want, want) {
		s.want = want
		return nil
	}
	if err := s.applyLinks(want); err != nil {
		return err
	}
	links, err := s.linksByName()
	if err != nil {
		return err
	}
	if err := s.applyFlows(want); err != nil {
		return err
	}
	if !slices.Equal(s.want.Zone.Servers, want.Zone.Servers) { // a bridge has taken or returned an address
		s.stopServers()
	}
	s.want, s.ports = want, portsOf(want.Six, links)
	for link, p := range s.ports {
		p.MTU = min(p.MTU, s.mtus[p.Link])
		s.ports[link] = p
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.zone, s.leases, s.prefixes = want.Zone, map[int]vpc.Lease{}, prefixesOf(want.Six)
	for _, l := range want.Leases {
		l.MTU = min(l.MTU, s.mtus[l.Link])
		s.leases[links[l.Link]] = l
	}
	return nil
}

func onlyRulesDiffer(a, b vpc.Space) bool {
	a.Rules, b.Rules = nil, nil
	return reflect.DeepEqual(a, b)
}

func (s *space) leaseOn(link int) (vpc.Lease, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, ok := s.leases[link]
	return l, ok
}

func (s *space) zoneNow() vpc.Zone {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.zone
}

// remove removes a namespace. It deletes the links first, because the kernel cleans up namespaces asynchronously. So
// the tunnel's VNI and port are free when it returns. The caller holds d.mu.
func (d *Dataplane) remove(s *space) error {
	s.stopServers()
	d.lease.forgetLAN(s.name)
	links, err := s.nl.LinkList()
	errs := []error{err}
	for _, l := range links {
		if name := l.Attrs().Name; name == vpc.TunnelName() || name == vpc.OutsideName() ||
			strings.HasPrefix(name, vpc.PeerLinks()) || isTap(l) || isLANLink(name) {
			if err := s.nl.LinkDel(l); err != nil && !errors.Is(err, unix.ENODEV) { // it can go with its other end
				errs = append(errs, fmt.Errorf("remove link %s: %w", name, err))
			}
		}
	}
	return errors.Join(append(errs, unname(s.name), s.close())...)
}

// startServers starts the servers for the guests unless they run. The caller holds d.mu.
func (d *Dataplane) startServers(s *space) error {
	if err := errors.Join(d.startSixServers(s), d.startNAT64(s)); err != nil || s.servers.run() {
		return err
	}
	l, err := listen(s, d.cfg.API != nil)
	if err != nil {
		return err
	}
	group, ctx := d.startGroup(&s.servers)
	group.Go(func() error { return dhcp.Serve(ctx, l.dhcp, s.leaseOn, d.cfg.Log) })
	d.serveServices(ctx, group, s.id, l)
	server := dns.Server{
		Zone: s.zoneNow, Router: d.router, Resolvers: d.cfg.Resolvers, ClusterName: d.cfg.ClusterName, Log: d.cfg.Log,
	}
	group.Go(func() error { return server.Serve(ctx, l.packets, l.streams) })
	d.watchGroup(s, group, s.servers.done)
	return nil
}

// serveServices has the metadata service, the time service and the AWS API answer on their sockets.
func (d *Dataplane) serveServices(ctx context.Context, group *supervise.Group, id fsm.VPCID, l listeners) {
	group.Go(func() error { return d.cfg.Metadata.Serve(ctx, id, l.metadata) })
	group.Go(func() error { return ntp.Serve(ctx, l.time, d.cfg.Clock) })
	for _, port := range l.api {
		group.Go(func() error { return d.cfg.API.Serve(ctx, id, port) })
	}
}

func (s *space) stopServers() {
	s.nat64.end()
	s.sixServers.end()
	s.servers.end()
}

// listeners holds the sockets of the servers of one namespace.
type listeners struct {
	dhcp     *net.UDPConn
	metadata net.Listener
	time     net.PacketConn
	api      []net.Listener
	packets  []net.PacketConn // DNS over UDP
	streams  []net.Listener
}

// listen opens all sockets inside the namespace, or none.
func listen(s *space, api bool) (listeners, error) {
	var l listeners
	err := inside(s.ns, func() error {
		var err error
		if l.dhcp, err = dhcp.Listen(); err != nil {
			return err
		}
		if err := l.addServices(vpc.MetadataAddress(), vpc.TimeAddress(), vpc.APIAddress(), api, itself); err != nil {
			return err
		}
		for _, a := range s.want.Zone.Servers {
			if err := l.addDNS(a); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return l, errors.Join(err, l.close())
	}
	return l, nil
}

// addServices opens the sockets of the metadata service, the time service and the AWS API. who names the client that has an address.
func (l *listeners) addServices(metadata, clock, api netip.Addr, serves bool, who func(netip.Addr) netip.Addr) (err error) {
	if l.metadata, err = stream(metadata, 80, maxConns, who); err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	if l.time, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(clock, 123))); err != nil {
		return fmt.Errorf("ntp: %w", err)
	}
	for _, port := range vpc.APIPorts() {
		if !serves {
			break
		}
		web, err := stream(api, port, maxAPIConns, who)
		if err != nil {
			return fmt.Errorf("AWS API: %w", err)
		}
		l.api = append(l.api, endpointListener{web})
	}
	return nil
}

// addDNS opens the sockets of the name server at an address.
func (l *listeners) addDNS(a netip.Addr) error {
	packet, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 53)))
	if err != nil {
		return fmt.Errorf("dns: %w", err)
	}
	l.packets = append(l.packets, packet)
	tcp, err := stream(a, 53, maxConns, itself)
	if err != nil {
		return fmt.Errorf("dns: %w", err)
	}
	l.streams = append(l.streams, tcp)
	return nil
}

// stream listens on a TCP port and limits the connections of each guest.
func stream(a netip.Addr, port uint16, most int, who func(netip.Addr) netip.Addr) (net.Listener, error) {
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(a, port)))
	if err != nil {
		return nil, err
	}
	return limit(l, most, who), nil
}

func (l listeners) close() error {
	var errs []error
	if l.dhcp != nil {
		errs = append(errs, l.dhcp.Close())
	}
	if l.metadata != nil {
		errs = append(errs, l.metadata.Close())
	}
	if l.time != nil {
		errs = append(errs, l.time.Close())
	}
	for _, c := range l.packets {
		errs = append(errs, c.Close())
	}
	for _, c := range slices.Concat(l.streams, l.api) {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}
