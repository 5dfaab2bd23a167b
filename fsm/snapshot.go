package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"runtime/debug"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// A snapshot is a canonical dump of the tables. At the same index it has the same bytes on every node:
//
//	"HIVESNAP" | 1 byte format | 1 byte class | 8 bytes applied index (big endian)
//	for each table in order of name:  'T' | uvarint length | name
//	    for each record in order of key: 'R' | uvarint length | key | uvarint length | value
//	'E' | 32 bytes SHA-256 of everything before, including the 'E'
const (
	snapMagic  = "HIVESNAP"
	snapFormat = 1
	// maxSnapField limits how much memory a corrupt length can make Restore allocate.
	maxSnapField = 64 << 20
	// restoreBatch is how many records Restore writes in one transaction.
	restoreBatch = 10_000
)

// ErrBadSnapshot means that a snapshot stream is truncated, altered or not from Hive.
var ErrBadSnapshot = errors.New("bad snapshot")

// Snapshot begins a consistent read of the state. Raft stores it while further entries are applied.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) {
	if err := m.Failure(); err != nil {
		return nil, err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	tx, _, err := m.begin()
	if err != nil {
		return nil, fmt.Errorf("begin snapshot: %w", err)
	}
	return &snapshot{tx: tx, of: m}, nil
}

type snapshot struct {
	tx *bbolt.Tx
	of *Machine
}

func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := dump(sink, s.tx, s.of.cfg.Class); err != nil {
		s.of.report(err)
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func (s *snapshot) Release() {
	// Rollback of a read-only transaction fails only if the transaction has ended already.
	if err := s.tx.Rollback(); err != nil && !errors.Is(err, berrors.ErrTxClosed) {
		panic(err)
	}
}

// Digest returns the SHA-256 of the state's canonical dump and the applied index that it belongs to. Two nodes at the
// same index have the same digest.
func (m *Machine) Digest() (index uint64, sum [32]byte, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	tx, _, err := m.begin()
	if err != nil {
		return 0, sum, err
	}
	defer tx.Rollback() //nolint:errcheck // a read-only transaction has nothing to roll back
	h := sha256.New()
	if err = dump(h, tx, m.cfg.Class); err == nil {
		index, sum = headerOf(tx).applied, [32]byte(h.Sum(nil))
	}
	m.report(err)
	return index, sum, err
}

// dump writes a snapshot. It checks every record, so that a snapshot does not spread damage from a disk.
func dump(w io.Writer, tx *bbolt.Tx, class Class) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer catchCorrupt(&err)
	defer unreadable()
	var found header
	sum := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, sum), 1<<16)
	if _, err := out.Write(snapHead(class, headerOf(tx).applied)); err != nil {
		return err
	}
	err = tx.ForEach(func(name []byte, table *bbolt.Bucket) error {
		if bytes.Equal(name, metaBucket) || isIndex(name) {
			return nil
		}
		if k, _ := table.Cursor().First(); k == nil {
			return nil // an empty table and a missing one are the same state
		}
		if err := writeFields(out, 'T', name); err != nil {
			return err
		}
		return table.ForEach(func(k, v []byte) error {
			body, err := openValue(string(name), k, v)
			if err != nil {
				return err
			}
			found.add(v)
			return writeFields(out, 'R', k, body)
		})
	})
	if err != nil {
		return err
	}
	if want := headerOf(tx); found.tally != want.tally {
		return corruptf("%d records, %d expected", found.records, want.records)
	}
	if err := errors.Join(out.WriteByte('E'), out.Flush()); err != nil {
		return err
	}
	_, err = w.Write(sum.Sum(nil))
	return err
}

func snapHead(class Class, applied uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(snapMagic), snapFormat, byte(class)), applied)
}

// EmptySnapshot returns the snapshot of a state without records.
func EmptySnapshot(class Class, applied uint64) []byte {
	body := append(snapHead(class, applied), 'E')
	sum := sha256.Sum256(body)
	return append(body, sum[:]...)
}

func writeFields(w *bufio.Writer, tag byte, fields ...[]byte) error {
	if err := w.WriteByte(tag); err != nil {
		return err
	}
	for _, f := range fields {
		if _, err := w.Write(binary.AppendUvarint(w.AvailableBuffer(), uint64(len(f)))); err != nil {
			return err
		}
		if _, err := w.Write(f); err != nil {
			return err
		}
	}
	return nil
}

// Restore replaces the state by that of a snapshot. The change is atomic: a stream that is not whole changes nothing
// and returns ErrBadSnapshot.
//
// If the snapshot is older than the state, Restore reads it but keeps the state. The state contains only committed
// entries and must never go back to an older one.
func (m *Machine) Restore(r io.ReadCloser) (err error) {
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := m.Failure(); err != nil {
		return err
	}
	cfg := m.cfg
	cfg.Path += restoreSuffix
	if err := os.Remove(cfg.Path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("restore: %w", err)
	}
	db, _, err := openState(cfg)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	applied, err := load(db, r, m.cfg.Class)
	if err != nil || applied < m.Applied() {
		return errors.Join(err, db.Close(), os.Remove(cfg.Path))
	}
	if err := errors.Join(db.Sync(), db.Close()); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if err := m.swap(cfg.Path); err != nil {
		return m.fail(fmt.Errorf("restore: %w", err))
	}
	m.advance(applied, nil)
	return nil
}

