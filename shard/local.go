package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"hive/fsm"
)

// local executes requests to this node's own disks, from itself and from other nodes.
//
// A shard is on one disk, with all its records, so a lost disk costs only the shards that it had. No file says which disk that is: each
// disk's lookup is in memory and knows its own.
type local struct {
	mend func(Ref)
	gone func(...ID) // called with blobs that were deleted

	buried burials

	placing sync.Map // the first slot of each shard that is being placed, with a channel that closes afterwards

	changing sync.Mutex // held while drives is replaced
	drives   atomic.Pointer[[]*drive]
}

// errNoDisk is the ErrFailed of a node that has lost all its disks.
var errNoDisk error = noDisk{}

type noDisk struct{}

func (noDisk) Error() string        { return "none of the node's disks is available" }
func (noDisk) Is(target error) bool { return target == ErrFailed }

// all returns the open disks. Those that are out of service come last.
func (l *local) all() []*drive {
	if drives := l.drives.Load(); drives != nil {
		return *drives
	}
	return nil
}

// served returns the disks whose shards count as being here.
func (l *local) served() []*drive {
	all := l.all()
	for i, d := range all {
		if d.isOut() {
			return all[:i]
		}
	}
	return all
}

// change replaces the list of disks.
func (l *local) change(to func([]*drive) []*drive) {
	l.changing.Lock()
	defer l.changing.Unlock()
	drives := to(slices.Clone(l.all()))
	slices.SortStableFunc(drives, func(a, b *drive) int {
		out := map[bool]int{true: 1}
		return cmp.Compare(out[a.isOut()], out[b.isOut()])
	})
	l.drives.Store(&drives)
}

// refuses returns the reason for which this node accepts no writes. It is known before the payload is read.
func (l *local) refuses() error {
	cause := errNoDisk
	for _, d := range l.served() {
		err := d.refuses()
		if err == nil {
			return nil
		}
		cause = err
	}
	return cause
}

// answers returns an error if every disk hangs.
func (l *local) answers() error {
	var cause error
	for _, d := range l.served() {
		err := d.watch.Err(false)
		if err == nil {
			return nil
		}
		cause = err
	}
	return cause
}

// wait runs fn and returns its error, or earlier an error if a disk hangs.
func (l *local) wait(ctx context.Context, fn func() error) error {
	for _, d := range l.all() {
		inner := fn
		fn = func() error { return d.watch.Wait(ctx, true, inner) }
	}
	return fn()
}

// put stores a record. It retains the record's buffer if the disk does not finish in time.
func (l *local) put(ctx context.Context, p *Put) error { return l.putBeside(ctx, p, nil) }

// putAll stores records with one sync. They go to one disk: the next batch goes to another if this one is busy.
func (l *local) putAll(ctx context.Context, all []*Put) error {
	var to *drive
	for _, p := range all {
		d, fresh, err := l.place(p, nil)
		if err != nil {
			return err
		}
		if to != nil && d != to && !fresh {
			return fmt.Errorf("shard %d of %v is on a different disk than its batch: %w", p.shard, p.id, fsm.ErrInvalid)
		}
		to = cmp.Or(to, d)
	}
	return to.store(ctx, all...)
}

// putBeside is like put, but does not use one of the disks.
func (l *local) putBeside(ctx context.Context, p *Put, not *drive) error {
	if p.seq == 0 && len(l.all()) > 1 {
		release, err := l.claim(ctx, slotOf(p.id, p.shard, 0))
		if err != nil {
			return err
		}
		defer release()
	}
	for {
		d, fresh, err := l.place(p, not)
		if err != nil {
			return err
		}
		err = d.store(ctx, p)
		if !fresh || !errors.Is(err, ErrDiskFull) && !errors.Is(err, ErrFailed) {
			return err
		}
		// A new shard can go to another disk. This one is not chosen again: it refuses, or has no room.
		if errors.Is(err, ErrDiskFull) {
			d.room.Store(0)
		}
	}
}

