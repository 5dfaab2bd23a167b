package fsm

import (
	"net/netip"
	"slices"
)

// Ids of EC2 resources: a prefix and 17 hex digits, unique in the cluster and never used again.
type (
	VPCID           string // "vpc-…"
	SubnetID        string // "subnet-…"
	SecurityGroupID string // "sg-…"
	InterfaceID     string // "eni-…"
)

// VPC is a private network. Its data plane is a namespace on each node that hosts one of its interfaces.
type VPC struct {
	Meta
	ID       VPCID     `cbor:"1,keyasint"`
	Account  AccountID `cbor:"2,keyasint"`
	CIDR     string    `cbor:"3,keyasint"` // netip.Prefix
	VNI      uint32    `cbor:"4,keyasint"` // of the VXLAN between the nodes, unique in the cluster, 1 to 1<<24-1
	Default  bool      `cbor:"5,keyasint,omitempty"`
	Created  int64     `cbor:"6,keyasint"`           // Unix ms
	DNSNames bool      `cbor:"7,keyasint,omitempty"` // enableDnsHostnames
	// NoDNS is the opposite of enableDnsSupport.
	NoDNS   bool       `cbor:"8,keyasint,omitempty"`
	Metrics bool       `cbor:"9,keyasint,omitempty"` // enableNetworkAddressUsageMetrics
	Tenancy string     `cbor:"10,keyasint,omitempty"`
	Blocks  []VPCBlock `cbor:"11,keyasint,omitempty"` // that were added to CIDR
	Online  bool       `cbor:"12,keyasint,omitempty"` // a default VPC that has got its internet gateway
	// DHCP is the set of options for the instances; without one they get those of the cluster.
	DHCP DHCPOptionsID `cbor:"13,keyasint,omitempty"`
	// Six has the IPv6 ranges. No two VPCs have the same one. Those of a pool are public, and the others unique local ones; see PublicSix.
	Six []VPCBlock `cbor:"14,keyasint,omitempty"`
}

// VPCBlock is a range that was added to a VPC.
type VPCBlock struct {
	ID   string `cbor:"1,keyasint"` // of the association
	CIDR string `cbor:"2,keyasint"` // netip.Prefix
	// Zone is the only zone whose subnets can have a part, as the pool of the range is for it alone; "": all can.
	Zone string `cbor:"3,keyasint,omitempty"`
}

// CIDRs returns all ranges of a VPC.
func (x *VPC) CIDRs() []string {
	out := []string{x.CIDR}
	for _, b := range x.Blocks {
		out = append(out, b.CIDR)
	}
	return out
}

