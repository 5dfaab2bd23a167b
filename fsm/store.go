package fsm

import (
	"iter"
	"strings"
)

// Store describes the data that a service keeps in index groups. Each of its resources has one position there: the
// object in Bucket whose key is the resource's ID. All keys of its records and keyed blobs begin with that position.
type Store struct {
	Bucket  BucketName // begins with "+", so it is no valid name and sorts before all that are
	Content string     // for operators: "messages"
	Owners  []AnyTable // of the resources
	Quota   string     // limits the MiB of each
	// Bytes returns the size of a resource's data in the view of its index group.
	Bytes func(v *View, id string) int64
}

// Holder is a resource whose data is in a Store, or in a bucket of a ManagedAccount.
type Holder struct {
	Account  AccountID
	Service  string
	Type     string // of the resource: "queue"
	Name     string
	Content  string
	Position ObjectID // in a Store
}

func (m *Module) holder(t *rawTable, key string, record any) Holder {
	account := t.owner(record)
	return Holder{
		Account: account, Service: m.Service, Type: t.is.Type, Content: m.Store.Content,
		Name:     strings.ReplaceAll(strings.TrimPrefix(key, Key(string(account), "")), "\x00", "/"),
		Position: NewObjectID(m.Store.Bucket, t.idOf(key, record)),
	}
}

// holders iterates over the resources in stores that an index finds by a value.
func holders(v *View, index IndexName, value string) iter.Seq[Holder] {
	return func(yield func(Holder) bool) {
		for _, m := range modules {
			if m.Store == nil {
				continue
			}
			for _, table := range m.Store.Owners {
				t := table.untyped()
				for key, record := range t.decoded(t.by(v, index, value)) {
					if !yield(m.holder(t, key, record)) {
						return
					}
				}
			}
		}
	}
}

// HoldersOf iterates over the resources of an account that have a position in a Store. v is of the control group.
func HoldersOf(v *View, account AccountID) iter.Seq[Holder] {
	return holders(v, ByAccount, string(account))
}

// HolderByID returns the resource with an ID, if it exists and has a position in a Store.
func HolderByID(v *View, id string) (Holder, bool) {
	for h := range holders(v, ByID, id) {
		return h, true
	}
	return Holder{}, false
}

// StoredBytes returns the size of the data at a Holder's position. v is of the index group that owns it.
func StoredBytes(v *View, position ObjectID) int64 {
	bucket, id := position.Split()
	for _, m := range modules {
		if m.Store != nil && m.Store.Bucket == bucket {
			return m.Store.Bytes(v, id)
		}
	}
	return 0
}

// Holders returns how many resources of an account have a position in the store's bucket, whatever their service.
func (s *Store) Holders(v *View, account AccountID) (n int64) {
	for _, m := range modules {
		if m.Store != nil && m.Store.Bucket == s.Bucket {
			for _, t := range m.Store.Owners {
				n += UsedOf(v, account, t.untyped().is.Quota)
			}
		}
	}
	return n
}
