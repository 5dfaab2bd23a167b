package events

import (
	"context"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
)

// Group is a Raft group: its committed state, and its changes.
type Group struct {
	ID      fsm.GroupID
	View    func(func(*fsm.View) error) error
	Changed func(...fsm.AnyTable) <-chan struct{} // returns a channel that is closed at the next change of the tables
}

// pageSize is how many notices are read at once.
const pageSize = 256

// page is the next notices of a Raft group.
type page struct {
	notices []fsm.Noticed
	oldest  uint64 // log index of the oldest notice that is kept
	applied uint64 // applied index of the state that was read
}

// read returns the notices after an index: pageSize of them, and more if needed to complete the last entry.
func (g Group) read(after uint64) (p page, err error) {
	err = g.View(func(v *fsm.View) error {
		p = page{notices: fsm.Notices(v, after, pageSize), oldest: fsm.OldestNotice(v), applied: v.Index()}
		return nil
	})
	return p, err
}

// gather is the shortest time between two signals about one Raft group. Every page costs a question to all servers, so
// changes that follow each other closely are sent together. The first one after a pause is sent at once.
const gather = 100 * time.Millisecond

// wakes sends to wake whenever one of the Raft groups has changed, until ctx ends.
func wakes(ctx context.Context, groups []Group, wake chan<- struct{}) {
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	for _, g := range groups {
		work.Go(func() {
			for {
				changed := g.Changed(fsm.NoticeTable)
				select {
				case wake <- struct{}{}:
				default: // the last signal has not been received yet: one is enough
				}
				rest := time.After(gather)
				select {
				case <-changed:
				case <-ctx.Done():
					return
				}
				select {
				case <-rest:
				case <-ctx.Done():
					return
				}
			}
		})
	}
	work.Wait()
}
