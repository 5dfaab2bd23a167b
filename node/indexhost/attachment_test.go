package indexhost

import (
	"context"
	"errors"
	"testing"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/bubble"
	"hive/raftnode"
)

// slowGroup answers each proposal with err after a delay.
type slowGroup struct {
	Group
	delay time.Duration
	err   error
}

func (slowGroup) ID() fsm.GroupID { return "index-0" }

func (g slowGroup) Propose(context.Context, fsm.Command) error {
	time.Sleep(g.delay)
	return g.err
}

func TestDrainingRepeatsOnlyProposalsThatWereNotRecorded(t *testing.T) {
	unknown := errors.Join(raftnode.ErrUnknownOutcome, raftnode.ErrStopped)
	for _, c := range []struct {
		group slowGroup
		want  error
	}{
		{slowGroup{delay: 2 * time.Second}, nil},
		{slowGroup{delay: time.Minute, err: raftnode.ErrNoLeader}, fsm.ErrMoved},
		{slowGroup{delay: time.Minute, err: unknown}, unknown},
	} {
		bubble.Test(t, func(t *testing.T) {
			a, answer, began := attach(index.New(index.Config{}), c.group), make(chan error), time.Now()
			go func() { answer <- a.Propose(t.Context(), nil) }()
			a.drain(t.Context())
			if took := time.Since(began); took < min(c.group.delay, drainTimeout) || took > drainTimeout {
				t.Errorf("draining took %v with a proposal of %v", took, c.group.delay)
			}
			if err := <-answer; !errors.Is(err, c.want) {
				t.Errorf("in flight: got %v, want %v", err, c.want)
			}
			if err := a.Propose(t.Context(), nil); !errors.Is(err, fsm.ErrMoved) {
				t.Errorf("afterward: %v", err)
			}
		})
	}
}
