package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"hive/fsm"
	"hive/node/cluster"
	"hive/shard"
)

var errStandby = errors.New("this cluster is restored from a backup and in standby: see `hive backup promote --help`")

// checkPromoted returns errStandby while the cluster must not contact what it shares with its original.
func (n *Node) checkPromoted() error {
	return n.control.View(func(v *fsm.View) error {
		if fsm.InStandby(v) {
			return errStandby
		}
		return nil
	})
}

// openTargetSecret opens the address or a credential of an external target. A cluster in standby gets none, so it
// treats the target as unreachable and keeps what is due.
func (n *Node) openTargetSecret(sealed []byte, context string) ([]byte, error) {
	if err := n.checkPromoted(); err != nil {
		return nil, err
	}
	return n.box.Open(sealed, context)
}

// watchFill records when a restored cluster no longer lacks content, also if the operator has deleted the objects.
func (n *Node) watchFill(ctx context.Context, store *shard.Store) error {
	var next time.Time
	const trouble = "cannot check the content of the restored cluster"
	return n.follow(ctx, trouble, []fsm.AnyTable{fsm.ClusterTable}, func(ctx context.Context) error {
		began := time.Now()
		if !n.control.IsLeader() || began.Before(next) {
			return nil
		}
		var c fsm.Cluster
		err := n.control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil })
		if err != nil || !c.Restored.Unfilled {
			return err
		}
		complete, err := allPresent(ctx, store)
		next = began.Add(20 * time.Since(began)) // a large index is scanned for 5 % of the time at most
		if err != nil || !complete {
			return err
		}
		return n.recordFilled(ctx)
	})
}

// allPresent reports whether every live blob can be read. It stops at the first one that cannot.
func allPresent(ctx context.Context, store *shard.Store) (bool, error) {
	var batch []fsm.BlobRef
	var failure error
	complete := true
	check := func() bool {
		var found []shard.Presence
		found, failure = store.Presence(ctx, batch)
		complete = failure == nil && !slices.ContainsFunc(found, func(p shard.Presence) bool { return p != shard.Present })
		batch = batch[:0]
		return complete
	}
	err := store.Live(ctx, func(ref fsm.BlobRef) bool {
		batch = append(batch, ref)
		return complete && (len(batch) < lookedForAtOnce || check())
	})
	if err == nil && complete {
		check()
	}
	return complete, errors.Join(err, failure)
}

// recordFilled records that the cluster lacks no content.
func (n *Node) recordFilled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	for {
		var cmd fsm.Command
		err := n.control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			if c, _ := fsm.ReadCluster(d); c.Restored.Unfilled {
				c.Restored.Unfilled = false
				fsm.SaveCluster(d, c)
				cmd = d.Command()
			}
			return nil
		})
		if err != nil || cmd == nil {
			return err
		}
		if err := n.control.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
}
