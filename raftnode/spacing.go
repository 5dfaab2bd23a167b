package raftnode

import (
	"github.com/hashicorp/raft"
)

// recordsPerEntry is how many records a snapshot may write for each entry since the last one. A snapshot has the whole state, so with a
// fixed number of entries between two snapshots, each entry would cost more the larger the state is.
const recordsPerEntry = 64

// spaced returns the configuration for a state with a number of records. The log still reaches as far back behind the snapshot before the
// newest as it would in a small state.
func (s Snapshots) spaced(c raft.ReloadableConfig, records uint64) raft.ReloadableConfig {
	c.SnapshotThreshold = max(s.Threshold, records/recordsPerEntry)
	c.TrailingLogs = s.Trailing + c.SnapshotThreshold - s.Threshold
	return c
}
