package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
	"hive/internal/tick"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
)

// backups implements operator.Backups.
type backups struct{ n *Node }

func (b backups) CheckRecipient(recipient string) error { return archive.CheckRecipient(recipient) }

// Create writes a backup from this node.
func (b backups) Create(ctx context.Context, plan fsm.BackupPlan, did func(string)) (out admin.Backup, err error) {
	n := b.n
	if !n.saving.TryLock() {
		return out, errors.New("this node is writing a backup already: wait for it")
	}
	defer n.saving.Unlock()
	to, err := n.ownPlace(ctx, plan)
	if err != nil {
		return out, err
	}
	var data saveData
	var late []admin.LateVolume
	if plan.Data {
		var end func() error
		if end, err = archive.Begin(ctx, to, n.cfg.ClusterID, n.clock.Now()); err != nil {
			return out, err
		}
		defer func() { err = errors.Join(err, end()) }()
		if data, late, err = n.dataOf(ctx, to, plan, did); err != nil {
			return out, err
		}
	}
	did("reading the states of " + fmt.Sprint(len(n.groups)) + " groups")
	created := n.clock.Now()
	states, held, err := n.states(ctx)
	if err != nil {
		return out, err
	}
	taken := n.clock.Now()
	m, err := archive.Create(ctx, to, archive.Options{
		Cluster: n.cfg.ClusterID, Region: n.cfg.Region, Version: cluster.Version, Recipient: plan.Recipient, SealKey: n.box.Keys(),
		States: states, Data: data, Created: created, Taken: taken, Spool: n.opts.Dir, Progress: did,
	})
	if err != nil {
		return out, err
	}
	n.log.Info("backup", "name", m.Name, "to", to, "bytes", m.Size(), "held", held)
	out = admin.Backup{
		Name: m.Name, Cluster: string(m.Cluster), Version: m.Version, Created: m.Created, Size: m.Size(), Held: float64(held.Microseconds()) / 1000,
		Late: late,
	}
	for _, v := range late {
		n.log.Warn("the backup has an earlier checkpoint of a volume", "volume", v.Volume, "cause", v.Cause)
	}
	if m.Data != nil {
		out.Blobs, out.Missing = m.Data.Blobs, m.Data.Missing
	}
	return out, nil
}

// backupStore returns the store at a place.
func (n *Node) backupStore(p fsm.BackupPlace) (archive.Store, error) {
	secret := []byte(nil)
	if p.Bucket != "" {
		var err error
		if secret, err = n.box.Open(p.Secret, fsm.BackupSecret); err != nil {
			return nil, fmt.Errorf("secret key of the place for backups: %w", err)
		}
	}
	store, err := archive.At(p, string(secret))
	if bucket, ok := store.(*archive.Bucket); ok {
		bucket.Clock = n.clock.Now
	}
	return store, err
}

// changeBackupPlan records what became of the plan's last backup.
func (n *Node) changeBackupPlan(ctx context.Context, change func(*fsm.BackupPlan)) error {
	return cluster.Update(ctx, n.control, func(d *fsm.Draft) error {
		fsm.ChangeBackupPlan(d, change)
		return nil
	})
}

// Backups that the plan asks for.
const (
	backupLook  = 10 * time.Second // between looks at the plan
	backupRetry = 5 * time.Minute  // after a failure, or sooner if the plan asks for more
)

// keepBackups writes backups as the plan says while this node leads the control group.
func (n *Node) keepBackups(ctx context.Context) error {
	for {
		if n.runsSchedules() {
			if err := n.backupIfDue(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
				n.log.Warn("a backup has failed and is tried again", "err", err)
			}
		}
		select {
		case <-tick.After(backupLook):
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) backupIfDue(ctx context.Context) error {
	var plan fsm.BackupPlan
	if err := n.control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil }); err != nil {
		return err
	}
	if plan.Suspended {
		return nil
	}
	if usable, err := n.checkDirectory(ctx, plan); !usable || err != nil {
		return err
	}
	now, every := n.clock.Now(), time.Duration(plan.Every)*time.Second
	if every == 0 || recent(plan.Failed, min(every, backupRetry), now) {
		return nil
	}
	if err := n.saver.begin(ctx); err != nil {
		n.log.Info("the log is not saved yet", "err", err) // if the place is to blame, the backup fails too, and the plan says so
	}
	if recent(plan.Done, every, now) && !n.saver.uncovered(plan) {
		return nil
	}
	_, err := backups{n}.Planned(ctx, plan, func(string) {})
	return err
}

// recent reports whether a Unix time is less than d ago. A time in the future comes from a wrong clock, and must not
// suspend the schedule until then.
func recent(unix int64, d time.Duration, now time.Time) bool {
	age := now.Sub(time.Unix(unix, 0))
	return age > -maxSkew && age < d
}

// Planned writes a backup at the place of the plan, records it there, and deletes old ones.
func (b backups) Planned(ctx context.Context, plan fsm.BackupPlan, did func(string)) (admin.Backup, error) {
	made, err := b.Create(ctx, plan, did)
	if err == nil {
		if plan.Every > 0 {
			did("saving the log")
			if late := b.n.saveLog(ctx); late != nil { // it is tried each minute anyway
				b.n.log.Info("the log is not saved yet", "err", late)
			}
		}
		err = b.prune(ctx, plan, did)
	}
	if ctx.Err() != nil {
		return made, err // it was interrupted, which is no failure of the plan
	}
	return made, errors.Join(err, b.n.changeBackupPlan(ctx, func(p *fsm.BackupPlan) {
		if p.Failed, p.Cause = 0, ""; made.Name != "" {
			p.Last, p.Done, p.Size = made.Name, made.Created.Unix(), made.Size
		}
		if err != nil {
			p.Failed, p.Cause = b.n.clock.Now().Unix(), err.Error()
		}
	}))
}

func (b backups) prune(ctx context.Context, plan fsm.BackupPlan, did func(string)) error {
	from, err := b.n.ownPlace(ctx, plan)
	if err != nil {
		return err
	}
	all, err := archive.List(ctx, from)
	if err != nil {
		return fmt.Errorf("delete old backups: %w", err)
	}
	for _, x := range all {
		if plan.Keep > 0 && x.Time().Sub(b.n.clock.Now()) > maxSkew {
			plan.Keep++ // a backup that a wrong clock has dated in the future must not displace newer ones
		}
	}
	gone, err := archive.Prune(ctx, from, b.n.cfg.ClusterID, plan.Keep)
	for _, name := range gone {
		did("deleted " + name)
	}
	if err != nil {
		return fmt.Errorf("delete old backups: %w", err)
	}
	return nil
}
