package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// logPatience is how long a log line may block its writer.
	logPatience = 200 * time.Millisecond
	// logQueue limits the size of the queue in bytes.
	logQueue = 1 << 20
)

// queuedLog prevents a log on a hanging disk from blocking the daemon. Write usually returns after the line is
// written. If that takes longer than logPatience, further lines are queued. Lines that do not fit into the queue are
// dropped and counted.
type queuedLog struct {
	to io.Writer

	mu      sync.Mutex // guards the fields below; not held while writing
	queue   []byte
	dropped int
	err     error         // of the last write
	written chan struct{} // closed when the queue is empty; nil while nothing is being written
	hangs   bool
}

// Write appends whole lines. The returned error may belong to earlier lines.
func (l *queuedLog) Write(p []byte) (int, error) {
	written, hangs := l.add(p)
	if !hangs {
		select {
		case <-written:
		case <-time.After(logPatience):
			l.noteHang(written)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(p), l.err
}

func (l *queuedLog) add(p []byte) (written <-chan struct{}, hangs bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue)+len(p) > logQueue {
		l.dropped++
	} else {
		l.queue = append(l.queue, p...)
	}
	if l.written == nil {
		l.written = make(chan struct{})
		go l.drain()
	}
	return l.written, l.hangs
}

// noteHang makes later writes return at once, unless the queue is empty by now.
func (l *queuedLog) noteHang(written <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hangs = l.written == written
}

// drain writes until the queue is empty.
func (l *queuedLog) drain() {
	for {
		l.mu.Lock()
		lines := l.queue
		if l.dropped > 0 {
			lines = fmt.Appendf(lines, "%d log lines dropped: writing to the log was blocked for too long\n", l.dropped)
		}
		l.queue, l.dropped = nil, 0
		if len(lines) == 0 {
			close(l.written)
			l.written, l.hangs = nil, false
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		_, err := l.to.Write(lines)
		l.mu.Lock()
		l.err = err
		l.mu.Unlock()
	}
}
