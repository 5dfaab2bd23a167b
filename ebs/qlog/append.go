package qlog

import (
	"errors"
	"fmt"
	"path"

	"hive/internal/vfs"
)

// room returns the segment for a record of span bytes. It creates a new segment when the last one is full.
func (r *replica) room(span int) (*segment, error) {
	if n := len(r.segs); n > 0 {
		s := r.segs[n-1]
		if len(s.offs) == 0 || int64(s.end)+int64(span) <= r.size {
			return s, nil
		}
	}
	nonce, err := r.nonce()
	if err != nil {
		return nil, err
	}
	fh := fileHeader{r.number + 1, nonce, r.next}
	f, reused, err := r.create(path.Join(r.dir, segmentName(fh.number)))
	if err != nil {
		return nil, r.writeError(err)
	}
	r.number, r.unnamed = fh.number, true
	if _, err := f.WriteAt(fh.bytes(), 0); err != nil { // writes are tried again on a full disk, and must not leave empty files each time
		return nil, errors.Join(r.writeError(err), f.Close(), r.fs.Remove(path.Join(r.dir, segmentName(fh.number))))
	}
	s := &segment{fileHeader: fh, f: f, end: recordsAt, edits: 1, reused: reused}
	r.segs = append(r.segs, s)
	r.publish()
	return s, nil
}

// writeError makes every write error final, except that of a full disk.
func (r *replica) writeError(err error) error {
	if errors.Is(err, vfs.ErrNoSpace) {
		return fmt.Errorf("write the log of %s: %w", r.volume, err)
	}
	return r.fail(err)
}

// kinds says whether any records have data or come from a guest. The limits of disk space depend on it.
type kinds struct{ data, guest bool }

func kindsOf(headers ...header) (k kinds) {
	for i := range headers {
		k.data = k.data || headers[i].kind == Write
		k.guest = k.guest || headers[i].kind == Write || headers[i].kind == Zero || headers[i].kind == Trim
	}
	return k
}

// fits refuses records of a guest for which the disk has no room. Other records are small and may use the reserve.
// Otherwise no volume could be opened and no snapshot taken on a full disk.
func (r *replica) fits(k kinds, n int64) error {
	if !k.guest {
		return nil
	}
	if err := r.fs.fits(n, k.data); err != nil {
		return fmt.Errorf("write the log of %s: %w", r.volume, err)
	}
	return nil
}

// copyMax is the most data that is copied behind its header, because that costs less than a write of two parts.
const copyMax = 8 << 10

// appendOne appends one record for the owner on this node, at the end and under the owner's term. head has room for the
// header, its table and small data. Large data is written directly from the caller's buffer.
func (r *replica) appendOne(s *session, h header, data, head []byte) (Position, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.check(s); err != nil {
		return Position{}, err
	}
	h.seq, h.term, h.data = r.next, s.term, uint32(len(data))
	h.flushed = min(h.flushed, h.seq-1)
	if h.kind == opened {
		before := r.lastTerm()
		h.offset, h.length = int64(before.gen), int64(before.inc)
	}
	if err := r.fits(kindsOf(h), int64(h.span())); err != nil {
		return Position{}, err
	}
	seg, err := r.room(h.span())
	if err != nil {
		return Position{}, err
	}
	head = head[:h.dataAt()]
	h.put(head, data)
	h.stamp(head, seg.nonce, seg.end)
	if len(data) <= copyMax {
		head, data = append(head, data...), nil
	}
	if err := r.write(seg, head, data); err != nil {
		return Position{}, r.writeError(err)
	}
	at := Position{h.seq, seg.number, seg.end, h.data}
	r.appended(seg, &h)
	return at, nil
}

// appended adds a record that has been written to the index.
func (r *replica) appended(seg *segment, h *header) {
	seg.offs = append(seg.offs, seg.end)
	seg.end += uint32(h.span())
	seg.edits++
	r.next++
	r.bytes.Add(int64(h.span()))
	r.hold(int64(h.span()))
	r.account(h)
}

// appendAll appends records that came from another node. Each keeps the term of the owner that wrote it. appendAll
// changes the checksums in b.
func (r *replica) appendAll(s *session, b []byte) error {
	headers, err := parseAll(b)
	if err != nil {
		return err
	}
	if err := r.fits(kindsOf(headers...), int64(len(b))); err != nil {
		return err
	}
	return r.appendParsed(s, headers, b)
}

// complete is appendAll for an owner that is opening the log. It may use the space that is kept for checkpoints,
// because no checkpoint is possible without these records.
func (r *replica) complete(s *session, b []byte) error {
	headers, err := parseAll(b)
	if err != nil {
		return err
	}
	if err := r.fits(kinds{guest: true}, int64(len(b))); err != nil {
		return err
	}
	return r.appendParsed(s, headers, b)
}

