package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"go.etcd.io/bbolt"
)

func TestPagesAreWellFilledInEveryOrderOfKeys(t *testing.T) {
	const keys, perTransaction = 12_000, 8
	random := rand.New(rand.NewPCG(1, 2))
	for _, order := range []struct {
		name  string
		key   func(i int) string
		least float64
	}{
		{"growing", func(i int) string { return fmt.Sprintf("%016d", i) }, 0.8},
		{"ten series that grow", func(i int) string { return fmt.Sprintf("%d/%014d", random.IntN(10), i) }, 0.8},
		{"growing from several clients", func(i int) string { return fmt.Sprintf("%08d%08d", i+random.IntN(8), i) }, 0.75},
		{"hashes", func(int) string { return fmt.Sprintf("%016x", random.Uint64()) }, 0.6},
		{"falling", func(i int) string { return fmt.Sprintf("%016d", keys-i) }, 0.45},
	} {
		t.Run(order.name, func(t *testing.T) {
			m := newMachine(t)
			table := NewTable(Schema[string, [100]byte]{Name: "filled"})
			for i := 0; i < keys; i += perTransaction {
				err := m.db.Update(func(tx *bbolt.Tx) error {
					w := &Writer{View: View{tx: tx, tables: m.db.tables}, header: &header{}, written: map[string]bool{}, fillings: m.db.fillings}
					for j := range perTransaction {
						table.Put(w, order.key(i+j), [100]byte{})
					}
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			var s bbolt.BucketStats
			if err := m.db.View(func(tx *bbolt.Tx) error { s = tx.Bucket([]byte(table.Name)).Stats(); return nil }); err != nil {
				t.Fatal(err)
			}
			if got := float64(s.LeafInuse) / float64(s.LeafAlloc); got < order.least || s.KeyN != keys {
				t.Errorf("%d keys fill their pages to %.2f, and not to %.2f", s.KeyN, got, order.least)
			}
		})
	}
}
