package qlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"hive/fsm"
)

// link keeps a copy on another node in step with the owner's copy. It connects, finds the differences, and streams
// records from the owner's file. A copy that was down is handled like one that is far behind.
type link struct {
	l    *Log
	node fsm.NodeID
	wake chan struct{}
	stop context.CancelFunc // ends run

	resting atomic.Bool // it has sent something within restFor
	surplus atomic.Bool // a majority had synced without this copy when it last answered

	// guarded by l.mu
	voter
	connected bool
	answered  bool  // the copy has synced something on this connection
	sent      int64 // how many of all appended bytes have been sent
	maxLag    int64 // while it catches up for a change: how many bytes it may be behind; else 0
	admit     bool  // the copy has everything that was synced and is to become a member
}

const (
	pingEvery  = patience / 4
	backoffMin = 20 * time.Millisecond
	// refusedMore is a factor: how much longer the owner waits, at most, before it retries a copy that refused records.
	// Each attempt sends the refused records again.
	refusedMore = 5
)

func newLink(l *Log, node fsm.NodeID) *link {
	return &link{l: l, node: node, wake: make(chan struct{}, 1)}
}

// nudge wakes the link because there may be something to send.
func (k *link) nudge() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// run keeps the copy connected until ctx ends or the log is lost. c is nil, or a connection on which the owner's term
// is installed.
func (k *link) run(ctx context.Context, c *client, rep report) {
	log := k.l.cfg.Log.With("volume", k.l.cfg.Volume, "node", k.node)
	wait, said := backoffMin, false
	for ctx.Err() == nil {
		err := error(nil)
		if c == nil {
			c, rep, err = k.open(ctx)
		}
		if c != nil {
			err = k.serve(ctx, c, rep)
			c = nil
		}
		if k.down(err) {
			wait, said = backoffMin, false
		}
		if errors.Is(err, ErrFenced) {
			k.l.lose(err)
			return
		}
		if !said && ctx.Err() == nil {
			log.Warn("log replica is unreachable or rejected the request", "err", err)
			said = true
		}
		pause(ctx, wait)
		longest := k.l.cfg.retry
		if errors.Is(err, errCopy) {
			longest *= refusedMore
		}
		wait = min(2*wait, longest)
	}
}

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// open connects and installs the owner's term again.
func (k *link) open(ctx context.Context) (*client, report, error) {
	c, err := connect(ctx, k.l.cfg.Dial, k.node, k.l.cfg.Volume)
	if err != nil {
		return nil, report{}, err
	}
	release := c.guard(ctx)
	defer release()
	rep, refusedBy, err := c.install(k.l.s.term)
	if err == nil && refusedBy != (term{}) {
		err = fmt.Errorf("%w: volume %s, generation %d on node %s", ErrFenced, k.l.cfg.Volume, refusedBy.gen, k.node)
	}
	if err != nil {
		c.close()
		return nil, report{}, err
	}
	return c, rep, nil
}

// down records why the copy is not connected. It reports whether the copy has synced anything since the last call.
func (k *link) down(err error) (answered bool) {
	k.l.mu.Lock()
	defer k.l.mu.Unlock()
	answered = k.answered
	k.connected, k.answered, k.cause = false, false, err
	if k.since.IsZero() {
		k.since = time.Now()
	}
	return answered
}

// serve brings the copy to the state of the owner's and then streams records, until the connection or ctx ends. It
// closes the connection.
func (k *link) serve(ctx context.Context, c *client, rep report) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	release := c.guard(ctx)
	defer c.close()
	defer release()
	cursor, err := k.reconcile(ctx, c, rep)
	if err != nil {
		return err
	}
	behind, end := k.l.r.bytesFrom(cursor), k.l.r.appendedBytes()
	k.l.mu.Lock()
	k.member, k.acked, k.connected, k.sent, k.admit = rep.member, 0, true, end-behind, false
	k.votes, k.owes = k.votes || rep.member, k.l.flushed
	k.l.broadcast()
	k.l.mu.Unlock()
	heard := make(chan error, 1)
	go func() {
		heard <- k.hear(c)
		cancel()
	}()
	err = k.stream(ctx, c, cursor)
	cancel()
	c.close()
	if other := <-heard; errors.Is(err, context.Canceled) {
		err = other
	}
	return err
}

// reconcile removes records that the owner does not have from the copy, and repairs damaged ones. It returns the first
// sequence number to send.
func (k *link) reconcile(ctx context.Context, c *client, rep report) (uint64, error) {
	mine := k.l.r.tell()
	keep, ok := common(&rep, &mine)
	if !ok {
		base := max(mine.base, min(rep.base, mine.next))
		return base, c.reset(base)
	}
	if err := c.truncate(keep); err != nil {
		return 0, err
	}
	if mine.base > rep.base { // damage in records before base does not matter
		if err := c.wire.send(words(fCut, mine.base)); err != nil {
			return 0, err
		}
	}
	for _, h := range rep.holes {
		first, last := max(h.first, mine.base), min(h.last, keep)
		if first > last {
			continue
		}
		if err := k.fill(ctx, c, first, last); err != nil {
			return 0, err
		}
		k.l.cfg.Log.Info("repaired corrupt records in a log replica", "volume", k.l.cfg.Volume, "node", k.node, "first", first, "last", last)
	}
	return keep + 1, nil
}