func (r *replica) appendParsed(s *session, headers []header, b []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.check(s); err != nil {
		return err
	}
	if len(r.holes) > 0 {
		return fmt.Errorf("%w: records for a log that lacks record %d", errWire, r.holes[0].first)
	}
	for i := range headers {
		if h := &headers[i]; h.seq != r.next+uint64(i) || h.term.compare(s.term) > 0 || h.term.compare(r.lastTerm()) < 0 {
			return fmt.Errorf("%w: record %d of generation %d does not follow record %d", errWire, h.seq, h.term.gen, r.next-1)
		}
	}
	for len(headers) > 0 {
		n, size, err := r.appendSome(headers, b)
		if err != nil {
			return err
		}
		headers, b = headers[n:], b[size:]
	}
	return nil
}

// appendSome writes as many records as fit into one segment with a single write.
func (r *replica) appendSome(headers []header, b []byte) (n, size int, err error) {
	seg, err := r.room(headers[0].span())
	if err != nil {
		return 0, 0, err
	}
	for i := range headers {
		span := headers[i].span()
		if n > 0 && int64(seg.end)+int64(size+span) > r.size {
			break
		}
		headers[i].stamp(b[size:], seg.nonce, seg.end+uint32(size))
		n, size = n+1, size+span
	}
	if err := r.write(seg, b[:size], nil); err != nil {
		return 0, 0, r.writeError(err)
	}
	for i := range headers[:n] {
		r.appended(seg, &headers[i])
	}
	return n, size, nil
}

// parseAll verifies a sequence of records in the form in which nodes exchange them.
func parseAll(b []byte) (headers []header, err error) {
	for at := 0; at < len(b); {
		h, err := parse(b[at:], 0, 0)
		if err != nil || len(b)-at < h.span() {
			return nil, fmt.Errorf("%w: no record at byte %d of %d", errWire, at, len(b))
		}
		if _, whole := h.dataOf(b[at:]); !whole {
			return nil, fmt.Errorf("%w: the data of record %d does not match its checksum", errWire, h.seq)
		}
		headers = append(headers, h)
		at += h.span()
	}
	return headers, nil
}

// sync makes the log durable up to its present end and records that. It returns that end.
func (r *replica) sync(s *session) (uint64, error) {
	r.syncMu.Lock()
	defer r.syncMu.Unlock()
	work, err := r.beginSync(s)
	if err != nil {
		return 0, err
	}
	err = work.do(r)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		return 0, r.fail(err)
	}
	r.covered(work)
	if err := r.check(s); err != nil {
		return 0, err
	}
	if work.seq > r.synced {
		r.synced = work.seq
		if err := r.state.note(work.term, work.seq); err != nil {
			return 0, r.fail(err)
		}
	}
	return work.seq, nil
}

func (r *replica) beginSync(s *session) (syncWork, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.check(s); err != nil {
		return syncWork{}, err
	}
	if err := r.writeAhead(); err != nil {
		return syncWork{}, r.fail(fmt.Errorf("preallocate log space: %w", err))
	}
	return r.unsynced(), nil
}

// syncWork is the work of one sync, determined before it begins.
type syncWork struct {
	seq     uint64
	term    term
	segs    []*segment
	edits   []uint64
	unnamed bool
}

func (r *replica) unsynced() syncWork {
	w := syncWork{seq: r.next - 1, term: r.lastTerm(), unnamed: r.unnamed}
	for _, s := range r.segs {
		if s.edits > s.synced {
			w.segs, w.edits = append(w.segs, s), append(w.edits, s.edits)
		}
	}
	r.unnamed = false
	return w
}

// do syncs the segments, oldest first, so that a power failure in between leaves a prefix of the log.
func (w *syncWork) do(r *replica) error {
	for _, s := range w.segs {
		if err := s.f.Datasync(); err != nil {
			return fmt.Errorf("sync %s: %w", segmentName(s.number), err)
		}
	}
	if !w.unnamed {
		return nil
	}
	return r.fs.SyncDir(r.dir)
}

// covered records what a sync has made durable.
func (r *replica) covered(w syncWork) {
	for i, s := range w.segs {
		s.synced = max(s.synced, w.edits[i])
	}
}

// settle makes the mark durable. It is called when the copy is idle.
func (r *replica) settle() error {
	r.syncMu.Lock()
	defer r.syncMu.Unlock()
	r.mu.Lock()
	state := r.state
	if state == nil || !state.unsynced || r.failed != nil || r.closed {
		r.mu.Unlock()
		return nil
	}
	state.unsynced = false
	r.mu.Unlock()
	if err := state.f.Datasync(); err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.fail(fmt.Errorf("sync the mark: %w", err))
	}
	return nil
}
