package backup

import (
	"context"
	"fmt"
	"math"
	"sync"

	"hive/fsm"
	"hive/node/backup/archive"
	"hive/raftnode"
)

// logsAtOnce limits the pages of entries that are in memory.
const logsAtOnce = 16

// logReader copies committed entries from replicas into the open segment.
type logReader struct {
	m     *Manager
	blobs bool // list the blobs that the entries add

	mu      sync.Mutex // guards the fields below
	log     *archive.Log
	entries int
	broken  error // the segment may have half an entry
}

// readAll adds everything that was acknowledged before the call. An unreachable group does not hold up the others.
func (r *logReader) readAll(ctx context.Context) error {
	// The control group comes first, so the segment lists every group that its entries found.
	if err := r.read(ctx, r.m.controlSource()); err != nil {
		return err
	}
	groups, err := r.m.indexSources()
	if err != nil {
		return err
	}
	if err := r.m.cfg.Control.View(r.checkRetired); err != nil {
		return err
	}
	return forEach(groups, logsAtOnce, func(_ int, g source) error { return r.read(ctx, g) })
}

// checkRetired returns raftnode.ErrCut if a group has retired before its log was read.
func (r *logReader) checkRetired(v *fsm.View) error {
	for _, s := range r.log.Groups() {
		if g, ok := fsm.RetiredGroups.Get(v, s.Group); ok && g.Retiring != nil && s.To < g.Retiring.Last {
			return fmt.Errorf("group %s has retired: %w", s.Group, raftnode.ErrCut)
		}
	}
	return nil
}

// read tries the other replicas after any failure. One that began with a snapshot lacks entries that others have.
func (r *logReader) read(ctx context.Context, g source) error {
	number, after := r.position(g.id)
	return g.try(func(node fsm.NodeID) error {
		for end := uint64(math.MaxUint64); after < end; {
			page, err := callEntries.on(ctx, r.m, node, entriesRequest{g.id, after})
			if err != nil {
				return err
			}
			if err := r.add(number, g.id, page); err != nil {
				return err
			}
			after, end = page.Until, min(end, page.End)
		}
		return nil
	})
}

func (r *logReader) position(id fsm.GroupID) (number int, after uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	number = r.log.Include(id)
	return number, r.log.Groups()[number].To
}

func (r *logReader) add(number int, id fsm.GroupID, page entriesPage) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range page.Entries {
		var blobs []fsm.BlobRef
		if r.broken == nil && r.blobs && id != fsm.ControlGroup {
			blobs, r.broken = fsm.NewBlobs(e.Data)
		}
		if r.broken == nil {
			r.broken = r.log.Add(number, e, blobs)
		}
	}
	r.entries += len(page.Entries)
	r.log.Reached(number, page.Until)
	return r.broken
}

// logEnds returns where the log of each group ends now.
func (m *Manager) logEnds(ctx context.Context) ([]archive.Span, error) {
	control, err := callApplied.on(ctx, m, m.cfg.Node, fsm.ControlGroup)
	if err != nil {
		return nil, err
	}
	groups, err := m.indexSources()
	if err != nil {
		return nil, err
	}
	ends := make([]archive.Span, len(groups))
	err = forEach(groups, groupsAtOnce, func(i int, g source) error {
		ends[i].Group = g.id
		return g.try(func(node fsm.NodeID) (err error) {
			ends[i].To, err = callApplied.on(ctx, m, node, g.id)
			return err
		})
	})
	return append([]archive.Span{{Group: fsm.ControlGroup, To: control}}, ends...), err
}
