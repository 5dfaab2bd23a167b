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
	return h
}

// Digest is the MD5 of one message. It is for one goroutine, and must be closed.
type Digest struct {
	h     *Hasher
	state state // of the bytes up to hashed; it belongs to whoever has set busy

	// ring has the backlog: byte i of the message is at i modulo its size. It is nil while bytes are hashed at once.
	ring *[backlogSize]byte

	// Hasher.mu guards the fields below.
	hashed, written int64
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
	if d.ring == nil {
		p = d.hashOrLag(p)
	}
	for len(p) > 0 {
		at := int(d.written % backlogSize)
		n := min(len(p), backlogSize-at, turn)
		d.catchUp(int64(backlogSize - n))
		copy(d.ring[at:], p[:n])
		d.h.mu.Lock()
		d.written += int64(n)
		d.h.mu.Unlock()
		p = p[n:]
	}
	return size, nil
}

// hashOrLag hashes p at once if the digest is the only one, because the copy into a backlog would gain nothing. Otherwise it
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
		d.ring = h.rings.Get().(*[backlogSize]byte) //nolint:forcetypeassert // the pool has nothing else
		h.lagging = append(h.lagging, d)
	}
	h.mu.Unlock()
	if d.ring != nil {
		return p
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

// catchUp hashes until at most so many bytes are left in the backlog. That is no less than a block but for one byte.
func (d *Digest) catchUp(left int64) {
	h := d.h
	h.mu.Lock()
	defer h.mu.Unlock()
	for d.written-d.hashed > left {
		if d.busy {
			h.turned.Wait()
		} else {
			h.turnLocked(d)
		}
	}
}

// readyLocked returns the whole blocks at the beginning of the backlog, for one turn.
func (d *Digest) readyLocked() []byte {
	at := d.hashed % backlogSize
	n := min(d.written-d.hashed, backlogSize-at, turn)
	return d.ring[at : at+n&^(md5.BlockSize-1)]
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
	h.kernel.hash(taken, n)
	h.mu.Lock()
	for _, l := range taken {
		l.of.busy, l.of.hashed = false, l.of.hashed+int64(n)
	}
	h.turned.Broadcast()
}

// Sum returns the MD5 of what was written. The later it is called, the more of the work other digests have done.
func (d *Digest) Sum() []byte {
	if d.ring != nil {
		d.catchUp(md5.BlockSize - 1)
		d.leave()
	}
	return d.state.sum()
}

// leave gives the backlog up, and hashes what is left of it if that is less than a block.
func (d *Digest) leave() {
	h := d.h
	h.mu.Lock()
	for d.busy {
		h.turned.Wait()
	}
	h.lagging = slices.DeleteFunc(h.lagging, func(other *Digest) bool { return other == d })
	h.mu.Unlock()
	if left := d.written - d.hashed; left < md5.BlockSize {
		d.state.write(d.ring[d.hashed%backlogSize:][:left])
		d.hashed = d.written
	}
	h.rings.Put(d.ring)
	d.ring = nil
}

// Close releases the digest's memory. The digest cannot be used afterwards.
func (d *Digest) Close() {
	if d.ring != nil {
		d.leave()
	}
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	d.h.open--
}
