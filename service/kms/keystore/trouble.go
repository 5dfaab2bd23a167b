package keystore

import (
	"errors"
	"fmt"

	"hive/fsm"
)

// Trouble describes each key that is lost or damaged, with what cannot be read without it. It opens every key of the store, which
// takes a few microseconds for each.
func (s *Store) Trouble(v *fsm.View) (out []string) {
	for account, ring := range fsm.KeyRings.Scan(v, "") {
		for _, x := range ring.Versions {
			if _, err := s.box(ring, account, x.Number); err != nil {
				out = append(out, fmt.Sprintf("key %d of account %s in the key store cannot be decrypted",
					x.Number, account))
			}
		}
	}
	check := func(id string, account fsm.AccountID, lineage string, key []byte) {
		if len(key) == 0 {
			return
		}
		if _, err := s.Open(v, account, fsm.VolumeKeyUse(lineage), key); errors.Is(err, ErrLost) {
			out = append(out, fmt.Sprintf("%s cannot be read: %v", id, err))
		}
	}
	for id, x := range fsm.Volumes.Scan(v, "") {
		check(string(id), x.Holder(), x.Lineage, x.Key)
	}
	for id, x := range fsm.Snapshots.Scan(v, "") {
		check(string(id), x.Holder(), x.Lineage, x.Key)
	}
	return out
}
