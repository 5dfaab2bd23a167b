package shard

import (
	"errors"
	"sync"
	"testing"
)

func TestAShardThatArrivesAfterTheDeletionOfItsBlobIsNotKept(t *testing.T) {
	r := newRig(t, 3)
	s := r.stores["n-a"]
	for i := range 100 {
		ref := r.put("n-b", "k", random(uint64(i), 1000))
		late, err := s.local.record(t.Context(), slotOf(ref.ID, s.shardOf(ref), 0), s.pools)
		if err != nil {
			t.Fatal(err)
		}
		late.kind = putRecord
		r.remove("k")
		// The first time the deletion is over, and then both run at once.
		var both sync.WaitGroup
		both.Go(func() {
			if done, err := r.stores["n-b"].Delete(t.Context(), ref); !done || err != nil {
				t.Error(done, err)
			}
		})
		if i == 0 {
			both.Wait()
		}
		if err := s.local.put(t.Context(), late); err != nil && !errors.Is(err, ErrNotFound) || i == 0 && err == nil {
			t.Errorf("a late shard: %v", err)
		}
		both.Wait()
		late.buf.release()
		if h, _ := s.local.shardHeld(ref.ID, s.shardOf(ref)); h.Records > 0 {
			t.Fatalf("round %d: it is kept: %+v", i, h)
		}
	}
}
