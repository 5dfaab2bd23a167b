package points

import (
	"encoding/binary"
	"time"

	"go.etcd.io/bbolt"
)

// used returns the bytes of the file that hold something.
func (f *file) used() int64 {
	var size int64
	if err := f.db.View(func(tx *bbolt.Tx) error { size = tx.Size(); return nil }); err != nil {
		return 0 // it is closed
	}
	s := f.db.Stats()
	return size - int64(s.FreePageN+s.PendingPageN)*int64(f.db.Info().PageSize)
}

// makeRoom removes the oldest rows of a full file: first those by the second, then the finest that are older than their least time.
func (f *file) makeRoom() error {
	if f.used() < f.limit {
		return nil
	}
	now, part := f.clock(), int(min(trimAtOnce, f.limit/4000)) // of the file's rows
	for _, even := range []bool{false, true} {
		for level, t := range tiers {
			least := t.least
			if even {
				least = 0
			}
			for f.used() > f.limit-f.limit/10 {
				n, err := f.removeBefore(level, now.Add(-least), part)
				if err != nil {
					return err
				}
				if n < part {
					break
				}
			}
		}
	}
	return nil
}

// trim removes what is older than its tier keeps it, and forgets series without new points.
func (f *file) trim(now time.Time) error {
	for level, t := range tiers {
		for {
			n, err := f.removeBefore(level, now.Add(-t.keep), trimAtOnce)
			if err != nil {
				return err
			}
			if n < trimAtOnce {
				break
			}
		}
	}
	return closed(f.db.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(seriesBucket)
		var gone [][]byte
		err := b.ForEach(func(k, v []byte) error {
			if int64(binary.BigEndian.Uint64(v)) < now.Add(-listed).Unix() {
				gone = append(gone, k)
			}
			return nil
		})
		for _, k := range gone {
			if err == nil {
				err = b.Delete(k)
			}
		}
		return err
	}))
}

// removeBefore removes the oldest rows of a tier, and returns how many.
func (f *file) removeBefore(level int, before time.Time, most int) (n int, err error) {
	err = f.db.Update(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket(rowsBucket).Cursor()
		start := []byte{byte(level)}
		for k, _ := cursor.Seek(start); k != nil && k[0] == byte(level) && rowTime(k) < before.Unix() && n < most; k, _ = cursor.Seek(start) {
			if err := cursor.Delete(); err != nil {
				return err
			}
			n++
		}
		return nil
	})
	return n, closed(err)
}
