package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
	"hive/internal/tick"
	"hive/internal/vfs"
)

const (
	// maxLogBytes is Snapshots.LogBytes on all but small disks.
	maxLogBytes = 256 << 20
	// maxLogCopy is the most that is copied while appends wait.
	maxLogCopy = maxLogBytes / 4
	// reclaimEvery is the time between two looks at the files of a busy group.
	reclaimEvery = time.Second
)

// reclaimer keeps a group's files in proportion to its state. See DESIGN.md.
type reclaimer struct {
	*Group
	live *live
	peak stateSize // since it last took a snapshot
}

type stateSize struct {
	records    uint64
	used, free int64 // bytes of the file
}

// StateBytes returns the size of the state, which is about what its next snapshot needs. It never waits.
func (g *Group) StateBytes() int64 { return g.stateBytes.Load() }

func (g *Group) reclaimSpace(l *live) {
	r := reclaimer{Group: g, live: l}
	if all, err := g.snaps.List(); err == nil && len(all) > 0 { // open has just read them
		r.peak.used = all[0].Size
	}
	for l.ctx.Err() == nil {
		changed, rest := g.machine.Changed(), tick.After(min(reclaimEvery, g.cfg.Snapshots.Interval))
		if err := r.pass(); err != nil {
			if changed = nil; l.ctx.Err() == nil && !errors.Is(err, fsm.ErrStateCorrupt) { // a damaged state is built again
				g.cfg.Log.Warn("cannot reclaim disk space; will retry", "group", g.cfg.Group, "err", err)
			}
		}
		select {
		case <-changed:
		case <-tick.After(g.cfg.Snapshots.Interval):
		case <-l.ctx.Done():
		}
		select {
		case <-rest:
		case <-l.ctx.Done():
		}
	}
}

func (r *reclaimer) pass() (err error) {
	var state stateSize
	if state.used, state.free, err = r.machine.Size(); err == nil {
		err = r.machine.View(func(v *fsm.View) error { state.records = v.Records(); return nil })
	}
	space, unknown := vfs.OS{}.Space(r.cfg.Dir)
	if err := errors.Join(err, unknown); err != nil {
		return err
	}
	r.stateBytes.Store(state.used)
	limit := cmp.Or(r.cfg.Snapshots.LogBytes, min(maxLogBytes, vfs.Reserve(space)/4))
	// A copy that does not fit would stall the log while it is written.
	room, worthwhile := space.Free-vfs.Reserve(space)/16, limit/8
	if state.free > max(worthwhile, state.used) && state.used < room {
		if err := r.machine.Compact(r.live.ctx); err != nil {
			return fmt.Errorf("compact the state: %w", err)
		}
	}
	logBytes, err := r.cutLog(state, limit, state.used < room)
	if err != nil || logBytes > min(maxLogCopy, room) || r.file.free() < max(worthwhile, 2*logBytes) {
		return err
	}
	skipped, fatal := r.file.compact()
	if fatal != nil {
		r.fail(fmt.Errorf("raft log: compact: %w", fatal))
	}
	return skipped
}

// cutLog adapts raft's limits to the state, and takes a snapshot if the log has too many bytes or the state has shrunk by
// half. It returns the bytes of the log.
func (r *reclaimer) cutLog(state stateSize, limit int64, fits bool) (int64, error) {
	first, err := r.store.FirstIndex()
	if err != nil {
		return 0, err
	}
	// A member catches up faster from a snapshot than from a log that is larger than the state.
	useful := max(state.used, limit/16)
	if r.file.free() > max(2*limit, state.used) { // so that the file can be compacted
		useful = min(useful, maxLogCopy/2)
	}
	from, kept, rest := r.store.sizes.divide(first, func(kept int64, written time.Time) bool {
		return kept <= limit && (kept <= useful || time.Since(written) < r.cfg.Snapshots.Recent)
	})
	conf := r.cfg.Snapshots.spaced(r.live.raft.ReloadableConfig(), state.records)
	if rest > 0 {
		conf.TrailingLogs = min(conf.TrailingLogs, max(r.live.raft.LastIndex(), from)-from+1)
	}
	if !fits {
		conf.SnapshotThreshold = math.MaxUint64
	}
	if err := r.live.raft.ReloadConfig(conf); err != nil {
		return 0, err
	}
	r.peak.records, r.peak.used = max(r.peak.records, state.records), max(r.peak.used, state.used)
	shrunk := r.peak.records > 2*state.records+r.cfg.Snapshots.Threshold || r.peak.used > 2*state.used+limit/8
	if !shrunk && rest <= max(limit/8, state.used/2, kept/2) {
		return kept + rest, nil
	}
	if fits {
		if err := r.outcome(r.live.ctx, r.live.raft.Snapshot()); errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return kept + rest, nil // it has applied nothing since its start
		} else if err != nil {
			return 0, fmt.Errorf("take a snapshot: %w", err)
		}
		r.peak, rest = state, 0
	}
	return kept + rest, r.dropOlderSnapshots()
}

// dropOlderSnapshots removes those that could not replace a damaged newest one, because the log no longer reaches them.
func (r *reclaimer) dropOlderSnapshots() error {
	first, err := r.store.FirstIndex()
	all, unlisted := r.snaps.List()
	for i, s := range all {
		if err == nil && i > 0 && (s.Index+1 < first || s.Index == all[0].Index) {
			err = os.RemoveAll(filepath.Join(r.path(dirSnapshots), s.ID))
		}
	}
	return errors.Join(err, unlisted)
}
