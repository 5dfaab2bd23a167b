// Package multimd5 computes the MD5 of several uploads at once, in the lanes of vector registers (multi-buffer hashing). Each step
// of MD5 needs the result of the one before, so one message leaves most of a processor idle, and eight take hardly longer.
//
// Uploads never wait for each other's bytes. Each leaves what it has received in a backlog. The one whose backlog is full, or
// that needs its sum, does the hashing, and takes the backlogs of the others along.
package multimd5

import (
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"slices"
	"sync"
)

const (
	lanes = 8
	// backlogSize is what an upload reads in one go on three nodes: a band of the blob layer. With less, the others would run out
	// of bytes meanwhile.
	backlogSize = 1 << 20
	// maxBacklogs bounds the memory. Further uploads hash their bytes at once.
	maxBacklogs = 2 * lanes
	// turn is how much is hashed before the lanes are filled anew, and so the longest that an upload waits for another.
	turn = 64 << 10
)

// Hasher hashes the messages of its digests together.
type Hasher struct {
	kernel kernel // nil if the processor has none
	single kernel // for one message; nil if crypto/md5 is faster
	rings  sync.Pool

	mu      sync.Mutex // guards what is below, and the fields of the digests that say so
	turned  sync.Cond  // a turn has ended
	open    int        // digests
	lagging []*Digest  // those with a backlog
}

// New returns a Hasher with the fastest instructions that the processor has.
func New() *Hasher {
	h := &Hasher{rings: sync.Pool{New: func() any { return new([backlogSize]byte) }}}
	h.turned.L = &h.mu
	if all := kernels(); len(all) > 0 {
		h.kernel = all[0]
	}
	if k := singleKernel(); k != nil && !k.slow() {
		h.single = k
	}
	return h
}

// hash hashes the first n bytes of each lane, which are whole blocks.
func (h *Hasher) hash(taken []lane, n int) {
	switch {
	case len(taken) > 1:
		h.kernel.hash(taken, n)
	case h.single != nil:
		h.single.hash(taken, n)
	default:
		taken[0].of.state.write(taken[0].blocks[:n])
	}
}

// Digest is the MD5 of one message. It is for one goroutine, and must be closed.
type Digest struct {
	h     *Hasher
	state state // of the bytes up to hashed; it belongs to whoever has set busy
	lags  bool  // it has a backlog; otherwise bytes are hashed at once
	// ring has the bytes that Write has added to the backlog: byte i of the message is at i modulo its size. It is nil until there are any.
	ring *[backlogSize]byte
	tail []byte // the incomplete block behind the backlog

	// Hasher.mu guards the fields below.
	backlog         [][]byte // whole blocks
	hashed, written int64    // written is the end of the backlog
	busy            bool
}

// Begin returns the digest of an empty message.
func (h *Hasher) Begin() *Digest {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open++
	return &Digest{h: h, state: newState()}
}

// Write appends p to the message. It never fails.
func (d *Digest) Write(p []byte) (int, error) {
	size := len(p)
	if !d.lags {
		p = d.hashOrLag(p)
	}
	if len(p) > 0 && d.ring == nil {
		d.ring = d.h.rings.Get().(*[backlogSize]byte) //nolint:forcetypeassert // the pool has nothing else
	}
	for len(p) > 0 {
		at := int(d.written % backlogSize)
		n := min(len(d.tail)+len(p), backlogSize-at, turn)
		d.catchUp(d.written + int64(n) - backlogSize)
		room := d.ring[at : at+n]
		old := copy(room, d.tail)
		p = p[copy(room[old:], p):]
		d.tail = nil
		d.enqueue(room)
	}
	return size, nil
}

// Lend is Write without a copy. The bytes of p must not change until Return or Close. Long pieces are hashed faster than short ones.
func (d *Digest) Lend(p []byte) {
	if !d.lags {
		p = d.hashOrLag(p)
	}
	if len(d.tail) > 0 {
		n := min(len(p), md5.BlockSize-len(d.tail))
		d.enqueue(slices.Concat(d.tail, p[:n]))
		p = p[n:]
	}
	if len(p) > 0 {
		d.enqueue(p)
	}
}

// Return ends the loan of the first n bytes of the message.
func (d *Digest) Return(n int64) {
	if !d.lags {
		return
	}
	if n > d.written {
		d.tail = slices.Clone(d.tail)
	}
	d.catchUp(min(n, d.written))
}

