// Package vpc computes the desired network of one node from the cluster's records, as plain data and with a pure
// function. It never touches a link, a rule or a socket; package dataplane applies the result.
package vpc

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"hive/fsm"
)

// Underlay is a node's tunnel endpoint.
type Underlay struct {
	IP   netip.Addr
	Port uint16 // UDP port of VXLAN; nodes that share a network namespace need different ones
	MTU  int    // of the path between the nodes; 0 means 1500
	// Lost says that the node has been unreachable for so long that its gateways move to others.
	Lost bool
	// Encrypts says that the node takes packets by WireGuard.
	Encrypts bool
	// Exposed has further addresses at which a bridged LAN reaches the host, such as the floating one. Unused ones are zero.
	Exposed [MaxExposed]netip.Addr
}

// State is the desired network of one node.
type State struct {
	Node   fsm.NodeID
	Spaces []Space        // ordered by VPC
	Public []netip.Addr   // the Elastic IP addresses of all instances in the cluster
	Pools  []netip.Prefix // of public IPv6 addresses
	Links  []PoolLink     // ordered by pool

	Skipped []fsm.VPCID // VPCs whose spaces Planner.Isolate has left out, in order
}

// Space is the namespace of one VPC on the node. Every list is sorted, so that equal states are equal values.
type Space struct {
	VPC        fsm.VPCID
	CIDR       netip.Prefix
	MTU        int          // of the VPC; a guest keeps the limit that it started with
	Addresses  []netip.Addr // the namespace's own addresses: routers, DNS, metadata, the AWS API
	Taps       []Tap
	Peers      []Peer
	Bridges    []Bridge
	Tunnel     *Tunnel // nil while the node's own endpoint is unknown
	Outside    bool    // it has a link to the host
	Public     []Public
	Routes     []Route
	Tables     []Table // for the packets of some links, before Routes
	Hops       []Hop
	Neighbours []Neighbour
	Leases     []Lease
	Zone       Zone
	Rules      []Ruleset
	Watched    []string // links of guests whose traffic is recorded; see FlowRules
	Balanced   []string // links of guests that are targets of load balancers
	Endings    []Ending
	Proxies    []ProxyInterface // each also has a tap
	Six        *Six             // nil: the VPC has IPv4 alone
	NAT64      bool             // it has NAT64Link
}

// Tap is the port of one interface of a guest.
type Tap struct {
	Name      string // of the link
	Interface fsm.InterfaceID
	Device    int // device index; 0 is the guest's primary interface
	Instance  fsm.InstanceID
	Address   netip.Addr
	Secondary []netip.Addr // further addresses of the guest, also those in its prefixes
	MAC       string       // of the guest
	Proxy     bool         // it leads to the proxy of a load balancer, and has no instance
}

// Tunnel is the VXLAN to the same VPC on other nodes. It neither learns addresses nor floods: packets to a MAC that
// is not in Forwards are dropped.
type Tunnel struct {
	VNI      uint32
	Local    Underlay
	MAC      string
	Forwards []Forward
}

// Forward maps a MAC to the node behind which it is.
type Forward struct {
	MAC  string
	IP   netip.Addr
	Port uint16
}

// Route is a route of the namespace.
type Route struct {
	To     netip.Prefix
	Link   string
	Source netip.Addr // preferred source of packets that the namespace itself sends; zero: none
	Via    netip.Addr // the next router; zero: the destination is on the link
	Kind   RouteKind  // "": packets go to the link
}

// Neighbour is a permanent neighbour entry.
type Neighbour struct {
	Address netip.Addr
	MAC     string
	Link    string
}

// Lease is the content of a DHCP answer.
type Lease struct {
	Link      string // the only link on which it is offered
	MAC       string
	Address   netip.Addr
	Bits      int          // length of the subnet's prefix
	Router    netip.Addr   // zero in an IPv6-only subnet
	Server    netip.Addr   // of DHCP: the router, except in a bridged subnet
	Resolvers []netip.Addr // name servers
	Clocks    []netip.Addr // NTP servers
	Metadata  netip.Addr
	Hostname  string
	Domain    string // "": none
	MTU       int
}

