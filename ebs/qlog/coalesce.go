package qlog

import "time"

// restFor is how long a link gathers what nobody waits for, after it has sent something. Each frame wakes threads on two nodes, which
// costs more than the bytes of a small record. It is also the longest that a flush is delayed when the copy that usually answers first
// does not.
const restFor = 2 * time.Millisecond

// offer wakes the links for the bytes of a new record. Those that rest wake only for a full frame.
func (l *Log) offer(added int64) {
	end := l.r.appendedBytes()
	full := end/chunkSize != (end-added)/chunkSize
	for _, k := range l.links() {
		if full || !k.resting.Load() {
			k.nudge()
		}
	}
}

// hurry wakes the links for a sync. One that rests wakes only if the majority has needed its copy.
func (l *Log) hurry() {
	for _, k := range l.links() {
		if !k.surplus.Load() || !k.resting.Load() {
			k.nudge()
		}
	}
}

// pressed reports whether there is something to send that does not wait for the end of a rest.
func (o *sender) pressed() bool {
	o.l.mu.Lock()
	want, admit, sent := o.l.want, o.admit, o.sent
	o.l.mu.Unlock()
	return want > o.asked && !o.surplus.Load() || admit && !o.admitted || o.l.r.appendedBytes()-sent >= chunkSize || o.l.r.begin() > o.cut
}
