// Package sim places the instances of large clusters: the real operations of EC2 and the real state machine, and nodes that exist in gossip only.
package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/fsm/fsmtest"
)

// atOnce is the most that one request can launch.
const atOnce = 100

// cluster has nodes of different sizes in three zones.
type cluster struct {
	t       testing.TB
	group   *timed
	service *ec2.Service
	nodes   []scheduler.Node
	images  []string // of x86_64 and of arm64
}

func newCluster(t testing.TB, nodes int) *cluster {
	c := &cluster{t: t, group: &timed{Group: fsmtest.New(t, fsm.Control)}, images: []string{"ami-0123456789abcdef0", "ami-0123456789abcdef1"}}
	for i := range nodes {
		size := []int{128, 256, 512}[i%3]
		n := scheduler.Node{
			ID: fsm.NodeID(fmt.Sprintf("n-node%d", i)), Zone: fmt.Sprintf("%s%c", ec2test.Region, 'a'+i/3%3), Caps: []string{scheduler.CapEC2, scheduler.CapEBS}, Alive: true,
			VCPUs: size, MemoryMiB: int64(size) << 12,
		}
		if i%10 == 9 {
			n.Archs = []string{"arm64"}
		}
		c.nodes = append(c.nodes, n)
	}
	for i, n := range c.nodes {
		m := fsm.Member{ID: n.ID, Zone: n.Zone}
		if i == 0 {
			c.must(&fsm.InitCluster{
				Cluster: fsm.Cluster{ID: "c-00000001", Region: ec2test.Region, TargetSize: 3}, Member: m, Token: fsm.Token{ID: "t", UsesLeft: nodes, Expires: 1 << 40},
			})
			continue
		}
		c.must(&fsm.AdmitMember{Member: m, TokenID: "t", Now: 1, Settings: fsm.Settings{Epoch: uint64(i), Bundle: []byte("x")}})
	}
	const owner = ec2test.AliceID
	c.must(&fsm.CreateAccount{Account: fsm.Account{ID: owner}})
	for i, arch := range []string{"x86_64", "arm64"} {
		snap, vol := fsm.SnapshotID(fmt.Sprintf("snap-%017x", i)), fsm.VolumeID(fmt.Sprintf("vol-%017x", i))
		c.must(
			&fsm.CreateVolume{Volume: fsm.Volume{ID: vol, Account: owner, Zone: c.nodes[0].Zone, Size: 2, Type: "gp3", Lineage: string(vol), Replicas: []fsm.NodeID{c.nodes[0].ID}}},
			&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: snap, Account: owner, Volume: vol, Started: 1}},
			&fsm.RegisterImage{Image: fsm.Image{
				ID: fsm.ImageID(c.images[i]), Account: owner, Name: arch, Arch: arch, BootMode: "uefi", RootDevice: "/dev/sda1", Public: true,
				Mappings: []fsm.BlockMapping{{Device: "/dev/sda1", Snapshot: snap, Size: 2, Type: "gp3", DeleteOnTermination: true}},
			}},
		)
	}
	c.service = ec2.New(ec2.Config{
		Region: ec2test.Region, Node: c.nodes[0].ID, Control: c.group, Nodes: func() []scheduler.Node { return c.nodes }, Leader: func() bool { return true },
		Replicas: 3, Clock: time.Now, Rand: ec2test.Random(), Log: slog.New(slog.DiscardHandler),
	})
	return c
}

func (c *cluster) must(cmds ...fsm.Command) {
	c.t.Helper()
	for _, cmd := range cmds {
		if err := c.group.Propose(c.t.Context(), cmd); err != nil {
			c.t.Fatalf("%T: %v", cmd, err)
		}
	}
}

func strategies() []types.PlacementStrategy {
	return []types.PlacementStrategy{types.PlacementStrategyCluster, types.PlacementStrategySpread, types.PlacementStrategyPartition}
}

// account makes an account with a placement group of each kind.
func (c *cluster) account(i int) *principal.Caller {
	c.t.Helper()
	id := fmt.Sprintf("%012d", 300_000_000_000+i)
	c.must(&fsm.CreateAccount{Account: fsm.Account{ID: fsm.AccountID(id)}})
	caller := &principal.Caller{Account: id, ARN: "arn:aws:iam::" + id + ":root", Root: true}
	for _, s := range strategies() {
		in := &sdk.CreatePlacementGroupInput{GroupName: aws.String(string(s)), Strategy: s}
		if s == types.PlacementStrategyPartition {
			in.PartitionCount = aws.Int32(4)
		}
		if _, err := c.service.CreatePlacementGroup(c.t.Context(), caller, in); err != nil {
			c.t.Fatal(err)
		}
	}
	return caller
}

// launch has an account launch up to n instances. It returns how many there were room for.
func (c *cluster) launch(caller *principal.Caller, typ types.InstanceType, arm bool, group string, n int) int {
	c.t.Helper()
	in := &sdk.RunInstancesInput{ImageId: &c.images[0], InstanceType: typ, MinCount: aws.Int32(1), MaxCount: aws.Int32(int32(n))}
	if arm {
		in.ImageId = &c.images[1]
	}
	if group != "" {
		in.Placement = &types.Placement{GroupName: &group}
	}
	c.group.asked = time.Now()
	out, err := c.service.RunInstances(c.t.Context(), caller, in)
	if err != nil {
		c.t.Fatal(err)
	}
	return len(out.Instances)
}

