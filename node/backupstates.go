package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/node/backup/archive"
)

// statesPatience is how long the states of one moment are looked for.
const statesPatience = 30 * time.Second

// states begins to read the states of all groups as they were at one moment, and returns how long changes had to wait for it.
//
// It reads all states, and then asks the groups' leaders whether anything has changed. If nothing has, there was a moment at which these were
// the states of all groups. While the cluster has much to do, something always has changed. Then the members hold their changes back for it.
func (n *Node) states(ctx context.Context) (out []archive.State, held time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, statesPatience)
	defer cancel()
	out, same, err := n.statesOnce(ctx)
	for !same && err == nil {
		var took time.Duration
		out, same, took, err = n.statesHeld(ctx)
		if held += took; same || err != nil {
			break
		}
		select {
		case <-time.After(holdFor): // others get their turn
		case <-ctx.Done():
			return nil, held, errors.New("the states of the groups change too quickly to be read at one moment: upgrade all nodes, or try again when there is less to do")
		}
	}
	return out, held, err
}

// statesHeld tries as long as changes wait.
func (n *Node) statesHeld(ctx context.Context) (out []archive.State, same bool, held time.Duration, err error) {
	since := time.Now()
	release := n.holdAll(ctx)
	for !same && err == nil && time.Since(since) < holdFor {
		out, same, err = n.statesOnce(ctx) // the first time, changes that were on their way may still arrive
	}
	release()
	return out, same, time.Since(since), err
}

func (n *Node) statesOnce(ctx context.Context) (out []archive.State, same bool, err error) {
	defer func() {
		if err != nil || !same {
			closeStates(out)
			out = nil
		}
	}()
	if err := n.catchUp(ctx); err != nil {
		return nil, false, err
	}
	for _, g := range n.groups {
		s, err := g.Copy()
		if err != nil {
			return out, false, fmt.Errorf("state of group %s: %w", g.id, err)
		}
		out = append(out, archive.State{Group: g.id, Copy: s})
	}
	if err := n.catchUp(ctx); err != nil {
		return out, false, err
	}
	same = true
	for i, g := range n.groups {
		same = same && g.Applied() == out[i].Index
	}
	return out, same, nil
}

func closeStates(all []archive.State) {
	for _, s := range all {
		s.Close()
	}
}

// catchUp returns once this node has everything that was acknowledged before, in all groups.
func (n *Node) catchUp(ctx context.Context) error {
	parts := make([]func(context.Context) error, len(n.groups))
	for i, g := range n.groups {
		parts[i] = g.ReadIndex
	}
	return together(parts...)(ctx)
}
