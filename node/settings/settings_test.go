package settings

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/bubble"
)

type control struct{ *fsmtest.Group }

func (c control) Recall(fn func(*fsm.View) error) error { return c.View(fn) }

func TestAJoinerDoesNotActOnTheStateBeforeItsAdmission(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		group := fsmtest.New(t, fsm.Control)
		cache := &Cache{cfg: Config{Control: control{group}}, fileEpoch: 2}
		var started atomic.Bool
		done := make(chan error, 1)
		go func() {
			done <- cache.OnceCaughtUp(func(context.Context) error { started.Store(true); return nil })(t.Context())
		}()
		for i, entry := range []fsm.Command{
			&fsm.InitCluster{
				Cluster: fsm.Cluster{ID: "c-test", TargetSize: 3}, Member: fsm.Member{ID: "n-1"},
				Token: fsm.Token{ID: "token", Expires: 1 << 40, UsesLeft: 2},
			},
			&fsm.AdmitMember{Member: fsm.Member{ID: "n-2"}, TokenID: "token", Settings: fsm.Settings{Epoch: 1}},
			&fsm.AdmitMember{Member: fsm.Member{ID: "n-3"}, TokenID: "token", Settings: fsm.Settings{Epoch: 2}},
		} {
			synctest.Wait()
			if started.Load() {
				t.Fatalf("the worker started after %d entries", i)
			}
			if err := group.Propose(t.Context(), entry); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-done; err != nil || !started.Load() {
			t.Errorf("started: %v, error: %v", started.Load(), err)
		}
	})
}