// Zone is the data of the VPC's name server.
type Zone struct {
	Servers []netip.Addr   // addresses on which it answers
	Domain  string         // without a dot at the end
	CIDR    netip.Prefix   // its reverse names belong to the zone
	Six     []netip.Prefix // and those of these ranges
	Names   []Name         // ordered by name
	Hosted  []Hosted       // ordered by name
	API     []netip.Addr   // the addresses of the AWS API
	// Services are the names of the AWS API that lead to endpoints of the VPC.
	Services []ServiceName
	DNS64    []DNS64Subnet
}

// Name is a name of an instance. One that has several addresses of a version resolves to the first.
type Name struct {
	Name    string // fully qualified, without a dot at the end
	Address netip.Addr
	Reverse bool // the address resolves to this name
}

// Addresses of services that are the same in every VPC.
var (
	metadataAddress = netip.AddrFrom4([4]byte{169, 254, 169, 254})
	dnsAddress      = netip.AddrFrom4([4]byte{169, 254, 169, 253})
	timeAddress     = netip.AddrFrom4([4]byte{169, 254, 169, 123})
	apiAddress      = netip.MustParseAddr(fsm.APIAddress)

	sixMetadataAddress = netip.MustParseAddr("fd00:ec2::254") // as in AWS
	sixTimeAddress     = netip.MustParseAddr("fd00:ec2::123") // as in AWS
	sixAPIAddress      = netip.MustParseAddr(fsm.SixAPIAddress)
)

const (
	tunnelLink = "vxlan" // the tunnel's name inside the namespace
	// RouterMAC is the same in every VPC on every node, so that a guest that moves to another node still reaches its
	// router.
	RouterMAC = "0a:00:00:00:00:01"
)

// Wanted returns the desired network of a node. It omits routes to instances on nodes that underlay does not have.
func Wanted(v *fsm.View, node fsm.NodeID, underlay map[fsm.NodeID]Underlay) State {
	return read(v, node, underlay, nil).wanted(node, underlay, nil, nil)
}

// facts holds the records that determine a node's network.
type facts struct {
	region string
	vpcs   map[fsm.VPCID]*network // those with a namespace on the node
	known  map[fsm.VPCID]*network // and their peers
	kept   map[fsm.VPCID]*network // read before, and still true
	public map[fsm.InterfaceID][]fsm.Address
	pools  []netip.Prefix // of public IPv6 addresses
	links  []PoolLink

	standby bool // see fsm.Restoration

	logs        []fsm.FlowLog
	publicNames []ServiceName // of load balancers

	node     fsm.NodeID
	underlay map[fsm.NodeID]Underlay
}

type network struct {
	node       fsm.NodeID // whose network is computed
	vpc        fsm.VPC
	cidr       netip.Prefix
	subnets    map[fsm.SubnetID]netip.Prefix
	sixSubnets map[fsm.SubnetID]netip.Prefix // those that have an IPv6 range
	ports      []port                        // ordered by address
	place      map[fsm.InterfaceID]int       // of each port in ports
	rules      map[fsm.SecurityGroupID][]fsm.SecurityGroupRule
	lists      map[fsm.PrefixListID][]netip.Prefix // those that rules refer to
	ways       []way
	sixWays    []way // of IPv6
	nats       map[fsm.NATGatewayID]natGateway
	exits      []exit // those of the node
	sixExits   []exit
	// routings has the subnets whose route table leads to interfaces or NAT gateways.
	routings map[fsm.SubnetID]routing
	ingress  routing // of the internet gateway, for what comes in
	// screened and sixScreened are the public addresses that it leads to interfaces.
	screened    []inspected
	sixScreened []sixInspected
	acls        map[fsm.SubnetID]fsm.NetworkACL
	dhcp        *fsm.DHCPOptions // nil: the cluster's own options
	hosted      []Hosted
	access      publicAccess

	dns64   []fsm.SubnetID // those that enable it
	bridged []fsm.Subnet   // those that have a bridge
	nodes   []netip.Addr   // their cluster addresses, in order

	peerings  []peering
	crossings []crossing
	far       []farPort      // ordered by address
	farSix    []farPort      // those with IPv6 addresses to which routes lead
	endpoints []endpointPort // ordered by address
	listeners []listener     // ordered by address, protocol and port
	gates     []gate         // ordered by address
	services  []ServiceName

	balancerNames []ServiceName            // the part of services that peers resolve too
	registered    map[fsm.InterfaceID]bool // with the target group of a listener
	exposed       []netip.Addr             // of all nodes; see Underlay
}

