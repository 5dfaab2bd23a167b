package qlog

import "testing"

// wanted returns up to which record the copies were asked to sync.
func wanted(l *Log) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.want
}

func TestASyncBeginsBeforeAFlushThatIsDue(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		b := newBed(t, nodes)
		l, _ := b.owner("n-a", 1)
		n := 0
		next := func() uint64 { n++; return add(t, l, n-1, 500).Seq }
		for range steadyAfter + 1 { // the owner's first record makes the first distance longer
			next()
			next()
			mustSync(t, l)
			mustSync(t, l) // a flush without a write does not count
		}
		if seq := next(); wanted(l) >= seq {
			t.Errorf("%d nodes: a sync began after one record, and flushes come after two", nodes)
		}
		seq := next()
		eventually(t, "a sync that nobody asked for", func() bool { return l.Flushed() == seq })

		for _, id := range b.ids() {
			b.lose(id, nil)
		}
		for _, id := range b.ids() {
			b.start(id)
		}
		l, records := b.owner("n-a", 2)
		mustHold(t, records, 0, n, 500)
		b.close(l)
	}
}

func TestAWrongPredictionCostsOneSync(t *testing.T) {
	b := newBed(t, 1)
	l, _ := b.owner("n-a", 1)
	for i := range steadyAfter + 1 {
		add(t, l, i, 500)
		mustSync(t, l)
	}
	early := 0
	for _, records := range []int{9, 1, 1, 3, 2, 2, 2, 5, 1} {
		for i := range records {
			if seq := add(t, l, i, 500).Seq; wanted(l) == seq {
				early++
			}
		}
		mustSync(t, l)
	}
	if early != 1 {
		t.Errorf("%d syncs began before their flush, want 1", early)
	}
	b.close(l)
}
