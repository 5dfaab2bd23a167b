package ebs

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"hive/ebs/nbd"
	"hive/ebs/qlog"
	"hive/fsm"
	"hive/internal/vfs"
)

// device implements nbd.Device for a volume.
type device struct{ v *volume }

var _ interface {
	nbd.Device
	nbd.Quick
} = device{}

// errnoOf converts an error to the number that the guest sees.
func errnoOf(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNotOwner), errors.Is(err, ErrClosed), errors.Is(err, qlog.ErrFenced), errors.Is(err, qlog.ErrClosed):
		return fmt.Errorf("%w: %w", syscall.ESHUTDOWN, err)
	case errors.Is(err, vfs.ErrNoSpace):
		return fmt.Errorf("%w: %w", syscall.ENOSPC, err)
	case errors.Is(err, ErrInvalid):
		return fmt.Errorf("%w: %w", syscall.EINVAL, err)
	default:
		return fmt.Errorf("%w: %w", syscall.EIO, err)
	}
}

// Size returns the volume's size.
func (d device) Size() int64 { return d.v.size.Load() }

// held returns nil while this node may answer reads.
func (c *Config) held(id fsm.VolumeID) <-chan struct{} {
	if c.Held == nil {
		return nil
	}
	return c.Held(id)
}

// hold waits until this node may answer reads. While it is cut off, another node may already write to the volume.
func (v *volume) hold(ctx context.Context) error {
	for again := v.cfg.held(v.id); again != nil; again = v.cfg.held(v.id) {
		select {
		case <-again:
		case <-v.dead:
			return v.failure()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// ReadAt reads from the cache, the log or the map.
func (d device) ReadAt(ctx context.Context, p []byte, off int64) error {
	if err := d.v.hold(ctx); err != nil {
		return errnoOf(err)
	}
	d.v.countRead(len(p))
	defer d.v.own.took(&d.v.own.readTime, time.Now())
	return errnoOf(d.v.read(ctx, p, off))
}

// WriteAt appends to the log.
func (d device) WriteAt(ctx context.Context, p []byte, off int64, fua bool) error {
	d.v.countWrite(len(p))
	defer d.v.own.took(&d.v.own.writeTime, time.Now())
	return errnoOf(d.v.write(ctx, p, off, fua))
}

// Zero appends one record, whatever n is. It always makes a hole, because allocated zeros would be no safer here.
func (d device) Zero(ctx context.Context, off, n int64, fua, _ bool) error {
	d.v.counts.Zeros.Add(1)
	return errnoOf(d.v.zero(ctx, qlog.Zero, off, n, fua))
}

// Trim makes a range read as zeros. EBS does not promise that, but it is allowed.
func (d device) Trim(ctx context.Context, off, n int64, fua bool) error {
	d.v.counts.Zeros.Add(1)
	return errnoOf(d.v.zero(ctx, qlog.Trim, off, n, fua))
}

// Flush waits until a majority of the log's copies has synced.
func (d device) Flush(ctx context.Context) error { return errnoOf(d.v.sync(ctx)) }

// Extents yields data and holes.
func (d device) Extents(ctx context.Context, off, n int64, yield func(length int64, hole, zero bool) bool) error {
	return errnoOf(d.v.extents(ctx, off, n, func(length int64, data bool) bool { return yield(length, !data, !data) }))
}

// TryRead reads from the cache. It returns false if the cache does not have everything.
func (d device) TryRead(p []byte, off int64) bool {
	if d.v.cfg.held(d.v.id) != nil || !d.v.tryRead(p, off) {
		return false
	}
	d.v.countRead(len(p))
	return true
}

// TryWrite writes if the log has room.
func (d device) TryWrite(p []byte, off int64) bool {
	v := d.v
	if len(p) > writeMax || v.check(off, int64(len(p))) != nil || v.dirty.Load() >= v.cfg.DirtyMax {
		return false
	}
	if v.change(qlog.Write, off, int64(len(p)), p) != nil {
		return false // the caller then uses WriteAt, which returns the cause
	}
	v.begin()
	v.countWrite(len(p))
	return true
}

// exclusive is the device of a volume that has one guest, on this node. The sessions of several guests must check their rights first.
type exclusive struct{ device }

var _ interface {
	nbd.QuickFlusher
	nbd.EarlyFlusher
} = exclusive{}

// TryFlush succeeds if a majority has synced everything already.
func (d exclusive) TryFlush() bool {
	if d.v.failed.Load() || !d.v.log.TrySync() {
		return false
	}
	d.v.counts.Flushes.Observe(time.Duration(d.v.earlySync.Swap(0)).Seconds())
	return true
}

// ClaimFlush asks the log for its prediction.
func (d exclusive) ClaimFlush() bool { return d.v.log.ClaimSync() }

// FlushEarly syncs the log's only copy.
func (d exclusive) FlushEarly() {
	began := time.Now()
	d.v.log.SyncHere()
	d.v.earlySync.Store(int64(time.Since(began)))
}