// enqueue adds the whole blocks of p to the backlog, and makes the rest the tail.
func (d *Digest) enqueue(p []byte) {
	n := len(p) &^ (md5.BlockSize - 1)
	if d.tail = p[n:]; n == 0 {
		return
	}
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	d.written += int64(n)
	if last := len(d.backlog) - 1; last >= 0 && follows(p[:n], d.backlog[last]) {
		d.backlog[last] = d.backlog[last][:len(d.backlog[last])+n]
	} else {
		d.backlog = append(d.backlog, p[:n])
	}
}

// follows reports whether p lies directly behind before, in the same array.
func follows(p, before []byte) bool {
	behind := before[len(before):cap(before)]
	return len(behind) >= len(p) && &behind[0] == &p[0]
}

// hashOrLag hashes p at once if the digest is the only one, because a backlog would gain nothing. Otherwise it
// gives the digest a backlog, and returns the bytes for it.
func (d *Digest) hashOrLag(p []byte) []byte {
	h := d.h
	// A backlog begins with a block, so that its end does not divide one.
	head := min(len(p), int(-d.written&(md5.BlockSize-1)))
	d.hashNow(p[:head])
	if p = p[head:]; len(p) == 0 {
		return nil
	}
	h.mu.Lock()
	if h.kernel != nil && h.open > 1 && len(h.lagging) < maxBacklogs {
		d.lags, h.lagging = true, append(h.lagging, d)
	}
	h.mu.Unlock()
	if d.lags {
		return p
	}
	for len(p) >= md5.BlockSize { // in turns, because nothing can interrupt assembly
		n := min(len(p), turn) &^ (md5.BlockSize - 1)
		h.hash([]lane{{d, p}}, n)
		d.written, p = d.written+int64(n), p[n:]
	}
	d.hashNow(p)
	return nil
}

// hashNow is for a digest without a backlog, which no other goroutine knows.
func (d *Digest) hashNow(p []byte) {
	d.state.write(p)
	d.written += int64(len(p))
	d.hashed = d.written
}

// catchUp hashes the backlog up to a position in the message.
func (d *Digest) catchUp(to int64) {
	h := d.h
	h.mu.Lock()
	defer h.mu.Unlock()
	for d.hashed < to {
		if d.busy {
			h.turned.Wait()
		} else {
			h.turnLocked(d)
		}
	}
}

// readyLocked returns the beginning of the backlog, for one turn.
func (d *Digest) readyLocked() []byte {
	if len(d.backlog) == 0 {
		return nil
	}
	return d.backlog[0][:min(len(d.backlog[0]), turn)]
}

// turnLocked hashes a part of the backlog of first, and as much of the longest other ones. It unlocks h.mu meanwhile.
func (h *Hasher) turnLocked(first *Digest) {
	slices.SortFunc(h.lagging, func(a, b *Digest) int { return int((b.written - b.hashed) - (a.written - a.hashed)) })
	var room [lanes]lane
	taken := append(room[:0], lane{first, first.readyLocked()})
	n := len(taken[0].blocks)
	for _, d := range h.lagging {
		if blocks := d.readyLocked(); d != first && !d.busy && len(blocks) > 0 && len(taken) < lanes {
			taken, n = append(taken, lane{d, blocks}), min(n, len(blocks))
		}
	}
	for _, l := range taken {
		l.of.busy = true
	}
	h.mu.Unlock()
	h.hash(taken, n)
	h.mu.Lock()
	for _, l := range taken {
		d := l.of
		d.busy, d.hashed = false, d.hashed+int64(n)
		if d.backlog[0] = d.backlog[0][n:]; len(d.backlog[0]) == 0 {
			d.backlog = d.backlog[1:]
		}
	}
	h.turned.Broadcast()
}

// Sum returns the MD5 of what was written. The later it is called, the more of the work other digests have done.
func (d *Digest) Sum() []byte {
	if d.lags {
		d.catchUp(d.written)
		d.leave()
	}
	return d.state.sum()
}

// leave gives the backlog up. If that is empty, it hashes the tail.
func (d *Digest) leave() {
	h := d.h
	h.mu.Lock()
	for d.busy {
		h.turned.Wait()
	}
	h.lagging = slices.DeleteFunc(h.lagging, func(other *Digest) bool { return other == d })
	h.mu.Unlock()
	if len(d.backlog) == 0 {
		d.hashNow(d.tail)
	}
	if d.ring != nil {
		h.rings.Put(d.ring)
	}
	d.lags, d.ring, d.tail, d.backlog = false, nil, nil, nil
}

// Close releases the digest's memory. The digest cannot be used afterwards.
func (d *Digest) Close() {
	if d.lags {
		d.leave()
	}
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	d.h.open--
}
