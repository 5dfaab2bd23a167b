package fsm

import (
	"cmp"
	"slices"
	"strings"
)

// NetworkACLID is the id of a network ACL: "acl-…".
type NetworkACLID string

// NetworkACL judges the packets that enter and leave the subnets that are associated with it.
type NetworkACL struct {
	Meta
	ID      NetworkACLID `cbor:"1,keyasint"`
	Account AccountID    `cbor:"2,keyasint"`
	VPC     VPCID        `cbor:"3,keyasint"`
	Default bool         `cbor:"4,keyasint,omitempty"` // for all subnets of the VPC that have no association of their own
	// Entries are in order: those for incoming packets first, then by number.
	Entries      []NetworkACLEntry       `cbor:"5,keyasint,omitempty"`
	Associations []NetworkACLAssociation `cbor:"6,keyasint,omitempty"`
}

// NetworkACLEntry allows or denies packets. The first entry that matches a packet decides, and a packet that none matches is denied.
type NetworkACLEntry struct {
	Number   int32  `cbor:"1,keyasint"`
	Egress   bool   `cbor:"2,keyasint,omitempty"`
	Allow    bool   `cbor:"3,keyasint,omitempty"`
	Protocol string `cbor:"4,keyasint"` // "tcp", "udp", "icmp", "icmpv6", another protocol's number, or "-1" for all
	From     int32  `cbor:"5,keyasint"` // first port, or ICMP type; -1 is any
	To       int32  `cbor:"6,keyasint"` // last port, or ICMP code; -1 is any
	CIDR     string `cbor:"7,keyasint"` // netip.Prefix of the other end
}

// Compare orders entries as NetworkACL.Entries has them. Two entries of one ACL are never equal.
func (x NetworkACLEntry) Compare(y NetworkACLEntry) int {
	if x.Egress != y.Egress {
		if y.Egress {
			return -1
		}
		return 1
	}
	return cmp.Compare(x.Number, y.Number)
}

// NetworkACLAssociation has a network ACL judge the packets of a subnet.
type NetworkACLAssociation struct {
	ID     string   `cbor:"1,keyasint"` // "aclassoc-…"
	Subnet SubnetID `cbor:"2,keyasint"`
}

// NetworkACLs is the table of network ACLs.
var NetworkACLs = NewTable(Schema[NetworkACLID, NetworkACL]{
	Name: "network-acl", Owner: func(x *NetworkACL) AccountID { return x.Account }, Given: func(x *NetworkACL) bool { return x.Default },
	InEveryVPC: defaultNetworkACL,
	Is: Resource{
		Type: "network-acl", Prefix: "acl", Service: "ec2", Trail: "AWS::EC2::NetworkAcl", Quota: "network-acls", Limit: 5_000,
		Event: "Network ACL", Needs: []string{"vpc"},
	},
	Indexes: []TableIndex[NetworkACL]{
		{ByVPC, func(x *NetworkACL) []string { return Under(x.VPC) }},
		{BySubnet, func(x *NetworkACL) (out []string) {
			for _, a := range x.Associations {
				out = append(out, string(a.Subnet))
			}
			return out
		}},
	},
})

// allIPv4 returns the entry that allows all IPv4 packets of one direction.
func allIPv4(egress bool) NetworkACLEntry {
	return NetworkACLEntry{Number: 100, Egress: egress, Allow: true, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"}
}

// defaultNetworkACL returns the network ACL that a VPC has from its beginning. It allows everything.
func defaultNetworkACL(vpc *VPC, id string) NetworkACL {
	x := NetworkACL{ID: NetworkACLID(id), Account: vpc.Account, VPC: vpc.ID, Default: true, Entries: []NetworkACLEntry{allIPv4(false), allIPv4(true)}}
	if len(vpc.Six) > 0 {
		x.AllowSix()
	}
	return x
}

// AllowSix adds the entries that allow all IPv6 packets, as in AWS when a VPC gets its first IPv6 range. A direction whose entries were
// changed stays as it is.
func (x *NetworkACL) AllowSix() {
	var out []NetworkACLEntry
	for _, egress := range []bool{false, true} {
		first := len(out)
		for _, e := range x.Entries {
			if e.Egress == egress {
				out = append(out, e)
			}
		}
		if six := allIPv4(egress); slices.Equal(out[first:], []NetworkACLEntry{six}) {
			six.Number, six.CIDR = 101, "::/0"
			out = append(out, six)
		}
	}
	x.Entries = out
}

const aclAssociationPrefix = "aclassoc-"

// impliedAssociation returns the association of a subnet that was never associated with a network ACL. Its id follows from the subnet's,
// so that clients can name it.
func impliedAssociation(subnet SubnetID) NetworkACLAssociation {
	return NetworkACLAssociation{ID: aclAssociationPrefix + strings.TrimPrefix(string(subnet), "subnet-"), Subnet: subnet}
}

// SubnetOfImplied returns the subnet whose association with the default network ACL has that id unless it has another association.
func SubnetOfImplied(association string) SubnetID {
	return SubnetID("subnet-" + strings.TrimPrefix(association, aclAssociationPrefix))
}

// AssociationsOf returns all associations of a network ACL, in order of subnet.
func AssociationsOf(v *View, x NetworkACL) []NetworkACLAssociation {
	out := slices.Clone(x.Associations)
	if x.Default {
		for id := range Subnets.KeysBy(v, ByVPC, string(x.VPC)) {
			if !hasNetworkACL(v, id) {
				out = append(out, impliedAssociation(id))
			}
		}
	}
	slices.SortFunc(out, func(a, b NetworkACLAssociation) int { return cmp.Compare(a.Subnet, b.Subnet) })
	return out
}

func hasNetworkACL(v *View, subnet SubnetID) bool {
	for range NetworkACLs.KeysBy(v, BySubnet, string(subnet)) {
		return true
	}
	return false
}
