package ebs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"hive/ebs/qlog"
	"hive/internal/vfs"
)

// errLogFull is the cause when a write waits because the volume has DirtyMax bytes of log.
var errLogFull = errors.New("the volume's log is full until a checkpoint is written")

// put calls change, and waits if there is no room: the log may have at most DirtyMax bytes, and guests may not use the
// disk's reserve. To a guest the disk appears slow. A write to a builder is refused after a while, because its client
// can try again.
func (v *volume) put(ctx context.Context, kind qlog.Kind, off, n int64, data []byte) error {
	err := errLogFull
	if v.dirty.Load() < v.cfg.DirtyMax {
		if err = v.change(kind, off, n, data); !errors.Is(err, vfs.ErrNoSpace) {
			return err
		}
	}
	defer v.waits.begin(err)()
	if v.builder != "" && errors.Is(err, vfs.ErrNoSpace) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, builderPatience, fmt.Errorf("%w: %w", ErrUnavailable, err))
		defer cancel()
	}
	for {
		if err := v.awaitRoom(ctx); err != nil {
			return err
		}
		if v.dirty.Load() >= v.cfg.DirtyMax {
			continue
		}
		if err := v.change(kind, off, n, data); !errors.Is(err, vfs.ErrNoSpace) {
			return err
		}
	}
}

const (
	// lookForRoom is how often a waiting write checks the disk, because nothing reports space that others have freed.
	lookForRoom = 250 * time.Millisecond
	// builderPatience is how long a write to a builder waits for room.
	builderPatience = time.Minute
)

// awaitRoom waits for a checkpoint or for lookForRoom. There may be room then.
func (v *volume) awaitRoom(ctx context.Context) error {
	v.mu.Lock()
	room, err := v.room, v.err
	v.mu.Unlock()
	if err != nil {
		return err
	}
	v.wake()
	look := time.NewTimer(lookForRoom)
	defer look.Stop()
	select {
	case <-room:
	case <-look.C:
	case <-v.dead:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// waits records since when writes of a volume have been waiting.
type waits struct {
	mu    sync.Mutex // guards what follows
	count int        // number of waiting writes
	since time.Time  // when the first of them began to wait
	cause error
}

// begin counts a write that starts to wait. The caller calls end when the write continues.
func (w *waits) begin(cause error) (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count++; w.count == 1 {
		w.since = time.Now()
	}
	w.cause = cause
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.count--
		w.since = time.Now() // there was progress: the others have waited without any only since now
	}
}

// any reports whether a write is waiting.
func (w *waits) any() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count > 0
}

// told returns since when there has been no progress, and the cause. The time is zero when no write waits.
func (w *waits) told() (time.Time, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count == 0 {
		return time.Time{}, nil
	}
	return w.since, w.cause
}
