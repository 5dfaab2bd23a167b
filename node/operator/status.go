package operator

import (
	"context"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/cluster"
)

// Status returns the cluster's status as this node knows it. It needs no leader and waits for no disk. With all, it
// includes the other nodes' health, which may take two seconds.
func (o *Operator) Status(ctx context.Context, all bool) (admin.Status, error) {
	out, err := o.status(ctx, true)
	if err != nil {
		return out, err
	}
	if all {
		out.Nodes = o.nodesHealth(ctx, out.Node, out.Members)
		out.Capacity = capacityOf(out)
	} else if trouble := o.cfg.Blobs.Trouble(); trouble != nil {
		out.Warnings = append(out.Warnings, "this node is rejecting writes: "+trouble.Error())
	}
	completeEndpoint(&out)
	return out, nil
}

// LocalStatus is the part of Status that needs no request to another node.
func (o *Operator) LocalStatus(ctx context.Context) (admin.Status, error) {
	return o.status(ctx, false)
}

func (o *Operator) status(ctx context.Context, remote bool) (admin.Status, error) {
	out := o.cfg.Self.About()
	warn := func(text string) { out.Warnings = append(out.Warnings, text) }
	servers := o.groupStatus(ctx, &out, remote)
	replaying := o.replaying()
	known, since, ok := o.state.ask(o.readState)
	switch {
	case !ok:
		warn("this node's state has not been readable since " + since.UTC().Format(time.RFC3339) + ": its disk is not " +
			"responding")
	case known.err != nil && replaying:
		warn("this node is rebuilding its state, which is unavailable until it catches up with a leader")
	case known.err != nil:
		return out, known.err
	case known.cluster.ID == "":
		warn("this node has not caught up with the cluster yet: check that it can reach another member")
	}
	out.Warnings = append(out.Warnings, known.keys...)
	out.Level, out.InUse = fsm.Level, known.cluster.Level
	out.Formed, out.TargetSize = known.cluster.Formed, known.cluster.TargetSize
	out.Guests, out.Repair, out.Places = known.guests, known.repair, known.places
	out.Absent, out.Alerts = known.absent, known.alerts
	out.Certificates = known.certs
	out.Backlogs, out.Untold, out.VolumeLogs = known.backlogs, known.untold, known.logs
	out.Backup, out.Rotating, out.Restored = known.backup, known.rotating, known.restored
	out.UntestedKey, out.NoBackup = known.untestedKey, known.noBackup
	for _, m := range known.members {
		out.Members = append(out.Members, o.memberStatus(m, servers))
	}
	return out, nil
}

// groupStatus adds this node's part in each group to the status, and returns the servers of the control group.
func (o *Operator) groupStatus(ctx context.Context, out *admin.Status, remote bool) (control []cluster.Server) {
	ctx, cancel := context.WithTimeout(ctx, statusPatience)
	defer cancel()
	groups := slices.DeleteFunc(slices.Clone(o.cfg.Groups()), func(g Group) bool {
		if remote || g.ID() == fsm.ControlGroup {
			return false
		}
		_, local := o.cfg.Router.Replica(g.ID())
		return !local
	})
	out.Groups = make([]admin.Group, len(groups))
	var work supervise.WaitGroup
	if remote {
		work.Go(func() { o.RefreshRepairs(ctx, 0) })
	}
	for i, g := range groups {
		work.Go(func() {
			part, servers, err := g.Part(ctx)
			if err != nil {
				part = admin.Group{Group: g.ID(), State: admin.StateSilent}
			}
			if out.Groups[i] = part; i == 0 {
				control = servers
			}
		})
	}
	work.Wait()
	return control
}

// replaying tells whether a group is still restoring its state.
func (s *Service) replaying() bool {
	return slices.ContainsFunc(s.cfg.Groups(), func(g Group) bool {
		select {
		case <-g.Ready():
			return false
		default:
			return true
		}
	})
}

// knownState is the part of a status that comes from the replicated state.
type knownState struct {
	cluster     fsm.Cluster
	members     []fsm.Member
	guests      *admin.Guests
	absent      []admin.AbsentGuests
	repair      admin.Repair
	places      *admin.Places
	keys        []string // lost or damaged keys
	logs        *admin.VolumeLogs
	backup      *admin.BackupPlan
	untestedKey bool
	alerts      admin.Alerts
	noBackup    bool
	certs       admin.Certificates

	restored *admin.Restored
	rotating []fsm.KeyKind
	err      error

	backlogs map[string]admin.Backlog // see admin.Status
	untold   uint64
}

func (s *Service) readState() (out knownState) {
	out.err = s.cfg.Control.View(func(v *fsm.View) error {
		out.cluster, _ = fsm.TheCluster(v)
		for _, m := range fsm.Members.Scan(v, "") {
			out.members = append(out.members, m)
		}
		var err error
		if out.restored, err = restoredStatus(v, out.cluster); err != nil {
			return err
		}
		if out.certs, err = CertificatesIn(v); err != nil {
			return err
		}
		out.guests, out.absent = s.cfg.Self.Guests(v), absentGuests(v)
		plan := fsm.BackupPlanOf(v)
		if out.untestedKey = plan.Untested; plan.Every > 0 {
			told := toldPlan(plan)
			out.backup = &told
		}
		out.alerts = s.alertsIn(v)
		out.noBackup = hasData(v) && (plan.Last == "" || !plan.Data)
		for kind, r := range fsm.KeyRotations.Scan(v, "") {
			if r.Running() {
				out.rotating = append(out.rotating, kind)
			}
		}
		if s.cfg.Keys != nil {
			out.keys = s.cfg.Keys.Trouble(v)
		}
		if s.cfg.VolumeLogs != nil {
			out.logs = s.cfg.VolumeLogs(v)
		}
		return nil
	})
	if out.err == nil {
		out.repair, out.err = s.Repair()
	}
	if out.err == nil {
		out.backlogs, out.untold, out.err = s.notifyBacklogs()
	}
	out.places = s.cfg.Blobs.Places()
	return out
}

func (o *Operator) memberStatus(m fsm.Member, control []cluster.Server) admin.Member {
	out := admin.Member{
		Node: m.ID, Addr: m.Addr, Zone: m.Zone, Caps: m.Caps, Version: m.Version, Epoch: m.Acked, Health: o.cfg.Nodes.Seen(m.ID),
	}
	switch {
	case m.GivesInstances():
		out.Use = admin.UseDraining
	case !m.TakesInstances():
		out.Use = admin.UseCordoned
	}
	for _, s := range control {
		if s.Node == m.ID {
			out.Suffrage = s.Suffrage()
		}
	}
	leader, ok := o.cfg.Groups()[0].Leader()
	out.Leader = ok && leader == m.ID
	return out
}
