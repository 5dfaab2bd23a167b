package raftnode

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"hive/internal/vfs"
)

// disk watches a group's writes to its log and its state. raft waits for the log in its main goroutine, while its other
// goroutines send heartbeats: a leader whose disk hangs would stay the leader and commit nothing. So from the moment that a
// write takes longer than patience the node sends the others nothing (transport.go), and they elect another.
//
// A write that finds no room is tried again until there is some. That is safe because bbolt rolls a failed transaction
// back and the next one writes all of its pages anew: nothing was acknowledged, and nothing depends on a page that was lost.
type disk struct {
	patience time.Duration
	// changed is called when trouble begins, and with nil when a slow write has ended.
	changed func(error)
	// ending is closed while nobody waits for room: before Run, and when it ends.
	ending chan struct{}

	mu     sync.Mutex // guards what is below
	writes []*diskWrite
}

// diskWrite is a write under way.
type diskWrite struct {
	began    time.Time
	full     bool          // it found no room
	patience time.Duration // after which it counts as one that hangs
}

func (w *diskWrite) trouble() bool { return w.full || time.Since(w.began) > w.patience }

// DiskError is a write to a group's files that does not end.
type DiskError struct {
	Since time.Time
	Full  bool // there is no room for it; it is tried again
}

func (e *DiskError) Error() string {
	what := "has not responded"
	if e.Full {
		what = "has been full"
	}
	return fmt.Sprintf("the disk of the Raft log %s since %s", what, e.Since.UTC().Format(time.RFC3339))
}

// tryAgain is how long a write that found no room waits for some.
const tryAgain = time.Second

func newDisk(patience time.Duration, changed func(error)) *disk {
	d := &disk{patience: patience, changed: changed, ending: make(chan struct{})}
	close(d.ending)
	return d
}

// write runs fn, which changes nothing when it fails.
func (d *disk) write(fn func() error) error { return d.run(d.patience, fn) }

// writeBehind is write for what nobody waits for.
func (d *disk) writeBehind(fn func() error) error { return d.run(noHurry, fn) }

const noHurry = time.Hour

func (d *disk) run(patience time.Duration, fn func() error) error {
	w := d.begin(patience)
	timer := time.AfterFunc(patience, func() {
		if trouble := d.trouble(); trouble != nil {
			d.changed(trouble)
		}
	})
	defer func() {
		timer.Stop()
		d.end(w)
	}()
	for {
		err := fn()
		if !noRoom(err) {
			return err
		}
		d.noteFull(w)
		select {
		case <-time.After(tryAgain):
		case <-d.ending:
			return err
		}
	}
}

func noRoom(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, vfs.ErrNoSpace)
}

func (d *disk) begin(patience time.Duration) *diskWrite {
	w := &diskWrite{began: time.Now(), patience: patience}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writes = append(d.writes, w)
	return w
}

func (d *disk) end(w *diskWrite) {
	d.mu.Lock()
	d.writes = slices.DeleteFunc(d.writes, func(other *diskWrite) bool { return other == w })
	d.mu.Unlock()
	if w.trouble() {
		d.changed(nil)
	}
}

func (d *disk) noteFull(w *diskWrite) {
	d.mu.Lock()
	first := !w.full
	w.full = true
	d.mu.Unlock()
	if first {
		d.changed(d.trouble())
	}
}

// trouble is the *DiskError of the oldest write that does not end, or nil.
func (d *disk) trouble() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.writes {
		if w.trouble() {
			return &DiskError{Since: w.began, Full: w.full}
		}
	}
	return nil
}