func (k *link) fill(ctx context.Context, c *client, first, last uint64) error {
	var buf []byte
	for seq := first; seq <= last; {
		out, n, err := k.l.r.chunk(recordFrame(buf, 0), seq, last, chunkSize)
		if errors.Is(err, errHole) {
			if err := k.l.mend(ctx, seq); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		if _, _, err := c.ask(seal(out, fFill), fDone); err != nil {
			return err
		}
		buf, seq = out, seq+uint64(n)
	}
	return nil
}

// hear processes the copy's responses until the connection ends.
func (k *link) hear(c *client) error {
	for {
		t, payload, err := c.expect(fSynced, fPong, fAdmitted)
		if err != nil {
			return err
		}
		switch t {
		case fSynced:
			n, err := numbers(payload, 1)
			if err != nil {
				return err
			}
			k.synced(n[0])
		case fAdmitted:
			k.l.mu.Lock()
			k.member, k.votes = true, true
			k.l.count()
			k.l.broadcast()
			k.l.mu.Unlock()
		}
	}
}

// synced records up to where the copy is durable.
func (k *link) synced(seq uint64) {
	end := k.l.r.end()
	k.l.mu.Lock()
	defer k.l.mu.Unlock()
	if seq >= end { // that record was never sent
		return
	}
	k.answered, k.cause = true, nil
	k.surplus.Store(seq <= k.l.flushed)
	k.answer(seq, k.l.want)
	k.l.count()
	k.l.broadcast()
	if !k.admit && k.l.due(&k.voter) {
		k.admit = true
		k.nudge()
	}
}

// errands are the things to send besides records.
type errands struct {
	want  uint64
	admit bool
}

func (k *link) errands() errands {
	k.l.mu.Lock()
	defer k.l.mu.Unlock()
	return errands{k.l.want, k.admit}
}

// stream sends records as they are appended, and errands, until ctx ends.
func (k *link) stream(ctx context.Context, c *client, cursor uint64) error {
	ping := time.NewTicker(pingEvery)
	defer ping.Stop()
	rest := time.NewTimer(k.l.cfg.rest)
	defer rest.Stop()
	defer k.resting.Store(false)
	var buf []byte
	out := sender{link: k, wire: c.wire, cursor: cursor}
	for {
		sent, err := out.some(ctx, &buf)
		if err != nil {
			return err
		}
		if sent && !k.resting.Swap(true) {
			rest.Reset(k.l.cfg.rest)
		}
		if sent && out.pressed() {
			if ctx.Err() == nil && len(ping.C) == 0 {
				continue
			}
			k.nudge()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-k.wake:
		case <-rest.C:
			k.resting.Store(false)
		case <-ping.C:
			if err := c.wire.send(words(fPing)); err != nil {
				return err
			}
		}
	}
}

// sender is the state of a connection to a copy.
type sender struct {
	*link
	wire     *wire
	cursor   uint64 // next record to send
	asked    uint64 // the last requested sync
	pending  uint64 // the oldest wanted sync that is not requested yet, if above asked
	cut      uint64
	admitted bool
}

// some sends the next frame, if there is anything to send. Admission and cuts go first, because a busy writer always
// has more records.
func (o *sender) some(ctx context.Context, buf *[]byte) (bool, error) {
	e := o.errands()
	if e.admit && !o.admitted {
		o.admitted = true
		return true, o.wire.send(words(fAdmit))
	}
	if base := o.l.r.begin(); base > o.cut && base <= o.cursor {
		o.cut = base
		return true, o.wire.send(words(fCut, base))
	}
	if end := o.l.r.end(); o.cursor < end {
		return true, o.records(ctx, buf, end-1, e.want)
	}
	if e.want > o.asked && e.want < o.cursor {
		o.asked = e.want
		return true, o.wire.send(words(fAppend, e.want))
	}
	return false, nil
}

// records sends some records. It adds a request to sync if the frame reaches the oldest wanted record: a copy that
// trails a busy writer never reaches the newest.
func (o *sender) records(ctx context.Context, buf *[]byte, last, want uint64) error {
	b, n, err := o.l.r.chunk(recordFrame(*buf, 0), o.cursor, last, chunkSize)
	*buf = b
	if errors.Is(err, errHole) {
		return o.l.mend(ctx, o.cursor)
	}
	if err != nil {
		return err
	}
	if cap(b) > 8*chunkSize {
		*buf = nil // release the memory after a large record
	}
	o.cursor += uint64(n)
	if o.pending <= o.asked {
		o.pending = want
	}
	if o.pending > o.asked && o.pending < o.cursor {
		o.asked = min(want, o.cursor-1)
		binary.LittleEndian.PutUint64(b[frameHeader:], o.asked)
	}
	if err := o.wire.send(seal(b, fAppend)); err != nil {
		return err
	}
	o.l.mu.Lock()
	o.sent += int64(len(b) - frameHeader - 8)
	o.l.mu.Unlock()
	return nil
}