// Subnet is a range of a VPC in one zone.
type Subnet struct {
	Meta
	ID      SubnetID  `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	VPC     VPCID     `cbor:"3,keyasint"`
	Zone    string    `cbor:"4,keyasint"`
	CIDR    string    `cbor:"5,keyasint"` // netip.Prefix, within the VPC's
	Default bool      `cbor:"6,keyasint,omitempty"`
	// PublicOnLaunch gives instances a public address. Unless it is set, only default subnets do.
	PublicOnLaunch *bool `cbor:"7,keyasint,omitempty"`
	// Six is the IPv6 range, with 64 bits, within one of the VPC's.
	Six *VPCBlock `cbor:"8,keyasint,omitempty"`
	// SixOnCreate gives new interfaces an IPv6 address.
	SixOnCreate bool `cbor:"9,keyasint,omitempty"`
	// NameA, NameAAAA and NamedByID are for instances that are launched into the subnet; see Instance.
	NameA     *bool `cbor:"10,keyasint,omitempty"`
	NameAAAA  *bool `cbor:"11,keyasint,omitempty"`
	NamedByID bool  `cbor:"12,keyasint,omitempty"`
	// Bridge is nil unless an operator has connected the subnet to a LAN.
	Bridge *Bridge `cbor:"13,keyasint,omitempty"`
	// DNS64 makes the resolver synthesize IPv6 addresses in NAT64Range for names that have only IPv4 addresses.
	DNS64 bool `cbor:"14,keyasint,omitempty"`
	// SixOnly marks an IPv6-only subnet. Its CIDR is a part of SixOnlyRange.
	SixOnly bool `cbor:"15,keyasint,omitempty"`
}

// MapsPublic tells whether instances in the subnet get a public address when they are launched.
func (x *Subnet) MapsPublic() bool {
	if x.PublicOnLaunch == nil {
		return x.Default
	}
	return *x.PublicOnLaunch
}

// Contains tells whether an address is in one of the subnet's ranges.
func (x *Subnet) Contains(a netip.Addr) bool {
	cidr, err := netip.ParsePrefix(x.CIDR)
	if a.Is6() && x.Six != nil {
		cidr, err = netip.ParsePrefix(x.Six.CIDR)
	}
	return err == nil && cidr.Contains(a)
}

// SecurityGroup is a named set of interfaces. The default group of a default VPC lets its members reach each other
// and everything outside.
type SecurityGroup struct {
	Meta
	ID          SecurityGroupID `cbor:"1,keyasint"`
	Account     AccountID       `cbor:"2,keyasint"`
	VPC         VPCID           `cbor:"3,keyasint"`
	Name        string          `cbor:"4,keyasint"`
	Description string          `cbor:"5,keyasint,omitempty"`
	// Ruled says that SecurityGroupRules has the group's rules; see RulesOf.
	Ruled bool `cbor:"6,keyasint,omitempty"`
}

// Interface is a network interface: addresses in a subnet for as long as the record lives. Every instance has at least one.
type Interface struct {
	Meta
	ID       InterfaceID       `cbor:"1,keyasint"`
	Account  AccountID         `cbor:"2,keyasint"`
	VPC      VPCID             `cbor:"3,keyasint"`
	Subnet   SubnetID          `cbor:"4,keyasint"`
	Address  string            `cbor:"5,keyasint"` // primary IPv4
	MAC      string            `cbor:"6,keyasint"` // "02:…"
	Groups   []SecurityGroupID `cbor:"7,keyasint,omitempty"`
	Instance InstanceID        `cbor:"8,keyasint,omitempty"` // "": it is attached to none
	Created  int64             `cbor:"9,keyasint"`           // Unix ms

	Secondary   []string `cbor:"10,keyasint,omitempty"` // further IPv4 addresses, in the order in which they were assigned
	Description string   `cbor:"11,keyasint,omitempty"`
	// AnySource says that the source/destination check is off.
	AnySource bool `cbor:"12,keyasint,omitempty"`
	// Kept says that the interface stays when its instance is terminated.
	Kept bool `cbor:"13,keyasint,omitempty"`
	// Attachment is the id of the present attachment, "eni-attach-…". An interface that was made with its instance has none.
	Attachment string `cbor:"14,keyasint,omitempty"`
	Attached   int64  `cbor:"15,keyasint,omitempty"` // Unix ms; 0 means since Created
	Device     int    `cbor:"16,keyasint,omitempty"` // the device index; 0 is the instance's primary interface
	// Manager is the id of the resource that the interface is a part of, such as a NAT gateway. Only that resource changes it.
	Manager string `cbor:"17,keyasint,omitempty"`
	// PublicOnStart says whether the interface gets a public address when its instance starts; see WantsPublic.
	PublicOnStart *bool `cbor:"20,keyasint,omitempty"`
	// State is Attaching or Detaching until the guest has got or released the interface, and otherwise "".
	State string `cbor:"21,keyasint,omitempty"`
	// Forced says that a guest that does not release the interface loses it anyway.
	Forced bool `cbor:"22,keyasint,omitempty"`
	// Prefixes are ranges of the subnet whose addresses all lead to the interface. Its guest gives them to others, such as containers.
	Prefixes []string `cbor:"23,keyasint,omitempty"`
	// Permissions are for other accounts, which can attach the interface to instances of their own.
	Permissions []InterfacePermission `cbor:"24,keyasint,omitempty"`
	// Six has the IPv6 addresses, in the order in which they were assigned. The first is the primary one.
	Six []string `cbor:"25,keyasint,omitempty"`
	// SixPrefixes are IPv6 ranges with 80 bits whose addresses all lead to the interface.
	SixPrefixes []string `cbor:"26,keyasint,omitempty"`
	// PrimarySix says that the first address of Six stays until the interface is detached.
	PrimarySix bool `cbor:"27,keyasint,omitempty"`
}

// InterfacePermission permits another account to attach an interface.
type InterfacePermission struct {
	ID      string    `cbor:"1,keyasint"` // "eni-perm-…"
	Account AccountID `cbor:"2,keyasint"`
}

// Tables of the control group about networks.
var (
	VPCs = NewTable(Schema[VPCID, VPC]{
		Name: "vpc", Watch: watchVPC, Owner: func(x *VPC) AccountID { return x.Account }, Given: func(x *VPC) bool { return x.Default },
		Is: Resource{
			Type: "vpc", Prefix: "vpc", Service: "ec2", Trail: "AWS::EC2::VPC", Quota: QuotaVPCs, Event: "VPC",
			Needs: []string{"dhcp-options"},
		},
	})
	Subnets = NewTable(Schema[SubnetID, Subnet]{
		Name: "subnet", Owner: func(x *Subnet) AccountID { return x.Account }, Given: func(x *Subnet) bool { return x.Default },
		Is: Resource{
			Type: "subnet", Prefix: "subnet", Service: "ec2", Trail: "AWS::EC2::Subnet", Quota: QuotaSubnets, Event: "Subnet",
			Needs: []string{"vpc"},
		},
		Indexes: []TableIndex[Subnet]{{ByVPC, func(x *Subnet) []string { return Under(x.VPC) }}, {ByState, subnetStates}},
	})
	SecurityGroups = NewTable(Schema[SecurityGroupID, SecurityGroup]{
		Name: "security-group", Owner: func(x *SecurityGroup) AccountID { return x.Account },
		Given: func(x *SecurityGroup) bool { return x.Name == "default" }, InEveryVPC: defaultSecurityGroup,
		Is: Resource{
			Type: "security-group", Prefix: "sg", Service: "ec2", Trail: "AWS::EC2::SecurityGroup", Quota: QuotaSecurityGroups,
			Event: "Security Group", Needs: []string{"vpc"},
		},
		Indexes: []TableIndex[SecurityGroup]{{ByVPC, func(x *SecurityGroup) []string { return Under(x.VPC) }}},
	})
	Interfaces = NewTable(Schema[InterfaceID, Interface]{
		Name: "interface", Watch: watchInterface, Owner: func(x *Interface) AccountID { return x.Account },
		Is: Resource{
			Type: "network-interface", Prefix: "eni", Service: "ec2", Trail: "AWS::EC2::NetworkInterface", Quota: QuotaInterfaces,
			Event: "Network Interface", Needs: []string{"subnet", "security-group"},
		},
		Indexes: []TableIndex[Interface]{
			{ByVPC, func(x *Interface) []string { return Under(x.VPC) }},
			{BySubnet, func(x *Interface) []string { return Under(x.Subnet) }},
			{ByInstance, func(x *Interface) []string { return Under(x.Instance) }},
			{BySecurityGroup, func(x *Interface) []string { return Under(x.Groups...) }},
		},
	})

	// vpcNumbers has the VPC of each VNI (8 hex digits).
	vpcNumbers = NewTable(Schema[string, VPCID]{Name: "vpc-vni"})
	// defaultVPCs has the default VPC of each account.
	defaultVPCs = NewTable(Schema[AccountID, VPCID]{Name: "vpc-default"})
	// addresses has the interface of each address in use: the subnet, a zero byte, the address. It has the prefix in place of the address
	// for IPv6 prefixes, because they have too many addresses to list.
	addresses = NewTable(Schema[string, InterfaceID]{Name: "address"})
)

// defaultSecurityGroup returns the security group that interfaces have unless another is named. Its rules follow from it, until they are
// changed; see RulesOf.
func defaultSecurityGroup(vpc *VPC, id string) SecurityGroup {
	return SecurityGroup{ID: SecurityGroupID(id), Account: vpc.Account, VPC: vpc.ID, Name: "default", Description: "default VPC security group"}
}

// watchVPC keeps the numbers of VPCs, and which are default ones.
func watchVPC(w *Writer, id VPCID, old, now *VPC) {
	if old == nil {
		vpcNumbers.Put(w, vniKey(now.VNI), id)
	}
	if now == nil {
		vpcNumbers.Delete(w, vniKey(old.VNI))
		endPeerings(w, id)
	}
	switch x := Either(old, now); {
	case old == nil && x.Default:
		defaultVPCs.Put(w, x.Account, id)
	case now == nil && x.Default:
		defaultVPCs.Delete(w, x.Account)
	}
}

var vpcKinds = []KindEntry{
	{400, Control, func() Command { return new(CreateDefaultVPC) }},
	{401, Control, func() Command { return new(CreateSubnet) }},
}

// CreateDefaultVPC gives an account its default VPC with a subnet in each zone and the default security group.
type CreateDefaultVPC struct {
	VPC     VPC           `cbor:"1,keyasint"`
	Subnets []Subnet      `cbor:"2,keyasint"`
	Group   SecurityGroup `cbor:"3,keyasint"`
}

// Check refuses an account that has one (ErrExists), an account that is none (ErrNotFound), an id or a VNI that is
// taken (ErrConflict: draw another), and ranges that do not fit (ErrInvalid).
func (c *CreateDefaultVPC) Check(v *View) error {
	id := string(c.VPC.ID)
	switch {
	case !accounts.Has(v, c.VPC.Account):
		return Refuse(ErrNotFound, "account", string(c.VPC.Account))
	case defaultVPCs.Has(v, c.VPC.Account):
		return RefuseID(ErrExists, id)
	case VPCs.Has(v, c.VPC.ID), SecurityGroups.Has(v, c.Group.ID), vpcNumbers.Has(v, vniKey(c.VPC.VNI)):
		return RefuseID(ErrConflict, id)
	case c.VPC.VNI == 0 || c.VPC.VNI >= 1<<24:
		return RefuseID(ErrInvalid, id)
	}
	whole, err := netip.ParsePrefix(c.VPC.CIDR)
	if err != nil || whole != whole.Masked() {
		return RefuseID(ErrInvalid, id)
	}
	for i, s := range c.Subnets {
		part, err := netip.ParsePrefix(s.CIDR)
		if err != nil || part != part.Masked() || part.Bits() < whole.Bits() || !whole.Contains(part.Addr()) || s.VPC != c.VPC.ID {
			return RefuseID(ErrInvalid, s.ID)
		}
		if Subnets.Has(v, s.ID) {
			return RefuseID(ErrConflict, s.ID)
		}
		for _, other := range c.Subnets[:i] {
			if o, _ := netip.ParsePrefix(other.CIDR); o.Overlaps(part) {
				return RefuseID(ErrInvalid, s.ID)
			}
		}
	}
	return nil
}

// Record writes the VPC and what belongs to it.
func (c *CreateDefaultVPC) Record(w *Writer) {
	VPCs.Put(w, c.VPC.ID, c.VPC)
	for _, s := range c.Subnets {
		Subnets.Put(w, s.ID, s)
	}
	SecurityGroups.Put(w, c.Group.ID, c.Group)
}

// CreateSubnet adds a subnet to a VPC.
type CreateSubnet struct {
	Subnet Subnet       `cbor:"1,keyasint"`
	Tags   []Tag        `cbor:"2,keyasint,omitempty"`
	Once   *ClientToken `cbor:"3,keyasint,omitempty"`
}

// Check refuses a VPC that is none of the account's (ErrNotFound), a range outside of it (ErrInvalid), one that overlaps
// another subnet's (ErrInUse with its id), a second default subnet of a zone (ErrExists with the first one's id), and an
// id or a client token that is taken (ErrConflict).
func (c *CreateSubnet) Check(v *View) error {
	if err := c.Once.check(v); err != nil {
		return err
	}
	s := c.Subnet
	vpc, ok := VPCs.Get(v, s.VPC)
	switch {
	case !ok || vpc.Account != s.Account:
		return RefuseID(ErrNotFound, s.VPC)
	case Subnets.Has(v, s.ID):
		return RefuseID(ErrConflict, s.ID)
	}
	if err := checkQuota(v, s.Account, QuotaSubnets, 1); err != nil {
		return err
	}
	whole, err := netip.ParsePrefix(vpc.CIDR)
	part, err2 := netip.ParsePrefix(s.CIDR)
	if err != nil || err2 != nil || part != part.Masked() || part.Bits() < whole.Bits() || !whole.Contains(part.Addr()) {
		return RefuseID(ErrInvalid, s.ID)
	}
	for _, other := range Subnets.By(v, ByVPC, string(s.VPC)) {
		if o, err := netip.ParsePrefix(other.CIDR); err != nil || o.Overlaps(part) {
			return RefuseID(ErrInUse, other.ID)
		}
		if s.Default && other.Default && other.Zone == s.Zone {
			return RefuseID(ErrExists, other.ID)
		}
	}
	return nil
}

// Record writes the subnet.
func (c *CreateSubnet) Record(w *Writer) {
	Subnets.Put(w, c.Subnet.ID, c.Subnet)
	putTags(w, c.Subnet.Account, string(c.Subnet.ID), c.Tags)
	c.Once.put(w)
}

// VPCOf returns the VPC that a resource belongs to, or "" for a resource outside of VPCs.
func VPCOf(v *View, id string) VPCID {
	t := tableOf(id)
	if t == nil {
		return ""
	}
	return t.vpcOf(v, id)
}

func (t *rawTable) vpcOf(v *View, id string) VPCID {
	i := slices.IndexFunc(t.indexes, func(ix rawIndex) bool { return ix.name == ByVPC })
	if i < 0 {
		return ""
	}
	x, ok := t.load(v, id)
	if !ok {
		return ""
	}
	for _, id := range t.indexes[i].of(x) {
		return VPCID(id)
	}
	return ""
}

// CompleteVPC adds the resources that a VPC lacks of those that every VPC has. The VPC may be one that the decision makes.
func CompleteVPC(d *Draft, vpc *VPC, newID func(prefix string) (string, error)) error {
	for _, t := range resources {
		if err := t.complete(d, vpc, newID); err != nil {
			return err
		}
	}
	return nil
}

func (t *rawTable) complete(d *Draft, vpc *VPC, newID func(prefix string) (string, error)) error {
	if t.inEveryVPC == nil {
		return nil
	}
	d.read(t.name, ByVPC, string(vpc.ID))
	for _, x := range t.decoded(t.by(d.v, ByVPC, string(vpc.ID))) {
		if t.given(x) {
			return nil
		}
	}
	id, err := newID(t.is.Prefix)
	if err == nil {
		t.save(d, id, t.inEveryVPC(vpc, id))
	}
	return err
}

// DefaultVPC is an account's default VPC, and whether it has one.
func DefaultVPC(v *View, account AccountID) (VPC, bool) {
	id, ok := defaultVPCs.Get(v, account)
	if !ok {
		return VPC{}, false
	}
	return VPCs.Get(v, id)
}

// AddressTaken is the interface that has an address of a subnet, if one has.
func AddressTaken(v *View, subnet SubnetID, address string) (InterfaceID, bool) {
	id, ok := addresses.Get(v, Key(string(subnet), address))
	if around := sixPrefixOf(address); !ok && around != "" {
		return addresses.Get(v, Key(string(subnet), around))
	}
	return id, ok
}

func vniKey(vni uint32) string {
	const digits = "0123456789abcdef"
	out := make([]byte, 8)
	for i := range out {
		out[i] = digits[vni>>(28-4*i)&15]
	}
	return string(out)
}

// HolderOf returns the interface that has an address of a subnet, or "". The decision is refused if that changes before it is applied.
func HolderOf(d *Draft, subnet SubnetID, address string) InterfaceID {
	id, _ := addresses.Read(d, Key(string(subnet), address))
	if around := sixPrefixOf(address); id == "" && around != "" {
		id, _ = addresses.Read(d, Key(string(subnet), around))
	}
	return id
}

// VNITaken tells a decision whether a VPC has the number of a VXLAN.
func VNITaken(d *Draft, vni uint32) bool {
	_, taken := vpcNumbers.Read(d, vniKey(vni))
	return taken
}

// ClearVPC removes what every VPC has from its beginning. It returns the id of a resource that somebody has added, which is in the way
// of the VPC's deletion, and "" when there is none.
func ClearVPC(d *Draft, vpc VPCID) string {
	for _, t := range resources {
		if left := t.clear(d, vpc); left != "" {
			return left
		}
	}
	return ""
}

func (t *rawTable) clear(d *Draft, vpc VPCID) string {
	if !t.hasIndex(ByVPC) {
		return ""
	}
	d.read(t.name, ByVPC, string(vpc))
	for key, x := range t.decoded(t.by(d.v, ByVPC, string(vpc))) {
		if t.inEveryVPC == nil || !t.given(x) {
			return t.idOf(key, x)
		}
		t.remove(d, key)
	}
	return ""
}