// claim waits until no other write is placing the shard. A handoff and a repair can bring it at the same time, and
// would choose different disks.
func (l *local) claim(ctx context.Context, first slot) (release func(), err error) {
	placed := make(chan struct{})
	for {
		other, taken := l.placing.LoadOrStore(first, placed)
		if !taken {
			return func() { l.placing.Delete(first); close(placed) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// place chooses the disk for a record: the one that has it or the record before it. Otherwise the shard is new here, and goes to the disk
// with the most room for each write that it has to do. fresh reports whether another disk would do as well.
func (l *local) place(p *Put, not *drive) (to *drive, fresh bool, err error) {
	drives := l.served()
	if len(drives) == 1 && drives[0] != not {
		return drives[0], false, drives[0].refuses()
	}
	var follows *drive
	var most int64
	err = errNoDisk
	for _, d := range drives {
		if d == not {
			continue
		}
		if cause := d.refuses(); cause != nil {
			if !errors.Is(err, ErrDiskFull) {
				err = cause
			}
			continue
		}
		_, has := d.lookup(slotOf(p.id, p.shard, p.seq))
		if has && !d.isLeaving() {
			return d, false, nil
		}
		if !has && p.seq > 0 {
			_, has = d.lookup(slotOf(p.id, p.shard, p.seq-1))
		}
		if has && (follows == nil || follows.isLeaving()) {
			follows = d
		}
		if d.isLeaving() {
			continue
		}
		room := d.room.Load()
		if room < int64(p.span()) {
			err = ErrDiskFull
		} else if score := room / int64(1+d.busy.Load()); to == nil || score > most {
			to, most = d, score
		}
	}
	if follows != nil {
		return follows, false, nil
	}
	if to != nil {
		err = nil
	}
	return to, true, err
}

func (l *local) get(g Get) (Pieces, error) {
	r, err := l.open(g)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (l *local) open(g Get) (*diskPieces, error) {
	if g.From < 0 || g.From >= g.To || g.Shard >= maxShards || g.To > int64(maxSeq)*bandSize {
		return nil, fmt.Errorf("bytes %d to %d of shard %d: %w", g.From, g.To, g.Shard, fsm.ErrInvalid)
	}
	if err := l.answers(); err != nil {
		return nil, err
	}
	cause := fmt.Errorf("shard %d of %v: %w", g.Shard, g.Blob, ErrNotFound)
	for _, d := range l.all() { // a disk that is out of service may still be readable
		r, err := d.open(g.Blob, g.Shard, g.From, g.To)
		if err == nil {
			if err = d.watch.Err(false); err == nil {
				return r, nil
			}
			err = errors.Join(err, r.Close())
		}
		if !errors.Is(err, ErrNotFound) {
			cause = err
		}
	}
	return nil, cause
}

func (l *local) delete(ctx context.Context, dels []Deletion) error {
	raw := make([]deletion, len(dels))
	for i, d := range dels {
		raw[i] = deletion{id: d.Ref.ID, shard: d.Shard, k: d.Ref.K, m: d.Ref.M, size: d.Ref.Size}
		if d.Shard == WholeBlob {
			l.buried.add(d.Ref.ID)
			l.gone(d.Ref.ID)
		}
	}
	var errs []error
	drives := l.all()
	for _, d := range drives {
		own := raw
		if len(drives) > 1 {
			own = slices.DeleteFunc(slices.Clone(raw), func(x deletion) bool { found, _ := d.victims(x); return len(found) == 0 })
		}
		switch {
		case d.isOut():
			d.forget(own)
		case len(own) > 0:
			errs = append(errs, d.erase(ctx, own))
		}
	}
	return errors.Join(errs...)
}

func (l *local) held(ctx context.Context, blobs []ID) ([][]Held, error) {
	out := make([][]Held, len(blobs))
	drives := l.served()
	for _, d := range drives {
		if err := d.watch.Err(false); err != nil && len(drives) > 1 && !slices.ContainsFunc(blobs, d.knows) {
			continue // it hangs, and is not needed for the answer
		}
		found := make([][]Held, len(blobs))
		err := d.watch.Do(ctx, false, func() error {
			for i, id := range blobs {
				found[i] = d.holds(id)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		for i := range found {
			out[i] = merge(out[i], found[i])
		}
	}
	return out, nil
}

// merge adds the shards of one disk to those of others. Of two copies it keeps the better one.
func merge(all, more []Held) []Held {
	for _, h := range more {
		i := slices.IndexFunc(all, func(x Held) bool { return x.Shard == h.Shard })
		if i < 0 {
			all = append(all, h)
		} else if h.better(all[i]) {
			all[i] = h
		}
	}
	return all
}

// better reports whether a copy of a shard is preferred to another one.
func (h Held) better(than Held) bool {
	switch {
	case h.Whole != than.Whole:
		return h.Whole
	case h.Hint != than.Hint:
		return than.Hint
	}
	return h.Records > than.Records
}

// shardHeld describes this node's best copy of a shard as the lookups have it, synced or not, and returns its disk. The disk is nil if
// there is none.
func (l *local) shardHeld(id ID, shard uint8) (best Held, on *drive) {
	best.Shard = shard
	for _, d := range l.served() {
		if h, _ := d.shardHeld(id, shard); h.Records > 0 && (on == nil || h.better(best)) {
			best, on = h, d
		}
	}
	return best, on
}

// record reads and verifies a whole record. The caller releases its buffer.
func (l *local) record(ctx context.Context, id slot, from *pools) (*Put, error) {
	if _, d := l.shardHeld(id.id, id.shard()); d != nil {
		var p *Put
		if err := d.watch.Do(ctx, false, func() (err error) { p, err = d.record(id, from); return err }); err != nil {
			return nil, err
		}
		return p, nil
	}
	return nil, fmt.Errorf("record %d of shard %d of %v: %w", id.seq(), id.shard(), id.id, ErrNotFound)
}

// doubled reports whether another disk has a shard too, and is preferred. Both have it when one of them had been away.
func (l *local) doubled(d *drive, id slot) bool {
	best, on := l.shardHeld(id.id, id.shard())
	return on != nil && on != d && best.Whole && on.durable(id.id, id.shard(), best.Records)
}
