package fsm

import (
	"fmt"
	"sync"

	"go.etcd.io/bbolt"
)

// View is a consistent read of one Raft group's state. It is valid only inside the function that receives it, and for one goroutine at a time.
type View struct {
	tx     *bbolt.Tx
	index  uint64
	tables *sync.Map  // see stateDB
	log    *changeLog // nil: there is none
	time   int64      // Unix ms when the leader appended the command to its log; 0 when unknown, and for views of no command
	opened []openTable
	remote *remoteState // set instead of tx in a view of another node's state

	owned     *OwnedSpan // nil until it is needed
	unbounded bool       // see Unbounded
}

// Index returns the index of the last log entry that the view contains.
func (v *View) Index() uint64 { return v.index }

// Records returns the number of records in all tables.
func (v *View) Records() uint64 {
	if v.remote != nil {
		return v.remote.records
	}
	return headerOf(v.tx).records
}

// Writer writes the changes of a command. It can read like a View and sees its own writes.
type Writer struct {
	View
	header   *header         // the transaction's header; every write updates its count and sum
	written  map[string]bool // names of the tables that the transaction has written to
	changes  *[]loggedChange // of the transaction; nil: they are not kept
	writes   int             // number of records that this command has stored or erased
	told     int             // number of notices that this command has recorded
	origin   Origin          // the request that the command comes from
	fillings fillings        // nil: the order of new keys is not observed
}

// corruptState is the value of the panic when a record cannot be read. The Machine turns it into an error.
type corruptState struct{ err error }

func (c corruptState) Error() string   { return fmt.Sprintf("%v: %v", ErrStateCorrupt, c.err) }
func (c corruptState) Unwrap() []error { return []error{ErrStateCorrupt, c.err} }

// unfitKey is the value of the panic when a record has a key that no table can hold. The Machine refuses the command
// with ErrInvalid on every node. It must not stop the nodes, because the command would stop them again after every
// restart.
type unfitKey struct{ err error }

// makeTable returns the bucket of a table and creates it if needed.
func (w *Writer) makeTable(name string) *bbolt.Bucket {
	bucket := w.table(name)
	if bucket == nil {
		err := edit(func() (err error) {
			bucket, err = w.tx.CreateBucket([]byte(name))
			w.tables.Store(name, w.index)
			return err
		})
		if err != nil {
			panic(corruptState{fmt.Errorf("table %s: %w", name, err)})
		}
	}
	return bucket
}

// store writes an encoded record in place of the stored one, have, which may be nil.
func (w *Writer) store(bucket *bbolt.Bucket, table string, key, have, body []byte) {
	w.header.remove(have)
	raw := sealValue(table, key, body)
	if err := edit(func() error { return bucket.Put(key, raw) }); err != nil {
		panic(corruptState{fmt.Errorf("put %s/%q: %w", table, key, err)})
	}
	w.header.add(raw)
	w.written[table] = true
	w.writes++
}

// erase removes the stored record have.
func (w *Writer) erase(bucket *bbolt.Bucket, table string, key, have []byte) {
	w.header.remove(have)
	if err := edit(func() error { return bucket.Delete(key) }); err != nil {
		panic(corruptState{fmt.Errorf("delete %s/%q: %w", table, key, err)})
	}
	w.written[table] = true
	w.writes++
}
