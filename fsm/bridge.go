package fsm

import (
	"fmt"
	"iter"
	"net/netip"
)

// Bridge connects a subnet to the LAN on an interface of the hosts. The subnet's CIDR block is the LAN's.
// Only operators set it.
type Bridge struct {
	Link    string `cbor:"1,keyasint"`           // the interface, which has this name on every host of the zone
	VLAN    uint16 `cbor:"2,keyasint,omitempty"` // 0: untagged
	Range   string `cbor:"3,keyasint"`           // the addresses that belong to Hive; see ParseAddressRange
	Gateway string `cbor:"4,keyasint,omitempty"` // the LAN's router; "": none
}

// String names the LAN: "eth0" or "VLAN 20 on eth0".
func (b Bridge) String() string {
	if b.VLAN == 0 {
		return b.Link
	}
	return fmt.Sprintf("VLAN %d on %s", b.VLAN, b.Link)
}

// LeftToLAN reports whether a bridge keeps network interfaces from having an IPv4 address of the subnet.
func (x *Subnet) LeftToLAN(a netip.Addr) bool {
	if x.Bridge == nil {
		return false
	}
	r, err := ParseAddressRange(x.Bridge.Range)
	return err != nil || !r.Contains(a)
}

const subnetBridged = "bridged"

func subnetStates(x *Subnet) []string {
	if x.Bridge == nil {
		return nil
	}
	return []string{subnetBridged}
}

// BridgedSubnets iterates over the subnets that have a Bridge.
func BridgedSubnets(v *View) iter.Seq2[SubnetID, Subnet] {
	return Subnets.By(v, ByState, subnetBridged)
}

// ReadBridgedSubnets is like BridgedSubnets for a decision that depends on them.
func ReadBridgedSubnets(d *Draft) iter.Seq2[SubnetID, Subnet] {
	return Subnets.ReadBy(d, ByState, subnetBridged)
}
