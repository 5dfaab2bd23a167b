package node

import (
	"context"
	"slices"

	"hive/fsm"
	"hive/gossip"
	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/space"
	"hive/node/usage"
	"hive/s3"
)

func (d *daemon) newSpaceGuard() *space.Guard {
	return space.New(space.Config{
		Node: d.cfg.Node, Dir: string(d.dir), RaftDir: d.dir.Path(raftDir), Space: vfs.OS{}.Space, Announce: d.announce, Log: d.log,
		Snapshot: func() int64 { return slices.Max(mapGroups(d.localGroups(), (*group).StateBytes)) },
		Peers: func() []gossip.Member {
			return slices.DeleteFunc(d.gossip.Members(), func(m gossip.Member) bool { return !d.gossip.Alive(m.Node) })
		},
	})
}

func (d *daemon) newLedger() *usage.Ledger {
	return usage.New(usage.Config{
		Control: d.control, Router: d.router,
		Buckets: func() (usage.Buckets, error) { return d.objectService() },
	})
}

func (d *daemon) usageHistory(objects *s3.Service) *usage.History {
	return &usage.History{
		Control: failFast{d.control}, Leads: d.runsSchedules, Clock: d.clock.Now, Log: d.log,
		Stored: func(ctx context.Context) (map[fsm.AccountID]fsm.UsageDay, error) { return d.storedBytes(ctx, objects) },
		Capacity: func(ctx context.Context) (*admin.Capacity, error) {
			s, err := d.operator.Status(ctx, true)
			return s.Capacity, err
		},
	}
}

func (d *daemon) storedBytes(ctx context.Context, objects *s3.Service) (map[fsm.AccountID]fsm.UsageDay, error) {
	var accounts []fsm.Account
	if err := d.control.View(func(v *fsm.View) error { accounts = fsm.Accounts(v, ""); return nil }); err != nil {
		return nil, err
	}
	out := map[fsm.AccountID]fsm.UsageDay{}
	for _, a := range accounts {
		other, _, err := d.ledger.Count(ctx, a.ID)
		if err != nil {
			return nil, err
		}
		out[a.ID] = fsm.UsageDay{OtherBytes: other}
	}
	buckets, err := objects.Sizes(ctx)
	for _, b := range buckets {
		u := out[b.Owner]
		for _, bytes := range b.Bytes {
			u.ObjectBytes += bytes
		}
		out[b.Owner] = u
	}
	return out, err
}
