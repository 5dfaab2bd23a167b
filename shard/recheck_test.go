package shard

import (
	"context"
	"errors"
	"testing"
	"time"

	"hive/internal/bubble"
)

func TestOnlyABlobWithEnoughShardsStopsBeingLost(t *testing.T) {
	r := newRig(t, 3)
	s := r.stores["n-a"]
	back, gone := r.put("n-a", "back", random(1, 5000)), r.put("n-a", "gone", random(2, 5000))
	if _, err := s.Delete(t.Context(), gone); err != nil {
		t.Fatal(err)
	}
	if lost, err := s.setLost(t.Context(), map[ID]struct{}{back.ID: {}, gone.ID: {}}); err != nil || len(lost) != 2 {
		t.Fatal(lost, err)
	}
	if err := s.recheckLost(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.mendQueued(t.Context())
	if lost := s.repair.someLost(2); len(lost) != 1 || lost[0].ID != gone.ID || s.Health().Unmendable != 1 {
		t.Errorf("lost: %v", lost)
	}
}

func TestTheWaitForAnotherRepairEndsWithItsContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newRig(t, 3).stores["n-a"]
		if !s.repair.mending.TryAcquire(1) || !s.repair.walking.TryAcquire(1) {
			t.Fatal("a repair is running")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s.mendQueued(ctx)
		if err := s.Repair(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Repair returned %v", err)
		}
	})
}
