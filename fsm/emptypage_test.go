package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"
)

// A transaction that deletes all records of some pages leaves these pages in the tree until it ends.
func TestATransactionReadsWhatItHasEmptied(t *testing.T) {
	m := newMachine(t)
	fill(t, m, 2000)
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-done:
		case <-time.After(time.Minute):
			panic("a read does not end") // bbolt loops in the tree
		}
	}()
	id := func(i int) string { return fmt.Sprintf("t-%06d", i) }
	for _, kept := range [][]int{nil, {1}, {2000}, {1, 1000}, {1, 2, 1999}, {700, 701, 1300}} {
		err := m.db.Update(func(tx *bbolt.Tx) error {
			h := headerOf(tx)
			w := &Writer{View: View{tx: tx, index: h.applied, tables: m.db.tables}, header: &h, written: map[string]bool{}}
			for i := 1; i <= 2000; i++ {
				if !slices.Contains(kept, i) {
					Tokens.Delete(w, id(i))
				}
			}
			var got []string
			for k := range Tokens.Back(&w.View, "", "") {
				got = append(got, k)
			}
			var want []string
			for _, i := range slices.Backward(kept) {
				want = append(want, id(i))
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v are left, backwards %v", kept, got)
			}
			if last, _ := Tokens.raw.edge(&w.View, true); len(want) > 0 && last != want[0] || len(want) == 0 && last != "" {
				t.Errorf("%v are left, the last is %q", kept, last)
			}
			for _, i := range []int{0, 500, 1500, 3000} {
				if Tokens.Has(&w.View, id(i)) {
					t.Errorf("%s is there", id(i))
				}
				Tokens.Put(w, id(i), Token{ID: id(i)})
				if !Tokens.Has(&w.View, id(i)) {
					t.Errorf("%s is not there", id(i))
				}
			}
			return fmt.Errorf("leave it as it was")
		})
		if err == nil {
			t.Fatal("it was committed")
		}
	}
}
