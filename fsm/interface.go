package fsm

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// Addresses returns all addresses, the primary one first.
func (n *Interface) Addresses() []string {
	if n == nil || n.Address == "" {
		return nil
	}
	return append([]string{n.Address}, n.Secondary...)
}

// Held returns all addresses that no other interface can have: those of the interface itself and those in its prefixes.
func (n *Interface) Held() []string {
	out := n.Addresses()
	if n == nil {
		return out
	}
	for _, text := range n.Prefixes {
		out = append(out, AddressesIn(text)...)
	}
	return out
}

// AddressesIn returns the addresses of a small range.
func AddressesIn(prefix string) (out []string) {
	p, err := netip.ParsePrefix(prefix)
	if err != nil {
		return nil
	}
	for a := p.Masked().Addr(); p.Contains(a); a = a.Next() {
		out = append(out, a.String())
	}
	return out
}

// AttachmentID returns the id of the interface's attachment: "eni-attach-…".
func (n *Interface) AttachmentID() string {
	return cmp.Or(n.Attachment, "eni-attach-"+strings.TrimPrefix(string(n.ID), "eni-"))
}

// AttachmentState returns Attaching, Attached or Detaching, or "" without an instance.
func (n *Interface) AttachmentState() string {
	if n.Instance == "" {
		return ""
	}
	return cmp.Or(n.State, Attached)
}

// Detach ends the attachment.
func (n *Interface) Detach() {
	n.Instance, n.Kept, n.Attachment, n.Attached, n.Device, n.State, n.Forced, n.PrimarySix = "", false, "", 0, 0, "", false, false
}

// settle completes a change of the attachment.
func (n *Interface) settle() {
	if n.State == Detaching {
		n.Detach()
	}
	n.State = ""
}

// SettleAttachment returns the decision that completes the attachment or detachment of an interface. state is that of the record when the
// caller read it. The decision is nil if the record is in another state now, or has another attachment.
func SettleAttachment(v *View, id InterfaceID, attachment, state string) Command {
	d := NewDraft(v)
	n, ok := Interfaces.Read(d, id)
	if !ok || n.Instance == "" || n.AttachmentID() != attachment || n.State != state || state == "" {
		return nil
	}
	n.settle()
	Interfaces.Save(d, id, n)
	return d.Command()
}

// settleInterfaces completes the pending attachments and detachments of an instance's interfaces when its process has ended.
func settleInterfaces(w *Writer, id InstanceID) {
	for _, n := range InterfacesOf(&w.View, id) {
		if n.State != "" {
			n.settle()
			Interfaces.Put(w, n.ID, n)
		}
	}
}

// InterfacesOf returns the interfaces of an instance, ordered by their device index.
func InterfacesOf(v *View, id InstanceID) []Interface {
	var out []Interface
	for _, n := range Interfaces.By(v, ByInstance, string(id)) {
		out = append(out, n)
	}
	slices.SortStableFunc(out, func(a, b Interface) int { return a.Device - b.Device })
	return out
}

// releaseInterfaces deletes the interfaces of a terminated instance, or detaches those that stay.
func releaseInterfaces(w *Writer, id InstanceID) {
	for _, n := range InterfacesOf(&w.View, id) {
		if !n.Kept {
			Interfaces.Delete(w, n.ID)
			continue
		}
		n.Detach()
		Interfaces.Put(w, n.ID, n)
	}
}

// checkInterface refuses an interface whose id or addresses are taken (ErrConflict) or whose subnet is none (ErrNotFound).
func checkInterface(v *View, n Interface) error {
	s, ok := Subnets.Get(v, n.Subnet)
	if !ok || s.Account != n.Account || s.VPC != n.VPC {
		return RefuseID(ErrNotFound, n.Subnet)
	}
	cidr, err := netip.ParsePrefix(s.CIDR)
	if err != nil {
		return Refuse(ErrInvalid, "address", n.Address)
	}
	all := n.Held()
	if len(all) == 0 {
		return Refuse(ErrInvalid, "address", n.Address)
	}
	for _, text := range all {
		if a, err := netip.ParseAddr(text); err != nil || !cidr.Contains(a) {
			return Refuse(ErrInvalid, "address", text)
		} else if s.LeftToLAN(a) { // the subnet was bridged after the address was chosen
			return Refuse(ErrConflict, "address", text)
		}
	}
	for _, g := range n.Groups {
		if group, ok := SecurityGroups.Get(v, g); !ok || group.Account != n.Account || group.VPC != n.VPC {
			return RefuseID(ErrNotFound, g)
		}
	}
	for _, text := range all {
		if Interfaces.Has(v, n.ID) || addresses.Has(v, Key(string(n.Subnet), text)) {
			return Refuse(ErrConflict, "address", text)
		}
	}
	return checkSix(v, s, n)
}

// watchInterface keeps the addresses in use, and takes public addresses from an interface that is removed. A decision can move an address
// from one interface to another and write the two in any order, so an address is released only if it is still this interface's.
func watchInterface(w *Writer, id InterfaceID, old, now *Interface) {
	before, after := append(old.Held(), old.HeldSix()...), append(now.Held(), now.HeldSix()...)
	for _, a := range before {
		if slices.Contains(after, a) {
			continue
		}
		key := Key(string(old.Subnet), a)
		if holder, _ := addresses.Get(&w.View, key); holder == id {
			addresses.Delete(w, key)
		}
	}
	for _, a := range after {
		if !slices.Contains(before, a) {
			addresses.Put(w, Key(string(now.Subnet), a), id)
		}
	}
	disassociateAddresses(w, id, old, now)
}
