package qlog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
)

// Config has everything that an owner needs to open a volume's log.
type Config struct {
	Volume     fsm.VolumeID
	Generation uint64       // generation of the attachment, at least 1
	Self       fsm.NodeID   // this node: it always keeps a copy, which counts only if it is one of Replicas
	Replicas   []fsm.NodeID // the 1 to 5 nodes that keep the log; Change replaces them
	Store      *Store       // this node's store
	Dial       func(ctx context.Context, node fsm.NodeID) (net.Conn, error)
	From       uint64 // first sequence number that is not in the volume's checkpoint; 0 means 1
	// Clean says that no record from From on can have been synced. Copies without any memory then count too. Otherwise
	// they count only for a log that was never written. If they always counted, a node whose disk was replaced could
	// outvote the one with the records.
	Clean bool
	Log   *slog.Logger
	Rand  io.Reader // nil: crypto/rand

	retry time.Duration // longest pause between two attempts to reach a copy; 0: 1 s
	rest  time.Duration // of links; 0: restFor
}

func (c *Config) check() error {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.retry == 0 {
		c.retry = time.Second
	}
	if c.rest == 0 {
		c.rest = restFor
	}
	c.From = max(c.From, 1)
	sorted := slices.Sorted(slices.Values(c.Replicas))
	if c.Generation == 0 || c.Generation >= 1<<63 || c.Self == "" || c.Store == nil || len(sorted) == 0 || len(sorted) > 5 || len(slices.Compact(sorted)) != len(c.Replicas) {
		return fmt.Errorf("open the log of %s: needs a generation, this node, its store and 1 to 5 different replicas, not %d, %q and %q",
			c.Volume, c.Generation, c.Self, c.Replicas)
	}
	return nil
}

// Log is a volume's log, used by its owner. Its methods are safe for concurrent use.
type Log struct {
	cfg    Config
	r      *replica
	s      *session
	opened uint64 // sequence number of the record with which this owner opened the log
	syncer *syncer
	peers  atomic.Pointer[[]*link] // the copies on other nodes; replaced as a whole, under mu
	self   atomic.Bool             // this node is one of the replicas, or is becoming one

	ctx    context.Context // ends with Close, or when the log is lost
	cancel context.CancelFunc
	done   sync.WaitGroup
	lost   chan struct{}

	mending  sync.Mutex // held while a record is fetched: one at a time
	changing sync.Mutex // held by Change

	flushedNow atomic.Uint64
	throttled  atomic.Int64 // bytes appended as of the last check for throttling
	rhythm     rhythm

	mu       sync.Mutex   // guards the fields below, and those of the links
	replicas []fsm.NodeID // a majority of them has every flushed record
	next     []fsm.NodeID // not nil while a change is being recorded: a majority of them has these records as well
	voting   voter        // this node's copy
	want     uint64       // highest sequence number that a caller waits for
	flushed  uint64       // synced up to this sequence number
	stalled  time.Time    // while a caller waits: when flushed last grew, or when the wait began; else zero
	changed  chan struct{}
	err      error
}

// voter is what an owner knows about one copy.
type voter struct {
	votes  bool   // its syncs count for the majority
	member bool   // it is durably a member: see report
	owes   uint64 // what was flushed when it last connected
	acked  uint64
	since  time.Time // time of its last progress while a sync is outstanding or it is down; else zero
	cause  error     // why it is down, or was down the last time if it has not answered since
}

// ask records that the copy was asked to sync up to want.
func (v *voter) ask(want uint64) {
	if v.since.IsZero() && v.acked < want {
		v.since = time.Now()
	}
}

// answer records that the copy has synced up to seq, while want is outstanding.
func (v *voter) answer(seq, want uint64) {
	v.acked = max(v.acked, seq)
	v.since = time.Time{}
	v.ask(want)
}

const (
	lagLimit    = 64 << 20 // how many bytes the majority of copies may be behind before appends are slowed down
	lagPause    = 20 * time.Millisecond
	paceQuantum = 1 << 20
)

// Append adds a record and returns its position in this node's copy. The record is not yet synced and is still being
// sent to the other copies. Append does not keep data.
//
// It never waits for a sync. While most of the reachable copies are far behind, each call is delayed by up to 20 ms, and by
// up to 200 ms for a copy that Change is filling. It returns ErrFenced, ErrFailed, vfs.ErrNoSpace (nothing was added)
// or ErrClosed.
func (l *Log) Append(kind Kind, off, length int64, data []byte) (Position, error) {
	if kind == opened || off < 0 || length < 0 || len(data) > MaxData || (len(data) > 0 && int64(len(data)) != length) {
		return Position{}, fmt.Errorf("append kind %d, %d bytes at %d with %d bytes of data: out of range", kind, length, off, len(data))
	}
	at, err := l.append(kind, off, length, data)
	if err != nil {
		return Position{}, err
	}
	if l.rhythm.expects(at.Seq) {
		l.ask(at.Seq)
	}
	l.offer(int64(len(data)) + headerSize)
	l.pace(int64(len(data)) + headerSize)
	return at, nil
}

func (l *Log) append(kind Kind, off, length int64, data []byte) (Position, error) {
	room := l.cfg.Store.pool.get()
	defer l.cfg.Store.pool.put(room)
	h := header{kind: kind, flushed: l.flushedNow.Load(), offset: off, length: length}
	at, err := l.r.appendOne(l.s, h, data, room[:])
	if err == nil {
		return at, nil
	}
	if errors.Is(err, ErrFailed) || errors.Is(err, ErrFenced) || errors.Is(err, ErrClosed) {
		l.lose(err)
		return Position{}, l.Err()
	}
	return Position{}, err
}