// port is an interface with its instance.
type port struct {
	fsm.Interface
	address   netip.Addr
	secondary []netip.Addr
	six       []netip.Prefix // IPv6 addresses, the primary one first, and prefixes
	instance  fsm.Instance
	proxy     *proxyPort // nil for a guest
}

// addresses returns all IPv4 addresses of the interface, the primary one first.
func (p port) addresses() []netip.Addr { return append([]netip.Addr{p.address}, p.secondary...) }

// read returns the facts of the VPCs that have an instance or a NAT gateway on the node, or packets of a peering connection that cross there.
// It does not read the VPCs in kept again.
func read(v *fsm.View, node fsm.NodeID, underlay map[fsm.NodeID]Underlay, kept map[fsm.VPCID]*network) facts {
	cluster, _ := fsm.TheCluster(v)
	f := facts{region: cluster.Region, vpcs: map[fsm.VPCID]*network{}, known: map[fsm.VPCID]*network{}, kept: kept, public: publicAddresses(v), pools: fsm.SixPools(v), links: poolLinks(v), node: node, underlay: underlay}
	f.standby = cluster.Restored.Standby
	for _, i := range fsm.Instances.By(v, fsm.ByNode, string(node)) {
		if !i.Runs() {
			continue
		}
		for _, n := range fsm.InterfacesOf(v, i.ID) { // they can be in several VPCs
			f.add(v, n.VPC)
		}
	}
	for _, g := range fsm.NATGateways.Scan(v, "") {
		if g.Deleted == 0 && natNode(v, g, underlay) == node {
			f.add(v, g.VPC)
		}
	}
	for id := range f.public {
		if n, _ := fsm.Interfaces.Get(v, id); ofBalancer(n) && gateNode(v, n, underlay) == node {
			f.add(v, n.VPC)
		}
	}
	f.addMasking(v)
	for _, p := range fsm.BalancerPlacements.By(v, fsm.ByNode, string(node)) {
		f.add(v, p.VPC)
	}
	f.publicNames = append(f.readPublicNames(v), f.readPublicGuestNames(v)...)
	for _, x := range maps.Clone(f.vpcs) {
		f.readPeers(v, x)
		for _, c := range x.peerings {
			if _, has := f.vpcs[c.other.vpc.ID]; !has && c.other.crosses(x, node) {
				f.vpcs[c.other.vpc.ID] = c.other
				f.readPeers(v, c.other)
			}
		}
	}
	for _, l := range fsm.FlowLogs.Scan(v, "") {
		f.logs = append(f.logs, l)
	}
	return f
}

// add gives a VPC a namespace on the node.
func (f facts) add(v *fsm.View, id fsm.VPCID) {
	if x := f.network(v, id); x != nil {
		f.vpcs[id] = x
	}
}

