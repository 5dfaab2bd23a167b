package operator

import (
	"context"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

const (
	// bundlePatience is how long a node may take for its files. Those that gossip takes for dead have less.
	bundlePatience     = 10 * time.Second
	bundlePatienceDead = 2 * time.Second
	// bundleAtOnce limits the memory that the files of a large cluster need.
	bundleAtOnce = 8
)

// Bundle calls give with the files of each node. give is called by one goroutine at a time.
func (o *Operator) Bundle(ctx context.Context, give func(admin.NodeFiles)) error {
	nodes, err := o.members()
	if err != nil {
		return err
	}
	var giving sync.Mutex
	var all supervise.WaitGroup
	places := make(chan struct{}, bundleAtOnce)
	for _, node := range nodes {
		all.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			files := o.filesOf(ctx, node)
			giving.Lock()
			defer giving.Unlock()
			give(files)
		})
	}
	all.Wait()
	return ctx.Err()
}

func (o *Operator) filesOf(ctx context.Context, node fsm.NodeID) admin.NodeFiles {
	patience := bundlePatience
	if !o.cfg.Nodes.Alive(node) {
		patience = bundlePatienceDead
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return o.cfg.Instruments.Files(ctx, node)
}
