package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// maxRebuilds is how often a run builds a damaged state again before it gives up: a disk, or memory, that spoils it over and
// over is no place for a node.
const maxRebuilds = 8

// mendState builds the state again when a read has met damage in it.
func (g *Group) mendState(l *live) {
	for {
		select {
		case cause := <-g.machine.Damaged():
			g.applier.applying.Lock()
			_ = g.rebuildState(cause) // it has stopped the machine, and with it the group
			g.applier.applying.Unlock()
		case <-l.ctx.Done():
			return
		}
	}
}

// rebuildState builds the state again from the newest snapshot and the log. Nothing is applied meanwhile.
func (g *Group) rebuildState(cause error) error {
	trouble := fmt.Errorf("rebuilding the state since %s because its file was corrupt: %w", time.Now().UTC().Format(time.RFC3339), cause)
	g.rebuilding.Store(&trouble)
	defer g.rebuilding.Store(nil)
	g.cfg.Log.Error("the state file is corrupt; rebuilding it from the snapshot and log", "group", g.cfg.Group, "cause", cause)
	if g.rebuilds++; g.rebuilds > maxRebuilds {
		err := fmt.Errorf("the state file was corrupted %d times since startup: the node's disk or memory cannot be trusted: %w", g.rebuilds, cause)
		g.fail(err)
		return err
	}
	select {
	case <-g.started:
		if g.live.raft.State() == raft.Leader {
			g.live.raft.LeadershipTransfer() // strong reads wait for what the leader has applied
		}
	default:
	}
	began := time.Now()
	if err := g.machine.Rebuild(g.refill); err != nil {
		return err
	}
	g.cfg.Log.Info("state rebuilt", "group", g.cfg.Group, "index", g.machine.Applied(), "took", time.Since(began))
	return nil
}

// refill brings an empty machine to where the state was.
func (g *Group) refill(fresh *fsm.Machine) error {
	next, err := g.restoreNewest(fresh)
	if err != nil {
		return err
	}
	end := g.machine.Applied()
	if last := g.applier.last.Load(); last != nil {
		end = max(end, last.Index)
	}
	for next <= end {
		var entries []*raft.Log
		for ; next <= end && len(entries) < maxBatch; next++ {
			entry := new(raft.Log)
			if err := g.store.readLog(next, entry); err != nil {
				return fmt.Errorf("entry %d: %w", next, err)
			}
			if _, void := g.applier.read(entry); !void {
				entries = append(entries, entry)
			}
		}
		if len(entries) > 0 {
			fresh.ApplyBatch(entries)
		}
		if err := fresh.Failure(); err != nil {
			return err
		}
	}
	return nil
}

// restoreNewest restores the newest snapshot that can be read, and answers the index of the entry behind it.
func (g *Group) restoreNewest(fresh *fsm.Machine) (next uint64, err error) {
	all, err := g.snaps.List()
	if err != nil {
		return 0, err
	}
	for _, meta := range all {
		_, source, damaged := g.snaps.Open(meta.ID)
		if damaged == nil {
			damaged = fresh.Restore(source)
		}
		if damaged == nil {
			return meta.Index + 1, nil
		}
		err = errors.Join(err, damaged)
	}
	if len(all) > 0 {
		g.cfg.Log.Warn("no snapshot can be read", "group", g.cfg.Group, "cause", err)
	}
	return 1, nil // the log says whether it goes back so far
}