func readNetwork(v *fsm.View, x fsm.VPC, cidr netip.Prefix) *network {
	out := &network{vpc: x, cidr: cidr, subnets: map[fsm.SubnetID]netip.Prefix{}, rules: map[fsm.SecurityGroupID][]fsm.SecurityGroupRule{}}
	for id, s := range fsm.Subnets.By(v, fsm.ByVPC, string(x.ID)) {
		if cidr, err := netip.ParsePrefix(s.CIDR); err == nil {
			out.subnets[id] = cidr
			if s.DNS64 {
				out.dns64 = append(out.dns64, id)
			}
			if s.Bridge != nil {
				out.bridged = append(out.bridged, s)
			}
		}
	}
	for _, n := range fsm.Interfaces.By(v, fsm.ByVPC, string(x.ID)) {
		address, err := netip.ParseAddr(n.Address)
		instance, ok := fsm.Instances.Get(v, n.Instance)
		if err != nil || !ok {
			continue // an interface without an instance has no link
		}
		p := port{Interface: n, address: address, six: sixOf(n), instance: instance}
		for _, text := range n.Held()[1:] {
			if a, err := netip.ParseAddr(text); err == nil {
				p.secondary = append(p.secondary, a)
			}
		}
		out.ports = append(out.ports, p)
	}
	out.order()
	out.ways, out.routings, out.acls, out.hosted = readWays(v, x, four), readRoutings(v, x), readACLs(v, x.ID), readHosted(v, x)
	out.ingress = readIngress(v, x)
	out.sixSubnets, out.sixWays = readSixSubnets(v, x.ID), readWays(v, x, six)
	if set, ok := fsm.DHCPOptionSets.Get(v, x.DHCP); ok {
		out.dhcp = &set
	}
	for id, g := range fsm.SecurityGroups.By(v, fsm.ByVPC, string(x.ID)) {
		out.rules[id] = fsm.RulesOf(v, g)
	}
	out.lists = readPrefixLists(v, x, out.rules)
	out.readEndpoints(v)
	return out
}

// wanted computes the network of the node. Spaces in same are still as they should be.
func (f facts) wanted(node fsm.NodeID, underlay map[fsm.NodeID]Underlay, same map[fsm.VPCID]Space, in Isolator) State {
	s := State{Node: node, Public: f.allPublic(), Pools: f.pools, Links: f.links}
	for id, x := range f.vpcs {
		if space, ok := same[id]; ok {
			s.Spaces = append(s.Spaces, space)
			continue
		}
		if x.here(node) || (x.hasNAT() || x.hasGate()) && x.inUse() || slices.ContainsFunc(x.peerings, func(c peering) bool { return x.crosses(c.other, node) }) {
			compute := func() { s.Spaces = append(s.Spaces, x.space(node, f, underlay)) }
			if in == nil {
				compute()
			} else if !in(x.vpc, compute) {
				s.Skipped = append(s.Skipped, id)
			}
		}
	}
	slices.Sort(s.Skipped)
	slices.SortFunc(s.Spaces, func(a, b Space) int { return cmp.Compare(a.VPC, b.VPC) })
	return s
}

// inUse tells whether any instance of the VPC runs.
func (x *network) inUse() bool {
	return slices.ContainsFunc(x.ports, func(p port) bool { return p.instance.Runs() })
}

// order sorts the ports.
func (x *network) order() {
	slices.SortFunc(x.ports, func(a, b port) int { return a.address.Compare(b.address) })
	x.place = make(map[fsm.InterfaceID]int, len(x.ports))
	for i, p := range x.ports {
		x.place[p.ID] = i
	}
}

// portOf returns the port of a tap.
func (x *network) portOf(t Tap) port { return x.ports[x.place[t.Interface]] }

func (p port) on(node fsm.NodeID) bool { return p.instance.Runs() && p.instance.Node == node }

