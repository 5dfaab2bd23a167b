package raftnode

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// stampingStore gives new entries the time of Config.Clock. hashicorp/raft uses the leader's system clock, but the time
// of an entry starts default retention periods and selects the entries of a point-in-time restore.
//
// A leader stores only entries that it has just created, before it replicates or applies them. It becomes a follower
// before it stores those of another leader.
type stampingStore struct {
	*raft.LogCache
	clock func() time.Time
	raft  atomic.Pointer[raft.Raft]
}

// StoreLogs implements raft.LogStore.
func (s *stampingStore) StoreLogs(logs []*raft.Log) error {
	if r := s.raft.Load(); r != nil && r.State() == raft.Leader {
		now := s.clock()
		for _, l := range logs {
			l.AppendedAt = now
		}
	}
	return s.LogCache.StoreLogs(logs)
}
