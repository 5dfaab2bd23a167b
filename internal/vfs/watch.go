package vfs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrHangs means that the disk does not respond: no operation on it has finished for a while.
var ErrHangs = errors.New("disk is not responding")

// Watch is an FS that wraps another one and detects when it stops responding. A call that hangs in the kernel cannot be
// cancelled. But Do returns without it, and Err lets callers avoid new calls. A slow disk does not count as hanging:
// as long as some operations finish, Watch waits for the others. Reads and changes are tracked separately, because
// reads still work on a frozen file system.
type Watch struct {
	fsys    FS
	limit   time.Duration
	reads   progress
	changes progress
}

// NewWatch returns a Watch that considers the file system hanging after limit without any progress.
func NewWatch(fsys FS, limit time.Duration) *Watch { return &Watch{fsys: fsys, limit: limit} }

// progress tracks the operations of one kind.
type progress struct {
	mu    sync.Mutex // guards the fields below
	busy  int
	since time.Time // when the last operation ended, or when the first one began
}

func (p *progress) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy++; p.busy == 1 {
		p.since = time.Now()
	}
}

func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy--
	p.since = time.Now()
}

// stuck returns since when no running operation has finished, or zero if that is less than limit ago.
func (p *progress) stuck(limit time.Duration) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy == 0 || time.Since(p.since) < limit {
		return time.Time{}
	}
	return p.since
}

// Since returns since when the disk has not responded to changes or reads, or zero if it responds.
func (w *Watch) Since() time.Time {
	if since := w.changes.stuck(w.limit); !since.IsZero() {
		return since
	}
	return w.reads.stuck(w.limit)
}

// Err returns an error that wraps ErrHangs if reads hang or, with change set, if changes hang.
func (w *Watch) Err(change bool) error {
	since := w.reads.stuck(w.limit)
	if since.IsZero() && change {
		since = w.changes.stuck(w.limit)
	}
	if since.IsZero() {
		return nil
	}
	return fmt.Errorf("%w since %s", ErrHangs, since.Format(time.RFC3339))
}

// Do runs fn, which uses the watched file system, and returns its error. If the disk hangs or ctx ends, Do returns
// before fn has finished. fn keeps running, so it must not share data with the caller. If the disk already hangs, Do
// does not start fn.
func (w *Watch) Do(ctx context.Context, change bool, fn func() error) error {
	if err := w.Err(change); err != nil {
		return err
	}
	return w.Wait(ctx, change, fn)
}

// Wait is like Do but starts fn even if the disk hangs. It is for steps that must be tried in any case, such as
// closing files at exit.
func (w *Watch) Wait(ctx context.Context, change bool, fn func() error) error {
	done := make(chan error, 1)
	go func() {
		done <- fn()
	}()
	timer := time.NewTimer(w.limit)
	defer timer.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			if err := w.Err(change); err != nil {
				return err
			}
			timer.Reset(max(w.limit/4, time.Millisecond))
		}
	}
}

// watched runs and tracks one operation.
func watched[T any](p *progress, op func() (T, error)) (T, error) {
	p.begin()
	defer p.end()
	return op()
}

func watchedErr(p *progress, op func() error) error {
	p.begin()
	defer p.end()
	return op()
}

func (w *Watch) file(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return watchedFile{f, w}, nil
}

func (w *Watch) Create(name string) (File, error) {
	return w.file(watched(&w.changes, func() (File, error) { return w.fsys.Create(name) }))
}

func (w *Watch) Open(name string) (File, error) {
	return w.file(watched(&w.reads, func() (File, error) { return w.fsys.Open(name) }))
}

func (w *Watch) Remove(name string) error {
	return watchedErr(&w.changes, func() error { return w.fsys.Remove(name) })
}

func (w *Watch) Rename(oldName, newName string) error {
	return watchedErr(&w.changes, func() error { return w.fsys.Rename(oldName, newName) })
}

func (w *Watch) List(dir string) ([]string, error) {
	return watched(&w.reads, func() ([]string, error) { return w.fsys.List(dir) })
}

func (w *Watch) MkdirAll(dir string) error {
	return watchedErr(&w.changes, func() error { return w.fsys.MkdirAll(dir) })
}

func (w *Watch) SyncDir(dir string) error {
	return watchedErr(&w.changes, func() error { return w.fsys.SyncDir(dir) })
}

func (w *Watch) Space(dir string) (Space, error) {
	return watched(&w.reads, func() (Space, error) { return w.fsys.Space(dir) })
}

type watchedFile struct {
	File
	w *Watch
}

func (f watchedFile) ReadAt(p []byte, off int64) (int, error) {
	return watched(&f.w.reads, func() (int, error) { return f.File.ReadAt(p, off) })
}

func (f watchedFile) WriteAt(p []byte, off int64) (int, error) {
	return watched(&f.w.changes, func() (int, error) { return f.File.WriteAt(p, off) })
}

func (f watchedFile) WriteParts(parts [][]byte, off int64) (int, error) {
	return watched(&f.w.changes, func() (int, error) { return f.File.WriteParts(parts, off) })
}

func (f watchedFile) ReadDirect(buf []byte, off int64, n int) ([]byte, error) {
	return watched(&f.w.reads, func() ([]byte, error) { return f.File.ReadDirect(buf, off, n) })
}

func (f watchedFile) WriteDirect(p []byte, off int64) (int, error) {
	return watched(&f.w.changes, func() (int, error) { return f.File.WriteDirect(p, off) })
}

func (f watchedFile) Allocate(off, n int64) error {
	return watchedErr(&f.w.changes, func() error { return f.File.Allocate(off, n) })
}

func (f watchedFile) Truncate(size int64) error {
	return watchedErr(&f.w.changes, func() error { return f.File.Truncate(size) })
}

func (f watchedFile) Datasync() error { return watchedErr(&f.w.changes, f.File.Datasync) }
