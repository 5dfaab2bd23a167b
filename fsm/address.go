package fsm

import (
	"encoding/binary"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// AddressID is the allocation id of an Elastic IP address: "eipalloc-…".
type AddressID string

// Address is an Elastic IP address that an account has, or a public address that an instance has while it runs; see Lent. Its key is the
// public address itself, so that no two can have it.
type Address struct {
	Meta
	Public  string    `cbor:"1,keyasint"` // IPv4
	ID      AddressID `cbor:"2,keyasint"` // "" for one that is lent
	Account AccountID `cbor:"3,keyasint"`
	// The remaining fields are set while the address belongs to an interface.
	Association string      `cbor:"4,keyasint,omitempty"` // "eipassoc-…"
	Interface   InterfaceID `cbor:"5,keyasint,omitempty"`
	Private     string      `cbor:"6,keyasint,omitempty"` // the address of the interface

	Transfer *AddressTransfer `cbor:"10,keyasint,omitempty"` // the latest offer to another account
	// Domain is the cluster's name at its allocation. "" gives it a DNS name of AWS's form.
	Domain string `cbor:"11,keyasint,omitempty"`
}

// AddressTransfer is the offer of an address to another account.
type AddressTransfer struct {
	From     AccountID `cbor:"1,keyasint"`
	To       AccountID `cbor:"2,keyasint"`
	Expires  int64     `cbor:"3,keyasint"`           // Unix ms
	Accepted int64     `cbor:"4,keyasint,omitempty"` // Unix ms; 0: not accepted
}

// Disassociate takes the address from its interface.
func (x *Address) Disassociate() { x.Association, x.Interface, x.Private = "", "", "" }

// Addresses has the Elastic IP addresses of all accounts, and the addresses that are lent to instances.
var Addresses = NewTable(Schema[string, Address]{
	Name: "elastic-ip", Owner: addressOwner, ID: func(x *Address) string { return string(x.ID) },
	Is: Resource{
		Type: "elastic-ip", Prefix: "eipalloc", Service: "ec2", Trail: "AWS::EC2::EIP", Quota: QuotaAddresses, Event: "Elastic IP",
	},
	Indexes: []TableIndex[Address]{{ByInterface, func(x *Address) []string { return Under(x.Interface) }}},
})

// disassociateAddresses keeps the account's addresses when their interface, or the private address there, is removed. An address that was
// lent goes back to its pool.
func disassociateAddresses(w *Writer, id InterfaceID, old, now *Interface) {
	if old == nil {
		return
	}
	var of []Address
	for _, x := range Addresses.By(&w.View, ByInterface, string(id)) {
		if now == nil || x.Private != now.Address && !slices.Contains(now.Secondary, x.Private) {
			of = append(of, x)
		}
	}
	for _, x := range of {
		if x.Lent() {
			Addresses.Delete(w, x.Public)
			continue
		}
		x.Disassociate()
		Addresses.Put(w, x.Public, x)
	}
}

// AddressPool is a range of public addresses that the operator gives to the accounts. Its key is the range.
type AddressPool struct {
	Meta
	Range string `cbor:"1,keyasint"`           // see ParseAddressRange, and ParseSixPool for IPv6
	Zone  string `cbor:"2,keyasint,omitempty"` // whose instances alone can have the addresses; "": all
	// Elastic says that the addresses are for AllocateAddress alone: no instance gets one when it starts.
	Elastic bool `cbor:"3,keyasint,omitempty"`
	// Node is the node whose instances alone can have the addresses. "": all nodes.
	Node NodeID `cbor:"4,keyasint,omitempty"`
	// Link is the interface of a node on which the node answers for the addresses. "": those that have neighbours.
	Link string `cbor:"5,keyasint,omitempty"`
}

// Contains reports whether an address is in the pool's range.
func (x *AddressPool) Contains(a netip.Addr) bool {
	if six, ok := x.Six(); ok {
		return six.Contains(a)
	}
	r, err := ParseAddressRange(x.Range)
	return err == nil && r.Contains(a)
}

// AddressPools has the public addresses that accounts can allocate.
var AddressPools = NewTable(Schema[string, AddressPool]{Name: "address-pool"})

// PoolOf returns the pool that contains an address.
func PoolOf(v *View, address netip.Addr) (AddressPool, bool) {
	for _, p := range AddressPools.Scan(v, "") {
		if p.Contains(address) {
			return p, true
		}
	}
	return AddressPool{}, false
}

// NodeOfPublic returns the node that alone answers for a public address, or "" if every node can.
func NodeOfPublic(v *View, public string) NodeID {
	a, err := netip.ParseAddr(public)
	if err != nil {
		return ""
	}
	p, _ := PoolOf(v, a)
	return p.Node
}

// NodeOfInterface returns the node that alone answers for the public addresses of an interface, or "" if every node can.
func NodeOfInterface(v *View, id InterfaceID) NodeID {
	for _, x := range Addresses.By(v, ByInterface, string(id)) {
		if node := NodeOfPublic(v, x.Public); node != "" {
			return node
		}
	}
	return ""
}

// AddressRange is a range of IPv4 addresses. It contains both of its ends.
type AddressRange struct{ First, Last netip.Addr }

// maxPool bounds the search for a free address.
const maxPool = 1 << 16

// ParseAddressRange reads "192.168.1.200-192.168.1.220", "192.168.1.200-220", "203.0.113.0/28" or a single address. The first and the last
// address of a prefix belong to the range: it is routed to the nodes, so it has no broadcast address.
func ParseAddressRange(text string) (AddressRange, error) {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	if prefix, err := netip.ParsePrefix(text); err == nil && prefix.Addr().Is4() {
		r := AddressRange{First: prefix.Masked().Addr()}
		r.Last = r.at(1<<(32-prefix.Bits()) - 1)
		return r, r.check(text)
	}
	if isRange && !strings.Contains(last, ".") {
		last = first[:strings.LastIndexByte(first, '.')+1] + last
	}
	var r AddressRange
	var err error
	if r.First, err = netip.ParseAddr(first); err == nil {
		r.Last, err = netip.ParseAddr(last)
	}
	if err != nil {
		return r, fmt.Errorf("%w: %q is not a range of addresses: %w", ErrInvalid, text, err)
	}
	return r, r.check(text)
}

func (r AddressRange) check(text string) error {
	switch {
	case !r.First.Is4() || !r.Last.Is4() || r.Last.Less(r.First):
		return fmt.Errorf("%w: %q is not a range of IPv4 addresses", ErrInvalid, text)
	case r.Size() > maxPool:
		return fmt.Errorf("%w: %q has more than %d addresses", ErrInvalid, text, maxPool)
	}
	return nil
}

// Size returns the number of addresses.
func (r AddressRange) Size() uint64 {
	return uint64(ipv4Number(r.Last)) - uint64(ipv4Number(r.First)) + 1
}

// Contains reports whether an address is in the range.
func (r AddressRange) Contains(a netip.Addr) bool { return !a.Less(r.First) && !r.Last.Less(a) }

// String returns the range in the form that is its key.
func (r AddressRange) String() string { return r.First.String() + "-" + r.Last.String() }

// From iterates over all addresses once, beginning at a place and continuing from the first one after the last.
func (r AddressRange) From(place uint32) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for i := range r.Size() {
			if !yield(r.at(uint32((uint64(place) + i) % r.Size()))) {
				return
			}
		}
	}
}

func (r AddressRange) at(place uint32) netip.Addr {
	var raw [4]byte
	binary.BigEndian.PutUint32(raw[:], ipv4Number(r.First)+place)
	return netip.AddrFrom4(raw)
}

func ipv4Number(a netip.Addr) uint32 {
	raw := a.As4()
	return binary.BigEndian.Uint32(raw[:])
}