func (m *Machine) swap(path string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := errors.Join(m.db.Close(), os.Rename(path, m.cfg.Path)); err != nil {
		return err
	}
	db, applied, err := openState(m.cfg)
	if err != nil {
		return err
	}
	m.db = db
	m.log.restart(applied)
	return nil
}

// load writes a snapshot stream into an empty state file.
func load(db stateDB, r io.Reader, class Class) (applied uint64, err error) {
	in := &snapReader{r: bufio.NewReaderSize(r, 1<<16), sum: sha256.New()}
	head := make([]byte, len(snapMagic)+2+8)
	if err := in.full(head); err != nil {
		return 0, err
	}
	if string(head[:8]) != snapMagic || head[8] != snapFormat || Class(head[9]) != class {
		return 0, fmt.Errorf("%w: header %x", ErrBadSnapshot, head[:10])
	}
	h := header{class: class, applied: binary.BigEndian.Uint64(head[10:])}
	for table, more := "", true; more; {
		err := db.Update(func(tx *bbolt.Tx) (err error) {
			table, more, err = in.records(tx, table, &h)
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	if _, err := in.r.ReadByte(); !errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("%w: does not end where it says", ErrBadSnapshot)
	}
	if err := db.learnTables(); err != nil {
		return 0, err
	}
	return h.applied, transact(db.DB, func(tx *bbolt.Tx) error {
		h.boot = headerOf(tx).boot
		return errors.Join(buildIndexes(tx, &h, db.tables), h.write(tx))
	})
}

// snapReader reads a snapshot and computes its checksum.
type snapReader struct {
	r   *bufio.Reader
	sum hash.Hash
}

// records reads up to restoreBatch records into tx. The first of them belong to table. It returns the table that it
// ended in, and whether more records follow.
func (s *snapReader) records(tx *bbolt.Tx, table string, h *header) (string, bool, error) {
	var bucket *bbolt.Bucket
	if table != "" {
		bucket = tx.Bucket([]byte(table))
		bucket.FillPercent = fullPages
	}
	for range restoreBatch {
		tag, err := s.ReadByte()
		if err != nil {
			return "", false, err
		}
		switch {
		case tag == 'E':
			return "", false, s.verify()
		case tag == 'T':
			var name []byte
			if name, err = s.field(); err == nil {
				table = string(name)
				bucket, err = s.table(tx, name)
			}
		case tag == 'R' && bucket != nil:
			err = s.record(bucket, table, h)
		default:
			err = fmt.Errorf("%w: tag %q", ErrBadSnapshot, tag)
		}
		if err != nil {
			return "", false, err
		}
	}
	return table, true, nil
}

func (s *snapReader) table(tx *bbolt.Tx, name []byte) (*bbolt.Bucket, error) {
	bucket, err := tx.CreateBucket(name)
	if err != nil {
		return nil, fmt.Errorf("%w: table %q: %w", ErrBadSnapshot, name, err)
	}
	bucket.FillPercent = fullPages // records arrive in order
	return bucket, nil
}

func (s *snapReader) record(bucket *bbolt.Bucket, table string, h *header) error {
	k, err := s.field()
	if err != nil {
		return err
	}
	v, err := s.field()
	if err != nil {
		return err
	}
	if bucket.Get(k) != nil {
		return fmt.Errorf("%w: record %s/%q stands twice", ErrBadSnapshot, table, k)
	}
	v = sealValue(table, k, v)
	if err := bucket.Put(k, v); err != nil {
		return fmt.Errorf("%w: record %s/%q: %w", ErrBadSnapshot, table, k, err)
	}
	h.add(v)
	return nil
}

func (s *snapReader) verify() error {
	want, got := s.sum.Sum(nil), make([]byte, sha256.Size)
	if _, err := io.ReadFull(s.r, got); err != nil {
		return fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	if !bytes.Equal(want, got) {
		return fmt.Errorf("%w: checksum", ErrBadSnapshot)
	}
	return nil
}

func (s *snapReader) field() ([]byte, error) {
	n, err := binary.ReadUvarint(s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	if n > maxSnapField {
		return nil, fmt.Errorf("%w: field of %d bytes", ErrBadSnapshot, n)
	}
	out := make([]byte, n)
	return out, s.full(out)
}

func (s *snapReader) full(p []byte) error {
	if _, err := io.ReadFull(s.r, p); err != nil {
		return fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	s.sum.Write(p)
	return nil
}

// ReadByte makes snapReader an io.ByteReader.
func (s *snapReader) ReadByte() (byte, error) {
	b, err := s.r.ReadByte()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	s.sum.Write([]byte{b})
	return b, nil
}
