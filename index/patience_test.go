package index_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/index/indextest"
	"hive/internal/bubble"
)

var errNoLeader = errors.New("no leader")

// electing is a group that has no leader until some time.
type electing struct {
	*fsmtest.Group
	until time.Time
}

func (g electing) ReadIndex(context.Context) error {
	if time.Now().Before(g.until) {
		return errNoLeader
	}
	return nil
}

func TestOnlyAPatientScanOutlastsSlowElections(t *testing.T) {
	for limit, want := range map[time.Duration]error{0: errNoLeader, 5 * time.Second: errNoLeader, time.Minute: nil} {
		bubble.Test(t, func(t *testing.T) {
			x := indextest.New(t, electing{fsmtest.New(t, fsm.Control), time.Now().Add(10 * time.Second)},
				electing{fsmtest.New(t, fsm.Index), time.Now().Add(20 * time.Second)})
			err := x.Each(index.WithPatience(t.Context(), limit), fsm.Span{}, func(ctx context.Context, g index.Group) error {
				_, err := g.OwnedSpan(ctx)
				return err
			})
			if !errors.Is(err, want) {
				t.Errorf("with a patience of %s: %v, want %v", limit, err, want)
			}
		})
	}
}
