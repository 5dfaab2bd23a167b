package qlog

import "sync/atomic"

// steadyAfter is how many flushes in a row, each behind the same number of records, predict the next one.
const steadyAfter = 4

// rhythm predicts a guest's next flush. A database that commits flushes after each write to its journal, or after each few. The sync can
// then begin with the last of these writes, while its answer travels to the guest and the flush travels back. A wrong prediction costs one
// sync, and there is no other until the flushes are steady again.
type rhythm struct {
	next atomic.Uint64 // the record behind which a flush is expected, or 0

	// guarded by the log's lock
	last  uint64 // the record behind which the last flush came
	every uint64 // records between the last two flushes
	times int    // flushes in a row with that distance, up to steadyAfter
}

// flush notes a flush behind a record.
func (r *rhythm) flush(seq uint64) {
	if seq <= r.last {
		return // nothing was written since the last one
	}
	if seq-r.last != r.every {
		r.every, r.times = seq-r.last, 0
	}
	r.last, r.times = seq, min(r.times+1, steadyAfter)
	if r.times == steadyAfter {
		r.next.Store(seq + r.every)
	} else {
		r.next.Store(0)
	}
}

// expects reports whether a flush will probably follow this record.
func (r *rhythm) expects(seq uint64) bool { return seq == r.next.Load() }

// ClaimSync reports whether a flush is expected behind the next record of a log without other copies. Append then begins no sync, and the
// caller may call SyncHere. With other copies, a flush need not wait for this node's disk, so no caller should.
func (l *Log) ClaimSync() bool {
	return len(l.links()) == 0 && l.rhythm.next.CompareAndSwap(l.r.end(), 0)
}

// SyncHere syncs this node's copy in the caller's goroutine. After a failure the log is lost, which Sync reports.
func (l *Log) SyncHere() {
	seq := l.r.end() - 1
	l.mu.Lock()
	if seq > l.want {
		l.wantLocked(seq)
	}
	l.mu.Unlock()
	l.hurry() // a change may have begun since the claim
	l.syncer.once()
}

// TrySync is Sync if that would succeed without waiting. Otherwise it reports false.
func (l *Log) TrySync() bool {
	seq := l.r.end() - 1
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rhythm.flush(seq)
	return l.err == nil && l.flushed >= seq
}
