package ec2

import (
	"context"
	"fmt"
	"slices"
	"time"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// builderTimeout is the default of StartSnapshot's Timeout: how long a snapshot waits for its next block.
const builderTimeout = time.Hour

// builderProgress is the revision of a builder, and when it was first seen.
type builderProgress struct {
	rev   uint64
	since time.Time
}

// timeOutBuilders fails the snapshots that were abandoned.
func (s *Service) timeOutBuilders(ctx context.Context, seen map[fsm.SnapshotID]builderProgress) error {
	return s.ProposeAll(ctx, func(v *fsm.View) []fsm.Command { return s.abandoned(v, seen) })
}

// abandoned returns commands that fail idle snapshots, whose builders keep logs open. A write changes a builder's
// record within a minute, by its checkpoint.
func (s *Service) abandoned(v *fsm.View, seen map[fsm.SnapshotID]builderProgress) []fsm.Command {
	var out []fsm.Command
	now, pending := s.Clock(), map[fsm.SnapshotID]bool{}
	for _, x := range fsm.Snapshots.By(v, fsm.ByState, fsm.SnapshotPending) {
		if !x.Direct || x.Recoded {
			continue
		}
		pending[x.ID] = true
		builder, _ := fsm.Volumes.Get(v, x.Volume)
		if was, ok := seen[x.ID]; !ok || was.rev != builder.Rev {
			seen[x.ID] = builderProgress{builder.Rev, now}
			continue
		}
		patience := builderTimeout
		if x.Timeout > 0 {
			patience = time.Duration(x.Timeout) * time.Minute
		}
		if now.Sub(seen[x.ID].since) >= patience {
			out = append(out, &fsm.CompleteSnapshot{
				ID: x.ID, Error: fmt.Sprintf("No block was written for %d minutes.", int(patience.Minutes())), Now: s.Now(),
			})
		}
	}
	for id := range seen {
		if !pending[id] {
			delete(seen, id)
		}
	}
	return out
}

// newBuilder returns the command that creates a pending snapshot with a builder: a hidden volume that takes its blocks.
func (s *Service) newBuilder(owner fsm.AccountID, description string, size int64, parent *fsm.Snapshot) (*fsm.CreateSnapshot, error) {
	id, err := s.NewID("snap")
	if err != nil {
		return nil, err
	}
	here := s.cluster().Node(s.cfg.Node)
	x, err := s.newVolume(owner, here.Zone, parent)
	if err != nil {
		return nil, err
	}
	x.Size, x.Type, x.Builder = size, blockdevice.DefaultType, fsm.SnapshotID(id)
	if err := s.placeVolume(scheduler.ReplicaHosts(s.cfg.Nodes()), &x, here.ID); err != nil {
		return nil, err
	}
	if x.Owner = s.aliveOf(x.Replicas); slices.Contains(x.Replicas, here.ID) {
		x.Owner = here.ID
	}
	return &fsm.CreateSnapshot{
		Snapshot: fsm.Snapshot{ID: x.Builder, Account: owner, Volume: x.ID, Started: s.Now(), Description: description}, Builder: &x,
	}, nil
}

// aliveOf returns the first live node. placeVolume ensures that there is one.
func (s *Service) aliveOf(nodes []fsm.NodeID) fsm.NodeID {
	for _, id := range nodes {
		if s.cluster().Node(id).Alive {
			return id
		}
	}
	return nodes[0]
}

// DecideSnapshot proposes the command that decide returns. decide may run several times. Its factory places a snapshot
// in the caller's account and encrypts it with the caller's permissions.
func (s *Service) DecideSnapshot(
	ctx context.Context, c *principal.Caller, decide func(*fsm.View, base.SnapshotFactory) (fsm.Command, error),
) error {
	keys := keyUserOf(c, nil)
	return s.withKeys(ctx, keys, func() error {
		return s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) { return decide(v, s.snapshotFactory(v, keys)) })
	})
}

// PrepareSnapshot returns the command that creates a snapshot for a background task of an account.
func (s *Service) PrepareSnapshot(
	ctx context.Context, account fsm.AccountID, spec base.SnapshotSpec,
) (cmd *fsm.CreateSnapshot, err error) {
	keys := &keyUser{account: account}
	err = s.withKeys(ctx, keys, func() error {
		return s.Steps.Read(ctx, func(v *fsm.View) (err error) { cmd, err = s.snapshotFactory(v, keys)(spec); return err })
	})
	return cmd, err
}

func (s *Service) snapshotFactory(v *fsm.View, keys *keyUser) base.SnapshotFactory {
	return func(spec base.SnapshotSpec) (*fsm.CreateSnapshot, error) {
		cmd, err := s.newBuilder(keys.account, spec.Description, spec.Size, spec.Parent)
		if err != nil || spec.Public {
			return cmd, err
		}
		return cmd, s.encrypt(v, keys, cmd.Builder, keyWish{encrypted: spec.Encrypted, key: spec.Key})
	}
}

// AuthorizeRead returns an error if the caller cannot use a snapshot's KMS key.
func (s *Service) AuthorizeRead(ctx context.Context, c *principal.Caller, x fsm.Snapshot) error {
	keys := keyUserOf(c, nil)
	return s.withKeys(ctx, keys, func() error {
		return s.Control.View(func(v *fsm.View) error { return s.mayOpen(v, keys, x.Key, contextID(x)) })
	})
}
