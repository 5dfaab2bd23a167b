package backup

import (
	"context"
	"slices"
	"testing"
	"time"

	"hive/internal/bubble"
	"hive/shard"
)

// startingNode has no shards, and does not respond until it is ready.
type startingNode struct{ ready time.Time }

func (n startingNode) Presence(context.Context, []shard.Ref) ([]shard.Presence, error) {
	if time.Now().Before(n.ready) {
		return []shard.Presence{shard.Away}, nil
	}
	return []shard.Presence{shard.Lost}, nil
}

func TestAFillWaitsForAStartingNodeButNotForADeadOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]shard.Presence{2 * time.Second: shard.Lost, time.Hour: shard.Away} {
			got, err := awaitPresence(t.Context(), startingNode{time.Now().Add(delay)}, make([]shard.Ref, 1))
			if err != nil || !slices.Equal(got, []shard.Presence{want}) {
				t.Errorf("node starts after %v: got %v, %v; want %v", delay, got, err, want)
			}
		}
	})
}
