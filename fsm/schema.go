package fsm

import "iter"

// Schema declares a table.
type Schema[K ~string, V any] struct {
	Name string
	// Spanned marks a table of an index group whose keys are an ObjectID, or start with one and a zero byte. Using a key
	// outside of the group's span fails with ErrMoved, and Scan and From skip such keys. spannedTables lists these tables.
	Spanned bool
	// KeyedByAccount marks a module's table whose keys begin with an account. Its records are deleted with the account.
	KeyedByAccount bool
	// Watch is called after every change of a record, as a part of the same command. old is nil for a new record, and
	// now is nil for a removed one. Watch counts quotas and records notices. It must not write to the table itself. It
	// may be nil.
	Watch func(w *Writer, key K, old, now *V)
	// Watched limits Watch to some keys, which saves decoding the old records of the others. It may be nil.
	Watched func(v *View, key K) bool
	// Indexes find records by a value in them. make generate lists the tables that declare any.
	Indexes []TableIndex[V]

	// Is describes the kind of resource in the table. make generate lists the tables that set it.
	Is Resource
	// Owner returns the account that a resource belongs to, or "" for a record that the account must not see. The table
	// then also has the index ByAccount.
	Owner func(*V) AccountID
	// QuotaFor returns the quota that a record counts against, if that is not always Is.Quota. It may be nil.
	QuotaFor func(*V) string
	// Charge returns how much of a quota of size a new record uses. A decision beyond that quota is refused, and Watch does
	// the counting. It may be nil.
	Charge func(*V) (account AccountID, quota string, amount int64)
	// Retire asks the controller of a resource with Is.Controlled to delete it. It reports whether the record has changed.
	Retire func(*V) bool
	// Given reports whether Hive created the resource for the account by itself. Such resources do not prevent the
	// deletion of the account. It may be nil.
	Given func(*V) bool
	// InEveryVPC returns the resource of this kind that every VPC has from its beginning, such as its main route table. The
	// table then needs the index ByVPC and Given. It may be nil.
	InEveryVPC func(vpc *VPC, id string) V
	// Guest reports whether an account sees a resource of another account. It can then give it tags of its own. It may be nil.
	Guest func(v *View, x *V, who AccountID) bool
	// ID returns a resource's id if that is not its key. The table then also has the index ByID.
	ID func(*V) string
}

// NewTable returns the table that s declares. It adapts each function of s to the untyped records of rawTable.
func NewTable[K ~string, V any](s Schema[K, V]) *Table[K, V] {
	raw := &rawTable{name: s.Name, spanned: s.Spanned, is: s.Is, newRecord: func() any { return new(V) }}
	raw.keyedByAccount = s.KeyedByAccount
	if s.Watch != nil {
		raw.watch = func(w *Writer, key string, old, now any) {
			before, _ := old.(*V)
			after, _ := now.(*V)
			s.Watch(w, K(key), before, after)
		}
	}
	if s.Watched != nil {
		raw.watched = func(v *View, key string) bool { return s.Watched(v, K(key)) }
	}
	if s.Owner != nil {
		raw.owner = func(x any) AccountID { return s.Owner(x.(*V)) }
	}
	if s.QuotaFor != nil {
		raw.quotaFor = func(x any) string { return s.QuotaFor(x.(*V)) }
	}
	if s.Charge != nil {
		raw.charge = func(x any) (AccountID, string, int64) { return s.Charge(x.(*V)) }
	}
	if s.Retire != nil {
		raw.retire = func(x any) bool { return s.Retire(x.(*V)) }
	}
	if s.Given != nil {
		raw.given = func(x any) bool { return s.Given(x.(*V)) }
	}
	if s.InEveryVPC != nil {
		raw.inEveryVPC = func(vpc *VPC, id string) any { return new(s.InEveryVPC(vpc, id)) }
	}
	if s.Guest != nil {
		raw.guest = func(v *View, x any, who AccountID) bool { return s.Guest(v, x.(*V), who) }
	}
	if s.ID != nil {
		raw.id = func(x any) string { return s.ID(x.(*V)) }
	}
	for _, ix := range s.Indexes {
		raw.indexes = append(raw.indexes, rawIndex{ix.Name, func(x any) []string { return ix.Of(x.(*V)) }})
	}
	raw.addImpliedIndexes()
	decoded := func(all storedRecords) iter.Seq2[K, V] {
		return func(yield func(K, V) bool) {
			var val, zero V // val escapes to the heap, so all records share it
			all(func(key, stored []byte) bool {
				val = zero
				decode(raw.name, stored, key, &val)
				return yield(K(key), val)
			})
		}
	}
	return &Table[K, V]{Schema: s, raw: raw, decoded: decoded, keys: typedKeys[K]}
}

func typedKeys[K ~string](keys iter.Seq[string]) iter.Seq[K] {
	return func(yield func(K) bool) { keys(func(k string) bool { return yield(K(k)) }) }
}
