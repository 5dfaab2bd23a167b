package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
	"pgregory.net/rapid"
)

// change writes to the state of a Machine in the way a command does.
func change(t testing.TB, m *Machine, fn func(*Writer)) {
	t.Helper()
	err := transact(m.db.DB, func(tx *bbolt.Tx) error {
		h := headerOf(tx)
		h.applied++
		fn(&Writer{View: View{tx: tx, index: h.applied, tables: m.db.tables}, header: &h, written: map[string]bool{}})
		return h.write(tx)
	})
	if err != nil {
		t.Fatal(err)
	}
	m.advance(m.Applied()+1, nil)
}

// checkSubnets compares the results of the indexes of subnets with those of reading all records.
func checkSubnets(t testing.TB, m *Machine) (total int) {
	t.Helper()
	err := m.View(func(v *View) error {
		want := map[string][]SubnetID{}
		for id, x := range Subnets.Scan(v, "") {
			total++
			for _, value := range Under(string(x.Account), string(x.VPC)) {
				want[value] = append(want[value], id)
			}
		}
		for i := range 3 {
			for index, value := range map[IndexName]string{ByAccount: accountNumber(i), ByVPC: fmt.Sprint("vpc-", i)} {
				var got []SubnetID
				for id, x := range Subnets.By(v, index, value) {
					if x.ID != id {
						t.Errorf("%s stands under %s", x.ID, id)
					}
					got = append(got, id)
				}
				if !slices.Equal(got, want[value]) {
					t.Errorf("by %s %s: %v, want %v", index, value, got, want[value])
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return total
}

func accountNumber(i int) string { return fmt.Sprintf("%012d", i) }

func subnetOf(account, vpc, id int) Subnet {
	return Subnet{ID: SubnetID(fmt.Sprint("subnet-", id)), Account: AccountID(accountNumber(account)), VPC: VPCID(fmt.Sprint("vpc-", vpc))}
}

func TestIndexesFindWhatReadingEverythingDoes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		path := filepath.Join(t.TempDir(), "state")
		m, _ := open(t, path, "boot")
		n := rapid.IntRange(0, 2)
		for range rapid.IntRange(1, 30).Draw(rt, "changes") {
			x := subnetOf(n.Draw(rt, "account"), n.Draw(rt, "vpc"), rapid.IntRange(0, 9).Draw(rt, "id"))
			gone := n.Draw(rt, "delete") == 0
			change(t, m, func(w *Writer) {
				if gone {
					Subnets.Delete(w, x.ID)
				} else {
					Subnets.Put(w, x.ID, x)
				}
			})
			checkSubnets(t, m)
		}
		closeMachine(t, m)
		m, log := open(t, path, "boot")
		defer closeMachine(t, m)
		checkSubnets(t, m)
		if log.Len() > 0 {
			t.Errorf("the state was not taken as it is: %s", log)
		}
	})
}

// someSubnets returns a Machine with subnets in every account and VPC.
func someSubnets(t testing.TB) *Machine {
	m := newMachine(t)
	change(t, m, func(w *Writer) {
		for i := range 30 {
			x := subnetOf(i%3, i%2, i)
			Subnets.Put(w, x.ID, x)
		}
	})
	return m
}

func TestIndexesStandInNoSnapshotAndAreThereAfterOne(t *testing.T) {
	m := someSubnets(t)
	snap, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Release()
	out := new(sink)
	if err := snap.Persist(out); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(out.Bytes(), []byte(indexPrefix+Subnets.Name)) {
		t.Error("the snapshot has an index, which other versions do not expect")
	}
	other := newMachine(t)
	if err := other.Restore(io.NopCloser(bytes.NewReader(out.Bytes()))); err != nil {
		t.Fatal(err)
	}
	if n := checkSubnets(t, other); n != 30 {
		t.Errorf("%d subnets", n)
	}
}

// A version without indexes either leaves none in the file or does not update those that it finds.
func TestAStateOfAnotherVersionIsGivenItsIndexes(t *testing.T) {
	for name, spoil := range map[string]func(tx *bbolt.Tx) error{
		"without indexes": func(tx *bbolt.Tx) (err error) {
			for _, index := range Subnets.raw.definitions() {
				if tx.Bucket([]byte(index)) != nil { // an index without entries has no bucket
					err = errors.Join(err, tx.DeleteBucket([]byte(index)))
				}
			}
			return errors.Join(err, tx.Bucket(metaBucket).Delete(keyIndexes))
		},
		"with other indexes": func(tx *bbolt.Tx) error {
			raw := bytes.Clone(tx.Bucket(metaBucket).Get(keyIndexes))
			raw[12]++
			return tx.Bucket(metaBucket).Put(keyIndexes, resealed(raw))
		},
		"written to since": func(tx *bbolt.Tx) error {
			h := headerOf(tx)
			of := h.encodeIndexes()
			key := []byte("subnet-1")
			h.remove(tx.Bucket([]byte(Subnets.Name)).Get(key))
			h.applied++
			return errors.Join(tx.Bucket([]byte(Subnets.Name)).Delete(key), h.write(tx), tx.Bucket(metaBucket).Put(keyIndexes, of))
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := someSubnets(t)
			if err := m.db.Update(spoil); err != nil {
				t.Fatal(err)
			}
			sum := digest(t, m)
			again, log := open(t, crash(t, m), "boot")
			defer closeMachine(t, again)
			if log.Len() > 0 {
				t.Errorf("the state was not taken as it is: %s", log)
			}
			if checkSubnets(t, again) == 0 || digest(t, again) != sum {
				t.Error("the state is another one")
			}
		})
	}
}

func resealed(raw []byte) []byte {
	binary.BigEndian.PutUint32(raw, crc32.Checksum(raw[4:], castagnoli))
	return raw
}

func TestADamagedIndexIsNotBelieved(t *testing.T) {
	m := someSubnets(t)
	err := m.db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte(indexBucket(Subnets.Name, ByAccount))).Delete(indexKey(accountNumber(1), "subnet-1"))
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := checkState(crash(t, m)); !errors.Is(err, ErrStateCorrupt) {
		t.Errorf("an index that lacks an entry: %v", err)
	}
}
