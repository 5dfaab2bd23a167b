package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/backup/archive"
)

var errSuspended = errors.New("this cluster is restored, and the backup place is the original's: " +
	"run `hive backup promote` if the original is gone, or give another place with --to")

// claimWithin limits the wait for a place that does not answer.
const claimWithin = time.Minute

// Claim implements operator.Backups.
func (b backups) Claim(ctx context.Context, place fsm.BackupPlace, create, takeOver bool) error {
	_, err := b.n.claimPlace(ctx, place, archive.Claimant{Cluster: b.n.cfg.ClusterID, Create: create, TakeOver: takeOver})
	return err
}

// ownPlace returns the plan's place for writing.
func (n *Node) ownPlace(ctx context.Context, plan fsm.BackupPlan) (archive.Store, error) {
	if plan.Suspended {
		return nil, errSuspended
	}
	return n.claimPlace(ctx, plan.To, archive.Claimant{Cluster: n.cfg.ClusterID, Create: !plan.HasUsed(plan.To.Directory)})
}

func (n *Node) claimPlace(ctx context.Context, place fsm.BackupPlace, who archive.Claimant) (archive.Store, error) {
	store, err := n.backupStore(place)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, claimWithin)
	defer cancel()
	if store, err = archive.Claim(ctx, store, who); err != nil {
		return nil, fmt.Errorf("on %s: %w", n.cfg.Node, err)
	}
	return store, nil
}

// checkDirectory reports whether the schedule's directory is usable, and records changes of that in the plan. So the
// status shows an unmounted share at once, and not when the next backup is due.
func (n *Node) checkDirectory(ctx context.Context, plan fsm.BackupPlan) (usable bool, err error) {
	if plan.Every == 0 || plan.To.Directory == "" {
		return true, nil
	}
	_, failure := n.ownPlace(ctx, plan)
	refused, recorded := false, false
	for _, cause := range []error{archive.ErrUnmounted, archive.ErrOtherOwner} {
		refused, recorded = refused || errors.Is(failure, cause), recorded || strings.Contains(plan.Cause, cause.Error())
	}
	switch {
	case refused && plan.Cause != failure.Error():
		err = n.changeBackupPlan(ctx, func(p *fsm.BackupPlan) { p.Failed, p.Cause = n.clock.Now().Unix(), failure.Error() })
	case failure == nil && recorded:
		err = n.changeBackupPlan(ctx, func(p *fsm.BackupPlan) { p.Failed, p.Cause = 0, "" })
	}
	return !refused, err // the next backup reports other failures
}
