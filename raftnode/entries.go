package raftnode

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// ErrCut means that the log does not go back as far as it was asked for, because a snapshot has taken the place of its beginning.
var ErrCut = errors.New("the log has been compacted")

// Entries hands the commands behind an entry that are committed, and have come by here, to yield in order. It returns the index up to which
// they are complete. It reads this node's log, and neither the group nor its callers wait for it.
func (g *Group) Entries(after uint64, yield func(fsm.Entry) error) (until uint64, err error) {
	end := g.machine.Applied()
	if last := g.applier.last.Load(); last != nil {
		end = max(end, last.Index)
	}
	for until = after; until < end; until++ {
		var l raft.Log
		if err := g.store.readLog(until+1, &l); errors.Is(err, raft.ErrLogNotFound) {
			return until, fmt.Errorf("group %s, entry %d: %w", g.cfg.Group, until+1, ErrCut)
		} else if err != nil {
			return until, fmt.Errorf("group %s: %w", g.cfg.Group, err)
		}
		if l.Type != raft.LogCommand {
			continue
		}
		_, term, err := decodeTag(l.Extensions)
		if err != nil {
			return until, fmt.Errorf("group %s, entry %d: %w", g.cfg.Group, l.Index, err)
		}
		if term != l.Term {
			continue // it is void everywhere
		}
		if err := yield(fsm.Entry{Index: l.Index, At: l.AppendedAt, Data: l.Data}); err != nil {
			return until, err
		}
	}
	return until, nil
}
