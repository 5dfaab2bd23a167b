package diagnosis

import (
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/admin"
)

func TestStatusSaysWhatIsWrong(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := now.Add(-5 * time.Minute)
	with := func(change func(*admin.Status)) admin.Status { // a healthy cluster of three with one change
		s := admin.Status{Node: "n-1", Formed: true, TargetSize: 3, Epoch: 2, Groups: []admin.Group{{Group: "control", State: "Leader", Leader: "n-1"}},
			Places: &admin.Places{All: 3072, Each: 3}}
		for _, n := range []fsm.NodeID{"n-1", "n-2", "n-3"} {
			s.Members = append(s.Members, admin.Member{Node: n, Addr: "10.0.0.1:8443", Caps: []string{"s3"}, Suffrage: "Voter", Epoch: 2, Health: "alive"})
			s.Nodes = append(s.Nodes, admin.NodeHealth{Node: n, Disk: &admin.Disk{Total: 100 << 30, Free: 50 << 30, Reserve: 2 << 30}})
		}
		change(&s)
		return s
	}
	trouble := func(ts ...admin.Trouble) admin.Status {
		return with(func(s *admin.Status) { s.Nodes[1].Troubles = ts })
	}
	type want struct{ what, do string }
	cases := map[string]struct {
		status admin.Status
		want   []want
	}{
		"well": {with(func(*admin.Status) {}), nil},
		"a silent notification target": {with(func(s *admin.Status) {
			s.Backlogs = map[string]admin.Backlog{"hook": {Waiting: 2, Since: ago, Problem: "refused", Dropped: 1, Last: ago}, "new": {Waiting: 1, Since: now}, "old": {Dropped: 1, Last: ago.Add(-48 * time.Hour)}}
			s.Untold = 7
		}), []want{{"2 event notifications are pending for target hook: refused", "hive notification-target test hook"}, {"1 event notification was dropped for target hook", ""}, {"none were sent for 7 changes", ""}}},
		"forming": {with(func(s *admin.Status) { s.Formed, s.Members = false, s.Members[:1] }), []want{{"1 of 3 nodes joined", "hive token create"}}},
		"not acknowledged": {with(func(s *admin.Status) { s.Formed, s.Members[2].Epoch = false, 1 }),
			[]want{{"All 3 nodes joined, and 2 acknowledged", "forms once all nodes respond"}}},
		"behind":   {with(func(s *admin.Status) { s.Members[1].Epoch = 1 }), []want{{"n-2 has acknowledged settings epoch 1, but the current epoch is 2", ""}}},
		"removed":  {with(func(s *admin.Status) { s.Node = "n-4" }), []want{{"no longer a member of the cluster", "remove its data directory"}}},
		"electing": {with(func(s *admin.Status) { s.Groups = append(s.Groups, admin.Group{Group: "index-0"}) }), []want{{"No leader in index-0", "election"}}},
		"placed group without a quorum": {with(func(s *admin.Status) {
			s.Groups = append(s.Groups, admin.Group{Group: "index-1", Voters: []fsm.NodeID{"n-1", "n-8", "n-9"}})
		}), []want{{"No leader in index-1", "1 of its 3 voters are alive and 2 are needed: start n-8"}}},
		"silent log": {with(func(s *admin.Status) { s.Groups[0] = admin.Group{Group: "control", State: admin.StateSilent} }),
			[]want{{"The Raft log of control is not responding", "dmesg"}}},
		"just started": {admin.Status{Node: "n-1", Formed: true, Groups: []admin.Group{{Group: "control"}}}, []want{{"No leader in control", "has just started"}}},
		"dead":         {with(func(s *admin.Status) { s.Members[2].Health = "dead" }), []want{{"n-3 (10.0.0.1:8443) is dead", "hive node remove n-3 --force"}}},
		"a rotation of keys that waits": {with(func(s *admin.Status) { s.Members[2].Health, s.Rotating = "dead", []fsm.KeyKind{fsm.KeyGossip} }),
			[]want{{"n-3 (10.0.0.1:8443) is dead", ""}, {"Key rotation (gossip) is waiting for n-3", "hive node remove"}}},
		"suspect": {with(func(s *admin.Status) { s.Members[2].Health = "suspect" }), []want{{"n-3 (10.0.0.1:8443) is suspect", "marked dead or alive"}}},
		"vacant": {with(func(s *admin.Status) { s.Members, s.Places.Vacant = s.Members[:2], 1024 }),
			[]want{{"1024 of 3072 shard slots are vacant", "Join another node"}}},
		"vacant for a moment": {with(func(s *admin.Status) { s.Places.Vacant = 1024 }), []want{{"1024 of 3072 shard slots", "automatically"}}},
		"filling":             {with(func(s *admin.Status) { s.Places.Filling = 1024 }), []want{{"1024 of 3072 shard slots are being rebuilt", "before you stop or remove another node"}}},
		"one copy":            {with(func(s *admin.Status) { s.Places.Each, s.Places.Growth = 1, "RS(2,1)" }), []want{{"Objects have no redundancy, although the cluster has enough nodes for RS(2,1)", "hive placement grow"}}},
		"owed":                {with(func(s *admin.Status) { s.Repair.Owed, s.Repair.Since = 9, ago }), []want{{"9 shards are pending handoff, with no progress for 5m0s", "warnings in the nodes' logs"}}},
		"owed to a dead node": {with(func(s *admin.Status) { s.Repair.Owed, s.Repair.Since, s.Members[2].Health = 9, ago, "dead" }), []want{{"n-3", ""}}},
		"owed for a moment":   {with(func(s *admin.Status) { s.Repair.Owed, s.Repair.Since = 9, now }), nil},
		"rot":                 {with(func(s *admin.Status) { s.Repair.Rotten, s.Repair.Unsafe = 2, 1 }), []want{{"corruption in 2 shards", ""}, {"1 blob has fewer shards", ""}}},
		"disk nearly full":    {with(func(s *admin.Status) { s.Nodes[2].Disk.Free = 5 << 30 }), []want{{"disk of n-3 is nearly full: 3 GiB of 100 GiB", "larger disk"}}},
		"disk filling up": {with(func(s *admin.Status) { s.Nodes[2].Disk.Free, s.Nodes[2].Disk.Shards = 26<<30, 74<<30 }),
			[]want{{"disk of n-3 is filling up: 24 GiB of 100 GiB", "hive placement plan"}}},
		"disk full": {with(func(s *admin.Status) {
			s.Nodes[2].Disk.Free, s.Nodes[2].Troubles = 1<<30, []admin.Trouble{{Kind: admin.TroubleDiskFull}}
		}), []want{{"The disk of n-3 is full", "Delete objects"}}},
		"disk hangs": {trouble(admin.Trouble{Kind: admin.TroubleDiskHangs, Since: ago}), []want{{"disk of n-2 has not responded for 5m0s", "dmesg"}}},
		"disk fails": {trouble(admin.Trouble{Kind: admin.TroubleDisk, Cause: "disk failed to write"}), []want{{"n-2 is rejecting writes: disk failed to write", "restart"}}},
		"raft log":   {trouble(admin.Trouble{Kind: admin.TroubleRaft, Group: "control", Cause: "silent"}), []want{{"n-2 cannot lead control: silent", "disk"}}},
		"repairing": {trouble(admin.Trouble{Kind: admin.TroubleRepair, Since: ago, Count: 7, Total: 9, Cause: "the store was empty"}),
			[]want{{"n-2 is rebuilding shards (the store was empty): 7 of 9 blobs checked, running for 5m0s", "before you stop or remove another node"}}},
		"lost blobs": {trouble(admin.Trouble{Kind: admin.TroubleLost, Count: 1}), []want{{"n-2 cannot repair 1 blob", "Bring nodes back"}}},
		"no session": {trouble(admin.Trouble{Kind: admin.TroubleBGP, Cause: "192.0.2.1: connection refused"}), []want{{"n-2 has no BGP session with 192.0.2.1: connection refused", "port 179"}}},
		"no KVM":     {trouble(admin.Trouble{Kind: admin.TroubleKVM}), []want{{"n-2 is waiting for KVM", "accelerator=tcg"}}},
		"no switch":  {trouble(admin.Trouble{Kind: admin.TroubleSwitch}), []want{{"Open vSwitch is not running on n-2", "openvswitch-switch"}}},
		"full volumes": {trouble(admin.Trouble{Kind: admin.TroubleWritesWait, Volume: "vol-1"}, admin.Trouble{Kind: admin.TroubleWritesWait, Volume: "vol-2"}),
			[]want{{"Writes to 2 volumes on n-2 have been waiting for free space", "Delete objects"}}},
		"no majority": {trouble(admin.Trouble{Kind: admin.TroubleFlushesWait, Volume: "vol-1"}), []want{{"Writes to vol-1 on n-2 have been waiting for a quorum", "Restore the nodes"}}},
		"a copy away": {trouble(admin.Trouble{Kind: admin.TroubleCopyAway, Volume: "vol-1", Copy: "n-3"}), []want{{"The log replicas on n-3 of vol-1", "Bring n-3 back"}}},
		"a copy lost": {trouble(admin.Trouble{Kind: admin.TroubleCopyLost, Volume: "vol-1", Copy: "n-4"}), []want{{"n-4 had log replicas of vol-1", "automatically"}}},
		"logs without a home": {with(func(s *admin.Status) { s.VolumeLogs = &admin.VolumeLogs{Lacking: 2, Homeless: 1, Waiting: 1} }),
			[]want{{"2 volumes are missing a log replica", "automatically"}, {"No node can host a log replica for 1 volume", "Join another node"}, {"The log replicas of 1 volume cannot be rebuilt", "Bring the nodes back"}}},
		"logs of a drained node": {with(func(s *admin.Status) { s.VolumeLogs = &admin.VolumeLogs{Leaving: 2, Moving: 2} }), nil},
		"not encrypted": {with(func(s *admin.Status) {
			s.Nodes[0].Troubles = []admin.Trouble{{Kind: admin.TroubleBare, Peer: "n-2"}, {Kind: admin.TroubleBare, Peer: "n-3"}}
			s.Nodes[1].Troubles = []admin.Trouble{{Kind: admin.TroubleBare, Cause: "address already in use"}, {Kind: admin.TroubleBare, Peer: "n-3"}}
		}), []want{{"n-2 does not encrypt instance traffic yet: address already in use", "UDP port 5789"}, {"n-3 does not encrypt instance traffic yet", "version"}}},
		"says nothing": {with(func(s *admin.Status) { s.Nodes[1] = admin.NodeHealth{Node: "n-2", Error: "timeout"} }), []want{{"n-2 is alive but did not report its health: timeout", "on that node"}}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			got := Of(c.status, now)
			if len(got) != len(c.want) {
				t.Fatalf("problems %q, want %d", got, len(c.want))
			}
			for i, p := range got {
				if !strings.Contains(p.What, c.want[i].what) || p.Do == "" || !strings.Contains(p.Do, c.want[i].do) {
					t.Errorf("problem %q, do %q; want %q", p.What, p.Do, c.want[i])
				}
			}
			for i := range c.status.Groups {
				c.status.Groups[i].Leader = ""
			}
			for _, p := range Of(c.status, now) {
				for _, needs := range []string{"hive node remove", "hive token create", "snapshot"} {
					if strings.Contains(p.Do, needs) {
						t.Errorf("without a leader %q is advised", p.Do)
					}
				}
			}
		})
	}
}
