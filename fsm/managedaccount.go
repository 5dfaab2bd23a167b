package fsm

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// ManagedAccount is the account in which a service runs guests for tenants, so that no tenant's request reaches their
// images, volumes and buckets. It has no access keys, default network or quotas. It may launch an instance with a
// tenant's interface that its service manages, and use a tenant's KMS key, which the service has authorized.
type ManagedAccount struct {
	ID      AccountID
	Title   string     // of the service, for messages: "RDS"
	Content string     // what it stores for tenants, likewise
	Guests  GuestTable // the tenants' resources that have a guest
	// Buckets iterates over its buckets, with the tenants' resources that they belong to. It may be nil.
	Buckets func(*View) iter.Seq2[BucketName, Holder]
}

// ManagedGuest is what the scheduler and the network know about a guest of a ManagedAccount.
type ManagedGuest struct {
	Account   AccountID   // the tenant
	Interface InterfaceID // in the tenant's VPC; its Manager is the ID of the tenant's resource
	Labels    string      // of its DNS name, before the region
	Domain    string      // see GuestDomain
	AnyZone   bool        // it may run outside of its interface's zone

	service string
}

// DNSName returns the name of the guest's endpoint.
func (g ManagedGuest) DNSName(region string) string {
	return g.Labels + GuestDomain(region, g.service, g.Domain)
}

// GuestDomain returns what follows the labels in the DNS names of a service's guests. Without a domain of the
// cluster, it has AWS's form.
func GuestDomain(region, service, domain string) string {
	if domain != "" {
		return "." + service + "." + domain
	}
	return "." + region + "." + service + ".amazonaws.com"
}

// GuestTable is a table of resources that each have a guest.
type GuestTable struct {
	table AnyTable
	guest func(record any) ManagedGuest
}

// GuestsIn returns the GuestTable for a table with the indexes ByID, ByVPC and ByName, which has the labels.
func GuestsIn[K ~string, V any](t *Table[K, V], guest func(*V) ManagedGuest) GuestTable {
	return GuestTable{t, func(x any) ManagedGuest { return guest(x.(*V)) }}
}

// Managers returns the modules that have a ManagedAccount.
func Managers() []*Module {
	return slices.DeleteFunc(slices.Clone(modules), func(m *Module) bool { return m.Managed == nil })
}

// ManagerOf returns the module whose ManagedAccount has an ID, or nil.
func ManagerOf(account AccountID) *Module {
	return managerWhere(func(m *Module) bool { return m.Managed.ID == account })
}

func managerWhere(match func(*Module) bool) *Module {
	if i := slices.IndexFunc(modules, func(m *Module) bool { return m.Managed != nil && match(m) }); i >= 0 {
		return modules[i]
	}
	return nil
}

// Managed reports whether the ID is that of a ManagedAccount.
func (id AccountID) Managed() bool { return ManagerOf(id) != nil }

// AwaitsLevel reports whether some members are too old for a service's managed account.
func (a *ManagedAccount) AwaitsLevel(v *View) bool {
	return tableAwaitsLevel(v, a.Guests.table.String())
}

// HasManagedData reports whether any tenant has a resource whose data is in the module's managed account.
func (m *Module) HasManagedData(v *View) bool {
	return slices.ContainsFunc(m.Tables, func(t AnyTable) bool { return t.untyped().is.Controlled && t.Count(v) > 0 })
}

// GuestManager returns the module that runs a guest with the interface, or nil.
func (n *Interface) GuestManager() *Module {
	return managerWhere(func(m *Module) bool {
		return strings.HasPrefix(n.Manager, m.Managed.Guests.table.untyped().is.Prefix+"-")
	})
}

// OfManagedGuest reports whether the interface is that of a ManagedGuest.
func (n *Interface) OfManagedGuest() bool { return n.GuestManager() != nil }

// GuestTables returns the tables that have managed guests.
func GuestTables() (out []AnyTable) {
	for _, m := range Managers() {
		out = append(out, m.Managed.Guests.table)
	}
	return out
}

func managedGuests(find func(*Module, *rawTable) storedRecords) (out []ManagedGuest) {
	for _, m := range Managers() {
		t := m.Managed.Guests.table.untyped()
		for _, record := range t.decoded(find(m, t)) {
			g := m.Managed.Guests.guest(record)
			g.service = m.Service
			out = append(out, g)
		}
	}
	return out
}

// ManagedGuests returns the guests of all services.
func ManagedGuests(v *View) []ManagedGuest {
	return managedGuests(func(_ *Module, t *rawTable) storedRecords { return t.scan(v, "", "") })
}

// ManagedGuestsIn returns the guests in a VPC.
func ManagedGuestsIn(v *View, vpc VPCID) []ManagedGuest {
	return managedGuests(func(_ *Module, t *rawTable) storedRecords { return t.by(v, ByVPC, string(vpc)) })
}

// MayNameGuest reports whether a DNS name can be that of a managed guest in some region.
func MayNameGuest(name string) bool {
	return managerWhere(func(m *Module) bool { return strings.Contains(strings.ToLower(name), "."+m.Service+".") }) != nil
}

// ManagedGuestByDNSName finds the guest of any account by its endpoint. It ignores case and a final dot.
func ManagedGuestByDNSName(v *View, region, name string) (ManagedGuest, bool) {
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	for end, r := range name {
		if r == 0 { // the separator of index keys
			break
		} else if r != '.' {
			continue
		}
		for _, g := range managedGuests(func(_ *Module, t *rawTable) storedRecords { return t.by(v, ByName, name[:end]) }) {
			if g.DNSName(region) == name {
				return g, true
			}
		}
	}
	return ManagedGuest{}, false
}

// InAnyZone reports whether an interface is that of a managed guest that may run in any zone.
func InAnyZone(v *View, id InterfaceID) bool {
	n, _ := Interfaces.Get(v, id)
	found := managedGuests(func(_ *Module, t *rawTable) storedRecords { return t.by(v, ByID, n.Manager) })
	return len(found) > 0 && found[0].AnyZone
}

// ManagedBuckets returns the buckets in which services keep data for tenants.
func ManagedBuckets(v *View) map[BucketName]Holder {
	out := map[BucketName]Holder{}
	for _, m := range Managers() {
		if m.Managed.Buckets != nil {
			maps.Insert(out, m.Managed.Buckets(v))
		}
	}
	return out
}
