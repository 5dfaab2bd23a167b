package fsm

import (
	"net/netip"
	"strings"
)

// An instance without an Elastic IP address can have a public address of a pool for as long as it runs. The address belongs to no account:
// it has no ID, counts against no quota, and goes back to its pool when the instance ends or gets an Elastic IP address.

// Lent tells whether the address belongs to an interface only while its instance runs.
func (x *Address) Lent() bool { return x.ID == "" }

// addressOwner returns the account that has allocated an address, or "".
func addressOwner(x *Address) AccountID {
	if x.Lent() {
		return ""
	}
	return x.Account
}

// LendAddress returns the record of an address that is lent to an interface.
func LendAddress(public string, n Interface) Address {
	return Address{Public: public, Account: n.Account, Interface: n.ID, Private: n.Address}
}

// WantsPublic tells whether an interface gets a public address when its instance starts. An interface that does not say so itself follows
// its subnet, if it was made with its instance.
func WantsPublic(v *View, n Interface) bool {
	if n.PublicOnStart != nil {
		return *n.PublicOnStart
	}
	subnet, ok := Subnets.Get(v, n.Subnet)
	return ok && n.Attachment == "" && subnet.MapsPublic()
}

// checkLent refuses an address that is taken or that no pool has any more (ErrConflict).
func checkLent(v *View, lent []Address) error {
	seen := map[string]bool{}
	for _, x := range lent {
		a, err := netip.ParseAddr(x.Public)
		if err != nil || !x.Lent() || seen[x.Public] {
			return Refuse(ErrInvalid, "address", x.Public)
		}
		if _, ok := PoolOf(v, a); !ok || Addresses.Has(v, x.Public) {
			return Refuse(ErrConflict, "address", x.Public)
		}
		seen[x.Public] = true
	}
	return nil
}

func lend(w *Writer, lent []Address) {
	for _, x := range lent {
		Addresses.Put(w, x.Public, x)
	}
}

// takeBackLent ends the loans of an instance whose process has ended.
func takeBackLent(w *Writer, id InstanceID) {
	var of []string
	for _, n := range InterfacesOf(&w.View, id) {
		for _, x := range Addresses.By(&w.View, ByInterface, string(n.ID)) {
			if x.Lent() {
				of = append(of, x.Public)
			}
		}
	}
	for _, public := range of {
		Addresses.Delete(w, public)
	}
}

// Name returns the address's DNS name.
func (x *Address) Name(region string) string {
	if x.Domain == "" {
		return PublicName(region, x.Public)
	}
	return "ec2-" + strings.ReplaceAll(x.Public, ".", "-") + ".compute." + x.Domain
}

// AddressByName finds an address by its DNS name in lower case.
func AddressByName(v *View, region, name string) (Address, bool) {
	label, _, _ := strings.Cut(strings.TrimPrefix(name, "ec2-"), ".")
	x, ok := Addresses.Get(v, strings.ReplaceAll(label, "-", "."))
	return x, ok && x.Name(region) == name
}

// PublicDomain returns the domain of new public resources' DNS names. A nil one stands for a cluster without a name.
type PublicDomain func(*View) string

// At returns the domain, or "" for names of AWS's form.
func (d PublicDomain) At(v *View) string {
	const longest = 170 // leaves room for the labels of a DB instance
	if d == nil || !LevelReached(v, 4) || len(d(v)) > longest {
		return ""
	}
	return d(v)
}

// PublicName returns the DNS name of a public address, as AWS forms it.
func PublicName(region, public string) string {
	domain := region + ".compute"
	if region == "us-east-1" {
		domain = "compute-1"
	}
	return "ec2-" + strings.ReplaceAll(public, ".", "-") + "." + domain + ".amazonaws.com"
}
