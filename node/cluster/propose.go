package cluster

import (
	"context"
	"time"

	"hive/fsm"
)

// ProposeTimeout limits how long one proposal waits for a leader.
const ProposeTimeout = 10 * time.Second

// Proposer reads and changes the state of a Raft group.
type Proposer interface {
	View(func(*fsm.View) error) error
	Propose(context.Context, fsm.Command) error
}

// Propose proposes cmd once, within ProposeTimeout.
func Propose(ctx context.Context, g Proposer, cmd fsm.Command) error {
	ctx, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	return g.Propose(ctx, cmd)
}

// Update proposes the changes, if any, that edit drafts on the local state. It does not retry after fsm.ErrConflict.
func Update(ctx context.Context, g Proposer, edit func(*fsm.Draft) error) error {
	var cmd fsm.Command
	err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		if err := edit(d); err != nil {
			return err
		}
		cmd = d.Command()
		return nil
	})
	if err != nil || cmd == nil {
		return err
	}
	return Propose(ctx, g, cmd)
}
