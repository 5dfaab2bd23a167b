package compat

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net/netip"

	"hive/awsd/auth/principal"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/net/vpc"
	"hive/service/kms/keystore"
)

// hosts are the nodes for instances: one in each zone, with capacity for a few.
var hosts = []scheduler.Node{
	{ID: "n-a", Zone: region + "a", Caps: []string{scheduler.CapEC2, scheduler.CapEBS}, Alive: true, VCPUs: 16, MemoryMiB: 16 << 10},
	{ID: "n-b", Zone: region + "b", Caps: []string{scheduler.CapEC2, scheduler.CapEBS}, Alive: true, VCPUs: 16, MemoryMiB: 16 << 10},
}

// compute returns an EC2 service without agents, so its instances stay pending.
func (p *inProcess) compute() *ec2.Service {
	return ec2.New(ec2.Config{
		Keys:      keystore.New(keystore.Config{Group: p.group, Sealer: p.box, Clock: p.clock, Rand: rand.Reader}),
		MayUseKey: func(context.Context, *principal.Caller, principal.KeyUse) (bool, error) { return true, nil },
		Region:    region, Node: hosts[0].ID, Control: p.group, Nodes: func() []scheduler.Node { return hosts }, Leader: func() bool { return true },
		Replicas: 1, Clock: p.clock, Rand: ec2test.Random(), Log: slog.New(slog.DiscardHandler),
		Trace: func(v *fsm.View, q fsm.TraceQuestion) (fsm.Trace, error) {
			ends := map[fsm.NodeID]vpc.Underlay{}
			for i, n := range hosts {
				ends[n.ID] = vpc.Underlay{IP: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), Port: 4789}
			}
			return vpc.Trace(v, q, vpc.Ground{Underlay: ends})
		},
	})
}

// host creates the cluster's members, and a public image of another account.
func (p *inProcess) host() {
	p.t.Helper()
	const owner, volume, snapshot = "999999999999", "vol-0123456789abcdef0", "snap-0123456789abcdef0"
	for _, cmd := range []fsm.Command{
		&fsm.InitCluster{
			Cluster: fsm.Cluster{Level: fsm.Level, ID: "c-00000001", Region: region, TargetSize: len(hosts)},
			Member:  fsm.Member{ID: hosts[0].ID, Zone: hosts[0].Zone}, Token: fsm.Token{ID: "t", UsesLeft: 9, Expires: 1 << 50},
		},
		&fsm.AdmitMember{Member: fsm.Member{ID: hosts[1].ID, Zone: hosts[1].Zone}, TokenID: "t", Now: 1, Settings: fsm.Settings{Epoch: 1, Bundle: []byte("x")}},
		&fsm.CreateAccount{Account: fsm.Account{ID: owner}},
		&fsm.CreateVolume{Volume: fsm.Volume{ID: volume, Account: owner, Zone: hosts[0].Zone, Size: 2, Type: "gp3", Lineage: volume, Replicas: []fsm.NodeID{hosts[0].ID}}},
		&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: snapshot, Account: owner, Volume: volume, Started: 1}},
		&fsm.DeleteVolume{ID: volume, Account: owner},
		&fsm.RegisterImage{Image: fsm.Image{
			ID: "ami-0123456789abcdef0", Account: owner, Name: "debian", Arch: "x86_64", BootMode: "uefi", RootDevice: "/dev/sda1", Public: true,
			Mappings: []fsm.BlockMapping{{Device: "/dev/sda1", Snapshot: snapshot, Size: 2, Type: "gp3", DeleteOnTermination: true}},
		}},
	} {
		if err := p.group.Propose(context.Background(), cmd); err != nil {
			p.t.Fatalf("%T: %v", cmd, err)
		}
	}
}
