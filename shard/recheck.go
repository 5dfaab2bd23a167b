package shard

import (
	"context"
	"slices"
	"time"

	"hive/internal/tick"
)

const (
	recheckEvery = 10 * time.Second
	// recheckBatches bounds one round. The next one takes other blobs, because the order of a map is random.
	recheckBatches = 8
)

// watchLost notices when lost blobs become readable, as when a node returns with their shards.
func (s *Store) watchLost(ctx context.Context) {
	for {
		select {
		case <-tick.After(recheckEvery):
			s.complain("lost blob check", s.recheckLost(ctx))
		case <-ctx.Done():
			return
		}
	}
}

// recheckLost queues the repair of lost blobs that have enough shards again.
func (s *Store) recheckLost(ctx context.Context) error {
	for refs := range slices.Chunk(s.repair.someLost(recheckBatches*maxBatch), maxBatch) {
		found, err := s.Presence(ctx, refs)
		if err != nil {
			return err
		}
		for i, p := range found {
			if p == Present {
				s.repair.add(refs[i])
			}
		}
	}
	return nil
}

func (r *repairs) someLost(limit int) (refs []Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ref := range r.lost {
		if refs = append(refs, ref); len(refs) == limit {
			break
		}
	}
	return refs
}
