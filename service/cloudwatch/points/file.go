package points

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"hive/internal/boltfile"
)

// Errors of points that cannot be kept.
var (
	ErrTooMany = errors.New("the account has too many metrics")
	ErrClosed  = errors.New("metric data is unavailable while the node is starting or stopping")
)

// Limits of what an account can have on a node, and of the node's file.
const (
	MaxMetrics = 10_000  // with data in the last two weeks, besides those of AWS's own namespaces
	maxNames   = 8 << 20 // bytes of their names and dimensions
	MaxBytes   = 512 << 20

	listed     = 15 * day         // how long a series is listed after its last point
	noteEvery  = 60               // seconds between changes of a series' last time
	trimAtOnce = 50_000           // rows in one transaction
	openWait   = 10 * time.Second // for the lock of a process that is about to end
)

var (
	rowsBucket   = []byte("rows")
	seriesBucket = []byte("series") // Series.key: 8 bytes time of the last point
)

// file is the node's own file.
type file struct {
	db     *bbolt.DB
	origin string
	clock  func() time.Time
	limit  int64
}

// openFile opens the file. A damaged one is put aside: other nodes have copies of its points.
func openFile(path, origin string, clock func() time.Time, log *slog.Logger) (*file, error) {
	if err := checkFile(path); err != nil {
		aside := path + ".damaged"
		log.Error("the metrics file is corrupt and was moved aside; other nodes have replicas of its data", "file", aside, "err", err)
		if err := os.Rename(path, aside); err != nil {
			return nil, err
		}
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: openWait, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	db.MaxBatchDelay = 2 * time.Millisecond
	err = db.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucketIfNotExists(rowsBucket)
		if err == nil {
			_, err = tx.CreateBucketIfNotExists(seriesBucket)
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &file{db, origin, clock, MaxBytes}, nil
}

func checkFile(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = boltfile.Check(f, info.Size(), func([]byte, []byte, []byte) error { return nil })
	}
	return errors.Join(err, f.Close())
}

// batch is what one node tells another: rows, and the series that they are of.
type batch struct {
	Series []row `cbor:"1,keyasint,omitempty"`
	Rows   []row `cbor:"2,keyasint,omitempty"`
}

// add joins points with the node's own rows, and returns the rows as they are now. They are on the disk then.
func (f *file) add(all []Point) (batch, error) {
	if err := f.makeRoom(); err != nil {
		return batch{}, err
	}
	var out batch
	err := f.db.Batch(func(tx *bbolt.Tx) error {
		out = batch{} // a batch can run twice
		rows, series := tx.Bucket(rowsBucket), tx.Bucket(seriesBucket)
		at, named, has := map[string]int{}, map[string]bool{}, census{}
		for _, p := range all {
			if key := p.Series.key(); !named[key] {
				named[key] = true
				if err := f.list(series, key, has, &out); err != nil {
					return err
				}
			}
			for level := range tiers {
				if level == 0 && !p.Fine {
					continue
				}
				step := tiers[level].seconds
				key := rowKey(level, p.Time-p.Time%step, p.Series.id(), unitOf(p.Unit), f.origin)
				set := Set{}
				if old := rows.Get(key); old != nil {
					var err error
					if set, err = decodeSet(old); err != nil {
						return err
					}
				}
				set.Join(p.Set)
				value := set.encode()
				if err := rows.Put(key, value); err != nil {
					return err
				}
				if i, ok := at[string(key)]; ok {
					out.Rows[i].Value = value
				} else {
					at[string(key)] = len(out.Rows)
					out.Rows = append(out.Rows, row{key, value})
				}
			}
		}
		return nil
	})
	return out, closed(err)
}

// list notes that a series has a new point.
func (f *file) list(series *bbolt.Bucket, key string, has census, out *batch) error {
	now := f.clock().Unix()
	old := series.Get([]byte(key))
	if old == nil {
		if err := has.add(series, key); err != nil {
			return err
		}
	}
	if old == nil || now-int64(binary.BigEndian.Uint64(old)) >= noteEvery {
		value := binary.BigEndian.AppendUint64(nil, uint64(now))
		out.Series = append(out.Series, row{[]byte(key), value})
		return series.Put([]byte(key), value)
	}
	return nil
}

// census counts the metrics of accounts that get new ones in a transaction.
type census map[string]*struct{ metrics, bytes int }

// add refuses one more metric of an account that has as many as it can have.
func (c census) add(series *bbolt.Bucket, key string) error {
	account, rest, _ := strings.Cut(key, "\x00")
	if strings.HasPrefix(rest, ownNamespaces) {
		return nil
	}
	has := c[account]
	if has == nil {
		has = new(struct{ metrics, bytes int })
		c[account] = has
		prefix := []byte(account + "\x00")
		cursor := series.Cursor()
		for k, _ := cursor.Seek(prefix); k != nil && bytes.HasPrefix(k, prefix); k, _ = cursor.Next() {
			if !bytes.HasPrefix(k[len(prefix):], []byte(ownNamespaces)) {
				has.metrics, has.bytes = has.metrics+1, has.bytes+len(k)
			}
		}
	}
	has.metrics, has.bytes = has.metrics+1, has.bytes+len(key)
	if has.metrics > MaxMetrics || has.bytes > maxNames {
		return ErrTooMany
	}
	return nil
}

// ownNamespaces begin the names of those that no account can write to.
const ownNamespaces = "AWS/"

// keep stores copies of other nodes' rows.
func (f *file) keep(b batch) error {
	if err := f.makeRoom(); err != nil {
		return err
	}
	return closed(f.db.Batch(func(tx *bbolt.Tx) error {
		series, rows := tx.Bucket(seriesBucket), tx.Bucket(rowsBucket)
		for _, s := range b.Series {
			if bytes.Compare(s.Value, series.Get(s.Key)) > 0 {
				if err := series.Put(s.Key, s.Value); err != nil {
					return err
				}
			}
		}
		for _, r := range b.Rows {
			if newer, err := isNewer(r.Value, rows.Get(r.Key)); err != nil || !newer {
				if err != nil {
					return err
				}
				continue
			}
			if err := rows.Put(r.Key, r.Value); err != nil {
				return err
			}
		}
		return nil
	}))
}

// isNewer tells whether a copy of a row has more samples than another one.
func isNewer(value, than []byte) (bool, error) {
	now, err := decodeSet(value)
	if err != nil || than == nil {
		return true, err
	}
	old, err := decodeSet(than)
	return now.Count > old.Count, err
}

func closed(err error) error {
	if errors.Is(err, berrors.ErrDatabaseNotOpen) {
		return ErrClosed
	}
	return err
}

// ask is a question about the rows of some series.
type ask struct {
	Series []id  `cbor:"1,keyasint"`
	Level  int   `cbor:"2,keyasint"`
	From   int64 `cbor:"3,keyasint"`
	To     int64 `cbor:"4,keyasint"` // not included
}

// read returns the rows that a question is about.
func (f *file) read(q ask) (out []row, err error) {
	if q.Level < 0 || q.Level >= len(tiers) || len(q.Series) == 0 {
		return nil, errRow
	}
	step := tiers[q.Level].seconds
	q.From, q.To = max(q.From, 0), min(q.To, math.MaxUint32) // other times would wrap around in the keys
	err = f.db.View(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket(rowsBucket).Cursor()
		for _, series := range q.Series {
			for at := q.From - q.From%step; at < q.To; at += step {
				prefix := rowKey(q.Level, at, series, 0, "")[:unitAt]
				k, v := cursor.Seek(prefix)
				for ; k != nil && bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
					out = append(out, row{bytes.Clone(k), bytes.Clone(v)})
				}
				if k == nil || k[0] != byte(q.Level) {
					break
				}
				at = max(at, rowTime(k)-step) // nothing lies between
			}
		}
		return nil
	})
	return out, closed(err)
}

// names is a question about the series of an account.
type names struct {
	Account   string `cbor:"1,keyasint"`
	Namespace string `cbor:"2,keyasint,omitempty"`
	Name      string `cbor:"3,keyasint,omitempty"` // only with Namespace
	Since     int64  `cbor:"4,keyasint"`
}

func (f *file) names(q names) (out []row, err error) {
	prefix := q.Account + "\x00"
	if q.Namespace != "" {
		prefix += q.Namespace + "\x00"
		if q.Name != "" {
			prefix += q.Name
		}
	}
	err = f.db.View(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket(seriesBucket).Cursor()
		for k, v := cursor.Seek([]byte(prefix)); k != nil && bytes.HasPrefix(k, []byte(prefix)); k, v = cursor.Next() {
			whole := q.Name == "" || len(k) == len(prefix) || k[len(prefix)] == 0
			if whole && int64(binary.BigEndian.Uint64(v)) >= q.Since {
				out = append(out, row{bytes.Clone(k), bytes.Clone(v)})
			}
		}
		return nil
	})
	return out, closed(err)
}
