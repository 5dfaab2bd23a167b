package fsm

import (
	"cmp"
	"fmt"
	"slices"
)

// Module is the part of the state machine that a service declares in a package of its own. Decisions, indexes, quotas,
// splits, backups, key rotation and the deletion of accounts treat its tables like those of this package.
type Module struct {
	Service string // as in its ARNs
	// Tables are all of its tables. Splits move the spanned ones in this order, so new ones go to the end.
	Tables   []AnyTable
	Commands []KindEntry
	Quotas   []Quota // other than those that count its resources
	Sealed   []SealedTable

	Store   *Store          // nil if it has no data in index groups
	Managed *ManagedAccount // nil if it runs no guests
	// DeliveryActions, if set, are all that its resource policies can allow, and only to service principals.
	DeliveryActions []string

	// The following functions may be nil.

	// Restored adapts its records to a cluster that has been restored from a backup. It is a part of Refound.
	Restored func(*Writer)
	// Suspended names the work that a standby leaves to the original cluster, or returns "" if there is none.
	Suspended func(*View) string
	// Policies returns the resource policies that apply to the account's resource with an ARN. "" stands for none.
	Policies func(v *View, account AccountID, arn string) []string
	// Receives reports whether an ARN is that of an account's resource to which services can send notifications.
	Receives func(v *View, region string, account AccountID, arn string) bool
	// Resolve returns the value of a dynamic reference, "resolve:SERVICE:NAME".
	Resolve func(v *View, account AccountID, name string) (string, bool)
}

// modules are in an order that does not depend on the order of imports.
var modules []*Module

// Register adds a module to the state machine. It must be called in the initializer of a package's variable, so that
// the vocabulary is complete before any state is opened. It panics if a name or a number is taken.
func Register(m Module) *Module {
	if ModuleOf(m.Service) != nil {
		panic("fsm: two modules for " + m.Service)
	}
	for _, table := range m.Tables {
		table.untyped().register()
	}
	addKinds(m.Commands)
	defaultQuotas, sealedTables = append(defaultQuotas, m.Quotas...), append(sealedTables, m.Sealed...)
	indexBuckets, allIndexes = listIndexes()

	modules = append(modules, &m)
	slices.SortFunc(modules, func(a, b *Module) int {
		return cmp.Or(cmp.Compare(a.firstKind(), b.firstKind()), cmp.Compare(a.Service, b.Service))
	})
	resources = append(resources[:coreResources], moduleTables(func(t *rawTable) bool { return t.is.Type != "" })...)
	spannedTables = spannedTables[:coreSpanned]
	for _, t := range moduleTables(func(t *rawTable) bool { return t.spanned }) {
		spannedTables = append(spannedTables, t.name)
	}
	return &m
}

// The order of these two lists determines the state. This package's tables come first.
var coreResources, coreSpanned = len(resources), len(spannedTables)

func (m *Module) firstKind() Kind {
	if len(m.Commands) == 0 {
		return 0
	}
	return m.Commands[0].Kind
}

func moduleTables(wanted func(*rawTable) bool) (out []*rawTable) {
	for _, m := range modules {
		for _, table := range m.Tables {
			if t := table.untyped(); wanted(t) {
				out = append(out, t)
			}
		}
	}
	return out
}

func (t *rawTable) register() {
	if decided[t.name] != nil || moves(t.name) || t.is.Type != "" && tableOf(t.is.Prefix+"-") != nil {
		panic(fmt.Sprintf("fsm: the name or the prefix of table %s is taken", t.name))
	}
	if t.spanned {
		return
	}
	decided[t.name] = t
	if len(t.indexes) > 0 {
		indexedTables = append(indexedTables, t)
	}
	if t.keyedByAccount {
		accountTables = append(accountTables, t)
	}
	defaultQuotas = append(defaultQuotas, declaredQuotas(t)...)
}

// Modules returns all modules. The caller must not change them.
func Modules() []*Module { return modules }

// ModuleOf returns the module of a service, or nil.
func ModuleOf(service string) *Module {
	if i := slices.IndexFunc(modules, func(m *Module) bool { return m.Service == service }); i >= 0 {
		return modules[i]
	}
	return nil
}

// HasDestination reports whether an ARN is that of an account's resource that receives notifications, such as a queue.
func HasDestination(v *View, region string, account AccountID, arn string) bool {
	return slices.ContainsFunc(modules, func(m *Module) bool {
		return m.Receives != nil && m.Receives(v, region, account, arn)
	})
}

// Resolve returns the value of the dynamic reference "resolve:SERVICE:NAME".
func Resolve(v *View, account AccountID, service, name string) (string, bool) {
	if m := ModuleOf(service); m != nil && m.Resolve != nil {
		return m.Resolve(v, account, name)
	}
	return "", false
}
