package qlog

import (
	"strings"
	"sync"
	"testing"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
)

// restingLog has three copies. The majority has done without that on n-c.
type restingLog struct {
	*Log
	bed   *bed
	disks map[fsm.NodeID]*sync.RWMutex // while one is locked, the node's syncs of records wait
}

func newRestingLog(t *testing.T, rest time.Duration) *restingLog {
	l := &restingLog{bed: newBed(t, 3), disks: map[fsm.NodeID]*sync.RWMutex{}}
	for _, id := range l.bed.ids() {
		disk := new(sync.RWMutex)
		l.disks[id] = disk
		l.bed.stop(id)
		l.bed.nodes[id].fs = vfs.Hooked(l.bed.nodes[id].fs, func(op vfs.Op) error {
			if op.Name == "datasync" && strings.HasSuffix(op.Path, ".log") {
				disk.RLock()
				defer disk.RUnlock()
			}
			return nil
		})
		l.bed.start(id)
	}
	cfg := l.bed.config("n-a", 1)
	cfg.rest = rest
	l.without("n-c", func() {
		var err error
		if l.Log, _, err = l.bed.tryOwner(cfg); err != nil {
			t.Fatal(err)
		}
	})
	t.Cleanup(func() { l.bed.close(l.Log) })
	eventually(t, "the late answer of n-c", func() bool { return l.to("n-c").surplus.Load() })
	return l
}

// without runs fn while a node's disk syncs no records.
func (l *restingLog) without(node fsm.NodeID, fn func()) {
	l.disks[node].Lock()
	defer l.disks[node].Unlock()
	fn()
}

func (l *restingLog) to(node fsm.NodeID) *link {
	for _, k := range l.links() {
		if k.node == node {
			return k
		}
	}
	panic("no link to " + node)
}

// synced returns up to which record a node has told that it is durable.
func (l *restingLog) synced(node fsm.NodeID) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.to(node).acked
}

func TestFlushesDoNotWakeACopyThatTheMajorityDoesNotNeed(t *testing.T) {
	l := newRestingLog(t, time.Hour)
	eventually(t, "the admission of n-c", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.to("n-c").member
	})
	var last uint64
	var behind int64
	l.without("n-c", func() {
		for i := range 50 {
			last = add(t, l.Log, i, 500).Seq
			mustSync(t, l.Log)
			l.mu.Lock()
			behind = max(behind, l.r.appendedBytes()-l.to("n-c").sent) // a ping takes records along
			l.mu.Unlock()
		}
	})
	if behind < 10*500 || l.synced("n-b") != last {
		t.Fatalf("n-c has lacked %d bytes at most, and n-b has synced record %d of %d", behind, l.synced("n-b"), last)
	}
	add(t, l.Log, 50, chunkSize)
	eventually(t, "a full frame to end the rest", func() bool { return l.synced("n-c") >= last })
}

func TestARestingCopyGetsEverythingAndStandsInForAnother(t *testing.T) {
	l := newRestingLog(t, restFor)
	var last uint64
	flushes := func() {
		for i := range 20 {
			last = add(t, l.Log, i, 500).Seq
			mustSync(t, l.Log)
		}
	}
	for _, slow := range []fsm.NodeID{"n-b", "n-c", "n-a"} {
		l.without(slow, func() {
			flushes()
			for _, k := range l.links() {
				if k.node != slow && k.surplus.Load() {
					t.Errorf("flushes wait for the rest of %s, which they need without %s", k.node, slow)
				}
			}
		})
		flushes()
		eventually(t, "all copies to be synced", func() bool { return l.synced("n-b") == last && l.synced("n-c") == last })
	}
}
