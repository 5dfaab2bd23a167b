package node

import (
	"slices"

	"hive/gossip"
	"hive/internal/vfs"
	"hive/node/space"
	"hive/node/usage"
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