// ReadAt reads len(p) bytes of a record's data from skip on. If they are damaged on this node's disk, it repairs them
// from another copy. It returns ErrCut or ErrCorrupt.
func (l *Log) ReadAt(p []byte, at Position, skip int64) error {
	err := l.r.readAt(p, at, skip, l.cfg.Store.pool)
	if !errors.Is(err, errHole) {
		return err
	}
	ctx, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	if err := l.mend(ctx, at.Seq); err != nil {
		return err
	}
	return l.r.readAt(p, at, skip, l.cfg.Store.pool)
}

// Sync returns when a majority of the replicas has synced every record whose Append returned before the call.
// Concurrent callers share a sync. It returns ctx's error (with ErrNoQuorum), ErrFenced, ErrFailed or ErrClosed.
func (l *Log) Sync(ctx context.Context) error {
	seq := l.r.end() - 1
	l.mu.Lock()
	l.rhythm.flush(seq)
	l.mu.Unlock()
	return l.syncTo(ctx, seq)
}

func (l *Log) syncTo(ctx context.Context, seq uint64) error {
	l.ask(seq)
	return l.await(ctx, func() bool { return l.flushed >= seq })
}

// ask has the copies sync up to seq, unless they were asked already.
func (l *Log) ask(seq uint64) {
	l.mu.Lock()
	asks := seq > l.want
	if asks {
		l.wantLocked(seq)
	}
	l.mu.Unlock()
	if asks {
		l.askAll(seq)
	}
}

// wantLocked records that a caller waits for seq.
func (l *Log) wantLocked(seq uint64) {
	if l.want <= l.flushed {
		l.stalled = time.Now()
	}
	l.want = seq
	l.voting.ask(seq)
	for _, k := range l.links() {
		k.ask(seq)
	}
}

// askAll asks every copy to sync up to seq.
func (l *Log) askAll(seq uint64) {
	if l.self.Load() {
		l.syncer.ask(seq)
	}
	l.hurry() // last, because Go runs the goroutine that was woken last first, and the way to another node is the longer one
}

// await waits until ok returns true. It calls ok under the lock.
func (l *Log) await(ctx context.Context, ok func() bool) error {
	for {
		l.mu.Lock()
		reached, err, changed := ok(), l.err, l.changed
		l.mu.Unlock()
		switch {
		case err != nil:
			return err
		case reached:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: volume %s, waiting for %s: %w", ErrNoQuorum, l.cfg.Volume, l.behind(), context.Cause(ctx))
		}
	}
}

// behind names the copies that have not synced the wanted records.
func (l *Log) behind() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var names []fsm.NodeID
	for _, node := range l.replicas {
		if v := l.voterOf(node); !v.votes || v.acked < l.want {
			names = append(names, node)
		}
	}
	for _, node := range l.next {
		if v := l.voterOf(node); !slices.Contains(l.replicas, node) && v.acked < l.want {
			names = append(names, node)
		}
	}
	return fmt.Sprint(names)
}

// Cut removes the records before the given sequence number, because they are in a checkpoint. This node's copy removes
// whole segments at once, and the others do so when they are told.
func (l *Log) Cut(ctx context.Context, before uint64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.r.cut(l.s, before); err != nil {
		return err
	}
	for _, k := range l.links() {
		k.nudge()
	}
	return nil
}

// Flushed returns the last sequence number that a majority has synced.
func (l *Log) Flushed() uint64 { return l.flushedNow.Load() }

// Lost returns a channel that is closed when this owner can never append or sync again. Err returns the reason. It
// stays open while a majority is only out of reach.
func (l *Log) Lost() <-chan struct{} { return l.lost }

// Err returns the reason for which the log is lost, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// lose ends this owner's work for good.
func (l *Log) lose(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return
	}
	l.err = err
	if !errors.Is(err, ErrClosed) {
		l.cfg.Log.Warn("this node lost ownership of a volume log", "volume", l.cfg.Volume, "generation", l.cfg.Generation, "err", err)
	}
	close(l.lost)
	l.cancel()
	l.broadcast()
}

// Close releases the log. It does not sync.
func (l *Log) Close() error {
	l.lose(ErrClosed)
	l.done.Wait()
	return l.r.release(l.s)
}

func (l *Log) broadcast() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// localSynced is called by the syncer of this node's copy.
func (l *Log) localSynced(seq uint64, err error) {
	if err != nil {
		l.lose(err)
		return
	}
	l.mu.Lock()
	l.voting.answer(seq, l.want)
	l.count()
	l.broadcast() // even if the majority did not need this copy: see link.synced
	admit := l.due(&l.voting)
	l.mu.Unlock()
	if !admit {
		return
	}
	if err := l.r.admit(l.s); err != nil {
		l.lose(err)
		return
	}
	l.mu.Lock()
	l.voting.member, l.voting.votes = true, true
	l.count()
	l.broadcast()
	l.mu.Unlock()
}

// pace slows down appends while the reachable copies that form the majority are far behind.
func (l *Log) pace(added int64) {
	if l.throttled.Add(added) < paceQuantum {
		return
	}
	l.yield(l.throttled.Swap(0))
	end := l.r.appendedBytes()
	l.mu.Lock()
	lag, changed := l.lag(end), l.changed
	l.mu.Unlock()
	if lag <= lagLimit {
		return
	}
	timer := time.NewTimer(lagPause)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-l.ctx.Done():
	}
}
