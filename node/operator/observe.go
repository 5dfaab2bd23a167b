package operator

import (
	"context"
	"fmt"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

// Instruments observes all nodes of the cluster, including this one. If a node cannot be asked, the Error field of the answer says why.
type Instruments interface {
	Observe(ctx context.Context, node fsm.NodeID, back time.Duration) admin.Observed
	LogLevel(ctx context.Context, node fsm.NodeID, ch admin.LogLevelChange) admin.LogLevel
	Files(ctx context.Context, node fsm.NodeID) admin.NodeFiles
}

// observePatience is how long a node may take to answer.
const observePatience = 3 * time.Second

// Observe returns what every node measures, and its slow requests of the last time.
func (o *Operator) Observe(ctx context.Context, back time.Duration) ([]admin.Observed, error) {
	nodes, err := o.members()
	if err != nil {
		return nil, err
	}
	return observeAll(ctx, nodes, func(ctx context.Context, node fsm.NodeID) admin.Observed {
		return o.cfg.Instruments.Observe(ctx, node, back)
	}), nil
}

// LogLevel changes the level of the log on one node or on all, and tells the levels.
func (o *Operator) LogLevel(ctx context.Context, ch admin.LogLevelChange) ([]admin.LogLevel, error) {
	nodes, err := o.members()
	if err != nil {
		return nil, err
	}
	if ch.Node != "" {
		known := false
		for _, node := range nodes {
			known = known || node == ch.Node
		}
		if !known {
			return nil, fmt.Errorf("node %s not found: see `hive node list`", ch.Node)
		}
		nodes = []fsm.NodeID{ch.Node}
	}
	return observeAll(ctx, nodes, func(ctx context.Context, node fsm.NodeID) admin.LogLevel {
		return o.cfg.Instruments.LogLevel(ctx, node, ch)
	}), nil
}

// members lists the cluster's nodes as this node knows them.
func (o *Operator) members() (out []fsm.NodeID, err error) {
	err = o.cfg.Control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			out = append(out, id)
		}
		return nil
	})
	return out, err
}

// observeAll asks nodes at the same time.
func observeAll[T any](ctx context.Context, nodes []fsm.NodeID, ask func(context.Context, fsm.NodeID) T) []T {
	ctx, cancel := context.WithTimeout(ctx, observePatience)
	defer cancel()
	out := make([]T, len(nodes))
	var all supervise.WaitGroup
	for i, node := range nodes {
		all.Go(func() { out[i] = ask(ctx, node) })
	}
	all.Wait()
	return out
}
