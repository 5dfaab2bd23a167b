package diagnosis

import (
	"fmt"

	"hive/node/admin"
)

// Formation is the progress of a cluster's formation, as one node knows it.
type Formation struct {
	Target, Joined, Acknowledged int
	Formed                       bool
}

// FormationOf returns the progress that a status shows.
func FormationOf(s admin.Status) Formation {
	f := Formation{Target: s.TargetSize, Joined: len(s.Members), Formed: s.Formed}
	for _, m := range s.Members {
		if s.Epoch > 0 && m.Epoch >= s.Epoch {
			f.Acknowledged++
		}
	}
	return f
}

// Complete tells whether all nodes have joined and acknowledged the current settings.
func (f Formation) Complete() bool {
	return f.Formed && f.Joined >= f.Target && f.Acknowledged >= f.Joined
}

// String tells the progress in a line.
func (f Formation) String() string {
	if f.Target == 0 {
		return "waiting for the Raft log to replicate"
	}
	target := max(f.Target, f.Joined) // nodes can join beyond the target size
	return fmt.Sprintf("joined %d of %d, acknowledged %d of %d", f.Joined, target, f.Acknowledged, target)
}
