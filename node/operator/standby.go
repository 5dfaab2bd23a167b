package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// PromoteRestored makes a restored cluster the successor of its original: it takes over the backup place and ends the
// standby. It can be repeated.
func (o *Operator) PromoteRestored(ctx context.Context) (admin.BackupPlan, error) {
	plan, err := o.currentPlan(ctx)
	if err != nil {
		return admin.BackupPlan{}, err
	}
	// The standby ends first: a backup place that was lost with the original must not keep the services down.
	err = o.decided(ctx, "PromoteRestoredCluster", map[string]any{}, func(d *fsm.Draft) error {
		c, _ := fsm.ReadCluster(d)
		if c.Restored.From == "" {
			return errors.New("this cluster is not in standby after a restore: there is nothing to promote")
		}
		if c.Restored.Standby {
			c.Restored.Standby = false
			fsm.SaveCluster(d, c)
		}
		return nil
	})
	if err != nil || !plan.Suspended {
		return toldPlan(plan), err
	}
	if err := o.cfg.Backups.Claim(ctx, plan.To, false, true); err != nil {
		return admin.BackupPlan{}, fmt.Errorf("the cluster was promoted, "+
			"but its backups stay suspended until you retry or run `hive backup schedule` with --to: %w", err)
	}
	err = o.decided(ctx, "ResumeBackups", map[string]any{"to": shownPlace(plan.To)}, func(d *fsm.Draft) error {
		fsm.ChangeBackupPlan(d, func(p *fsm.BackupPlan) { p.Suspended, p.Failed, p.Cause = false, 0, "" })
		return nil
	})
	if err != nil {
		return admin.BackupPlan{}, err
	}
	return o.BackupPlan(ctx)
}

// restoredStatus returns what is left to do after a restore, or nil.
func restoredStatus(v *fsm.View, c fsm.Cluster) (*admin.Restored, error) {
	r := c.Restored
	if !r.Standby && !r.Unfilled {
		return nil, nil
	}
	bundle, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey)
	if err != nil {
		return nil, err
	}
	out := &admin.Restored{From: string(r.From), Standby: r.Standby, Unfilled: r.Unfilled, HasData: r.HasData}
	hold := func(what string, used bool) {
		if used && r.Standby {
			out.Suspended = append(out.Suspended, what)
		}
	}
	hold("public addresses", fsm.AddressPools.Count(v) > 0)
	hold("bridged subnets", len(maps.Collect(fsm.BridgedSubnets(v))) > 0)
	hold("BGP sessions", fsm.BGPPeers.Count(v) > 0)
	hold("replication to other clusters", fsm.ReplicationTargets.Count(v) > 0)
	hold("alerts", fsm.Alerting.Count(v) > 0)
	hold("notifications", fsm.NotificationTargets.Count(v) > 0)
	for _, m := range fsm.Modules() {
		if m.Suspended != nil {
			what := m.Suspended(v)
			hold(what, what != "")
		}
	}
	hold("events to the external NATS", bundle.Tuning.NATSURL != "")
	return out, nil
}