// fill launches n instances for accounts with so many each: plain ones of several types, some for arm64, and some of each placement group.
func (c *cluster) fill(n, each int) (made int) {
	c.t.Helper()
	draw := rand.New(rand.NewPCG(1, 2))
	plain := []types.InstanceType{"t3.nano", "t3.micro", "t3.small", "t3.medium", "m5.large"}
	for account := 0; made < n; account++ {
		caller, enough := c.account(account), min(n, made+each)
		for _, s := range strategies() {
			made += c.launch(caller, "t3.micro", false, string(s), 7)
		}
		made += c.launch(caller, "t4g.micro", true, "", each/10)
		for made < enough {
			made += c.launch(caller, plain[draw.IntN(len(plain))], false, "", min(atOnce, enough-made))
		}
	}
	return made
}

// check fails the test if an instance is where it must not be, or if a node has more than it can hold.
func (c *cluster) check() (instances int) {
	c.t.Helper()
	nodes := map[fsm.NodeID]scheduler.Node{}
	for _, n := range c.nodes {
		nodes[n.ID] = n
	}
	err := c.group.View(func(v *fsm.View) error {
		used := map[fsm.NodeID]fsm.NodeUse{}
		type place struct {
			group fsm.PlacementGroupID
			node  fsm.NodeID
		}
		beside, zoneOf := map[place]fsm.Instance{}, map[fsm.PlacementGroupID]string{}
		for id, i := range fsm.Instances.Scan(v, "") {
			instances++
			n := nodes[i.Node]
			u := used[i.Node]
			u.VCPUs, u.Memory = u.VCPUs+i.VCPUs, u.Memory+i.Memory
			used[i.Node] = u
			subnet, _ := fsm.Subnets.Get(v, i.Subnet)
			if (len(n.Archs) > 0) != (i.Arch == "arm64") || i.Zone != n.Zone || subnet.Zone != n.Zone {
				c.t.Errorf("%s, of %s and in %s, is on %+v", id, i.Arch, i.Zone, n)
			}
			group, ok := fsm.PlacementGroups.Get(v, i.PlacementGroup)
			if !ok {
				continue
			}
			other, together := beside[place{group.ID, i.Node}]
			zone := zoneOf[group.ID]
			switch {
			case group.Strategy == fsm.PlaceCluster && zone != "" && zone != i.Zone,
				group.Strategy == fsm.PlacePartition && (i.Partition == 0 || together && other.Partition != i.Partition),
				group.Strategy == fsm.PlaceSpread && together:
				c.t.Errorf("%s and %s of a placement group with the strategy %s are on %s", id, other.ID, group.Strategy, i.Node)
			}
			beside[place{group.ID, i.Node}], zoneOf[group.ID] = i, i.Zone
		}
		for id, u := range used {
			if n := nodes[id]; u.VCPUs > n.VCPUs || u.Memory > n.MemoryMiB || u != fsm.UseOf(v, id) {
				c.t.Errorf("%+v has instances with %+v, the state has %+v", n, u, fsm.UseOf(v, id))
			}
		}
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return instances
}

// TestEveryInstanceIsWhereItMayBe fills a cluster until an account finds no room.
func TestEveryInstanceIsWhereItMayBe(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 60)
	made := c.fill(2000, 100)
	if got := c.check(); got != made || made < 2000 {
		t.Errorf("%d instances were launched, and the state has %d", made, got)
	}
}

// timed measures how long launches take before they are proposed, and how long the state machine takes for their records.
type timed struct {
	*fsmtest.Group
	asked            time.Time // when the present launch was requested
	placed, recorded time.Duration
}

// Propose applies cmd.
func (g *timed) Propose(ctx context.Context, cmd fsm.Command) error {
	if _, launch := cmd.(*fsm.LaunchInstances); launch {
		began := time.Now()
		g.placed += began.Sub(g.asked)
		defer func() { g.recorded += time.Since(began) }()
	}
	return g.Group.Propose(ctx, cmd)
}

// BenchmarkAHundredThousandInstances launches them on a thousand nodes, for a hundred accounts.
func BenchmarkAHundredThousandInstances(b *testing.B) {
	const nodes, instances = 1000, 100_000
	for b.Loop() {
		b.StopTimer()
		c := newCluster(b, nodes)
		began := time.Now()
		b.StartTimer()
		made := c.fill(instances, 1000)
		b.StopTimer()
		total := time.Since(began)
		b.ReportMetric(c.group.placed.Seconds(), "s-to-place")
		b.ReportMetric(c.group.recorded.Seconds(), "s-to-record")
		b.ReportMetric((total - c.group.placed - c.group.recorded).Seconds(), "s-to-answer")
		if got := c.check(); got != made {
			b.Errorf("%d instances were launched, and the state has %d", made, got)
		}
		b.StartTimer()
	}
}