func (x *network) space(node fsm.NodeID, f facts, underlay map[fsm.NodeID]Underlay) Space {
	s := Space{VPC: x.vpc.ID, CIDR: x.cidr}
	s.MTU, _ = GuestMTU(underlay)
	s.Zone = x.zone(f.region)
	s.Zone.addPublic(x, f)
	s.Zone.addForeignBalancers(x, f.publicNames)
	s.Addresses = append(s.Addresses, metadataAddress, timeAddress, apiAddress)
	s.Addresses = append(s.Addresses, s.Zone.Servers...)
	for _, cidr := range x.subnets {
		if !x.onLAN(router(cidr)) {
			s.Addresses = append(s.Addresses, router(cidr))
		}
	}
	for _, e := range x.endpoints {
		if e.address.IsValid() && !e.balances {
			s.Addresses = append(s.Addresses, e.address)
		}
	}
	for _, g := range x.gates {
		if g.node == node && !x.isPort(g.id) {
			s.Addresses = append(s.Addresses, g.private)
		}
	}
	slices.SortFunc(s.Addresses, netip.Addr.Compare)
	s.Addresses = slices.Compact(s.Addresses)
	if own, ok := underlay[node]; ok {
		s.Tunnel = &Tunnel{VNI: x.vpc.VNI, Local: own, MAC: NodeMAC(node)}
	}
	for _, p := range x.ports {
		switch far, ok := underlay[p.instance.Node]; {
		case p.on(node):
			s.addLocal(p, x, f.region)
		case p.instance.Runs() && ok && s.Tunnel != nil:
			s.addRemote(p, far)
		}
	}
	x.screened, x.sixScreened = x.readInspected(f.public), x.readSixInspected()
	s.addNATs(x, underlay)
	s.addGates(x, underlay)
	s.addTables(x, node, underlay)
	s.readWatched(f.logs, x)
	s.readBalanced(x)
	s.addEndings(x)
	if x.exits, x.sixExits = nil, nil; x.here(node) || x.hasNAT() || x.hasGate() {
		x.exits, x.sixExits = x.exitsHere(), x.sixExitsHere()
	}
	s.addOutside(x.exits)
	s.addIngress(x, node, underlay)
	s.addPublic(x, f.public)
	s.addPeers(x, node, underlay)
	if s.addSix(x, node, f); s.Six == nil {
		s = s.WithoutSix()
	}
	if f.standby { // the host neither routes nor claims addresses that the original cluster may still use
		if s.Public = nil; s.Six != nil {
			s.Six.Public = nil
		}
	}
	s.addBridges(x, f)
	s.Rules = rules(s, x)
	return s
}

func (s *Space) addLocal(p port, x *network, region string) {
	gateway, server := x.gatewayOf(p.Subnet)
	link := TapName(p.ID)
	s.Taps = append(s.Taps, Tap{
		Name: link, Interface: p.ID, Device: p.Device, Instance: p.Instance, Address: p.address, Secondary: p.secondary,
		MAC: p.MAC, Proxy: p.proxy != nil,
	})
	for _, a := range p.addresses() {
		s.Routes = append(s.Routes, Route{To: host(a), Link: link, Source: server})
		s.Neighbours = append(s.Neighbours, Neighbour{Address: a, MAC: p.MAC, Link: link})
	}
	if p.proxy != nil {
		s.Proxies = append(s.Proxies, p.proxy.ProxyInterface)
		return
	}
	lease := Lease{
		Link: link, MAC: p.MAC, Address: p.address, Bits: x.subnets[p.Subnet].Bits(), Router: gateway, Server: server,
		Resolvers: []netip.Addr{s.Zone.Servers[0]}, Metadata: metadataAddress,
		Hostname: HostName(p.address), Domain: Domain(region), MTU: s.MTU,
	}
	if p.ID == p.instance.Interface {
		lease.Hostname = p.instance.HostLabel()
	}
	if p.sixOnly() {
		lease = lease.linkLocal()
	}
	s.Leases = append(s.Leases, lease.with(x.dhcp))
}

func (s *Space) addRemote(p port, far Underlay) {
	for _, a := range p.addresses() {
		s.addFar(a, p.instance.Node, far)
	}
}

// addFar adds the way through the tunnel to an address on another node.
func (s *Space) addFar(a netip.Addr, node fsm.NodeID, far Underlay) {
	mac := NodeMAC(node)
	s.Routes = append(s.Routes, Route{To: host(a), Link: tunnelLink})
	s.Neighbours = append(s.Neighbours, Neighbour{Address: a, MAC: mac, Link: tunnelLink})
	s.Tunnel.addForward(Forward{MAC: mac, IP: far.IP, Port: far.Port})
}

func (t *Tunnel) addForward(f Forward) {
	i, found := slices.BinarySearchFunc(t.Forwards, f, func(a, b Forward) int { return cmp.Compare(a.MAC, b.MAC) })
	if !found {
		t.Forwards = slices.Insert(t.Forwards, i, f)
	}
}
