package failover_test

import (
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/ec2/failover"
	"hive/ec2/scheduler"
	"hive/fsm"
)

type rig struct {
	*ec2test.Rig
	failover.Witnesses // nil unless leases have terms
	service            *ec2.Service
	otherZones         bool
}

func newRig(t testing.TB) *rig {
	r := &rig{Rig: ec2test.New(t)}
	env := r.Env()
	compute := ec2.New(ec2.Config{
		Region: env.Region, Control: env.Control, Clock: env.Clock, Rand: env.Rand, Log: env.Log,
		Node: "n-node1", Nodes: r.Gossip, Replicas: 3, Storage: r.Storage,
	})
	r.service = compute
	r.Serve(compute)
	return r
}

func (r *rig) reconcile(lost *failover.Controller) {
	r.T.Helper()
	if _, err := lost.Reconcile(r.T.Context()); err != nil {
		r.T.Fatal(err)
	}
}

func newLossRig(t *testing.T) (*rig, *failover.Controller) {
	r := newRig(t)
	lost := r.newController()
	r.AMI = r.Image()
	for _, n := range r.Nodes {
		r.SetLease(fsm.HostLease{Node: n.ID})
	}
	r.reconcile(lost)
	return r, lost
}

func TestTheInstancesOfALostNodeStartOnAnother(t *testing.T) {
	r, lost := newLossRig(t)
	id := r.RunOn(0, "t3.nano")
	var before fsm.Volume
	r.View(func(v *fsm.View) { before = fsm.VolumesOf(v, fsm.InstanceID(id))[0] })
	r.Kill(0)
	r.reconcile(lost)
	r.Pass(fsm.LeaseTime)
	r.reconcile(lost)
	if node := r.NodeOf(id); node != "n-node1" {
		t.Fatalf("it is on %s, while its node may still act for it", node)
	}
	r.Pass(fsm.LeaseTime / 8)
	r.reconcile(lost)
	if node := r.NodeOf(id); node != "n-node2" {
		t.Fatalf("it is on %s, want the other node of its zone", node)
	}
	r.View(func(v *fsm.View) {
		i, _ := fsm.Instances.Get(v, fsm.InstanceID(id))
		x := fsm.VolumesOf(v, i.ID)[0]
		if i.State != fsm.InstancePending || i.Boot != 2 || x.Owner != "n-node2" || x.Generation <= before.Generation {
			t.Errorf("instance %+v, volume %+v", i, x)
		}
	})
	r.CheckAllocations("after the loss")
	r.Observe(id, fsm.InstanceRunning)
	if i := r.describe(id); *i.PrivateIpAddress == "" || i.State.Name != types.InstanceStateNameRunning {
		t.Errorf("told of as %+v", i)
	}
}

func TestTheInstancesOfARemovedNodeStartOnAnother(t *testing.T) {
	r, lost := newLossRig(t)
	id := r.RunOn(0, "t3.nano")
	r.Kill(0)
	r.Must(&fsm.RemoveMember{Node: "n-node1", Settings: fsm.Settings{Epoch: 3, Bundle: []byte("{}")}})
	r.reconcile(lost)
	if node := r.NodeOf(id); node != "n-node1" {
		t.Fatalf("it is on %s, while its node may still act for it", node)
	}
	r.Pass(2 * fsm.LeaseTime)
	r.reconcile(lost)
	if node := r.NodeOf(id); node != "n-node2" {
		t.Errorf("it is on %s, want the other node of its zone", node)
	}
}

func TestANodeThatIsBackInTimeKeepsItsInstances(t *testing.T) {
	r, lost := newLossRig(t)
	id := r.RunOn(0, "t3.nano")
	for range 3 { // each absence counts for itself
		r.Kill(0)
		r.reconcile(lost)
		r.Pass(fsm.LeaseTime)
		r.reconcile(lost)
		r.Revive(0)
		r.reconcile(lost)
	}
	r.Pass(time.Hour)
	r.reconcile(lost)
	if node := r.NodeOf(id); node != "n-node1" {
		t.Errorf("it is on %s", node)
	}
}

func TestAnOlderNodeKeepsItsInstances(t *testing.T) {
	r := newRig(t)
	lost := r.newController()
	r.AMI = r.Image()
	r.reconcile(lost)
	id := r.RunOn(0, "t3.nano")
	r.Kill(0)
	for range 3 {
		r.reconcile(lost)
		r.Pass(time.Hour)
	}
	if node := r.NodeOf(id); node != "n-node1" {
		t.Errorf("it is on %s, while its node has not promised to let go of it", node)
	}
}

func TestANodeThatWasStoppedHasTheTimeThatItAskedFor(t *testing.T) {
	r, lost := newLossRig(t)
	id := r.RunOn(0, "t3.nano")
	r.SetLease(fsm.HostLease{Node: "n-node1", Absent: true, For: (2 * time.Minute).Milliseconds()})
	r.Kill(0)
	r.reconcile(lost)
	r.Pass(2 * time.Minute)
	if r.reconcile(lost); r.NodeOf(id) != "n-node1" {
		t.Error("it was moved before that time was over")
	}
	r.Pass(15 * time.Second)
	if r.reconcile(lost); r.NodeOf(id) != "n-node2" {
		t.Error("it was not moved after that time")
	}
}

func TestANodeThatWasNeverSeenHasTimeToBoot(t *testing.T) {
	r, _ := newLossRig(t)
	id := r.RunOn(0, "t3.nano")
	r.Kill(0)
	lost := r.newController() // of a leader that has just begun as well
	r.reconcile(lost)
	r.Pass(time.Minute)
	if r.reconcile(lost); r.NodeOf(id) != "n-node1" {
		t.Error("it was moved after a minute")
	}
	r.Pass(time.Minute)
	r.reconcile(lost)
	r.Pass(fsm.LeaseTime * 2)
	if r.reconcile(lost); r.NodeOf(id) != "n-node2" {
		t.Error("it was not moved in the end")
	}
}

func TestLostInstancesStartInTheOrderOfTheirPriority(t *testing.T) {
	r, lost := newLossRig(t)
	var ids []string
	for range 3 { // each takes half of the other node's memory
		ids = append(ids, r.RunOn(0, "t3.small"))
		r.Pass(time.Second) // of equal priority, the oldest one starts first
	}
	r.Nodes[1].MemoryMiB = 4096
	tag := func(id, value string) {
		key := failover.PriorityTag
		if _, err := r.Client.CreateTags(t.Context(), &sdk.CreateTagsInput{Resources: []string{id}, Tags: []types.Tag{{Key: &key, Value: &value}}}); err != nil {
			t.Fatal(err)
		}
	}
	tag(ids[0], "high") // no number: as without the tag
	tag(ids[2], "5")
	stays := r.RunOn(0, "t3.nano")
	if _, err := r.Client.ModifyInstanceMaintenanceOptions(t.Context(), &sdk.ModifyInstanceMaintenanceOptionsInput{InstanceId: &stays, AutoRecovery: types.InstanceAutoRecoveryStateDisabled}); err != nil {
		t.Fatal(err)
	}
	r.Kill(0)
	r.reconcile(lost)
	r.Pass(fsm.LeaseTime * 2)
	r.reconcile(lost)
	for i, want := range []fsm.NodeID{"n-node2", "n-node1", "n-node2"} {
		if node := r.NodeOf(ids[i]); node != want {
			t.Errorf("instance %d is on %s, want %s", i, node, want)
		}
	}
	if node := r.NodeOf(stays); node != "n-node1" {
		t.Errorf("the one that would rather stay down is on %s", node)
	}
	fits, err := r.service.Why(t.Context(), fsm.InstanceID(ids[1]))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"is not responding", "has 0 MiB of memory free, but t3.small needs 2048", "is in zone us-test-1b"} {
		if n := fits.Nodes[i]; !strings.HasPrefix(n.No, want) {
			t.Errorf("%s: %q, want %q", n.Node, n.No, want)
		}
	}
	r.otherZones = true
	if r.reconcile(lost); r.NodeOf(ids[1]) != "n-node3" {
		t.Error("it did not start in another zone, as permitted")
	}
	r.CheckAllocations("in the end")
}

func (r *rig) newController() *failover.Controller {
	return failover.New(r.service.Core, failover.Config{
		Cluster:   scheduler.Cluster{Nodes: r.Gossip, OtherZones: func() bool { return r.otherZones }},
		Witnesses: r, Leader: func() bool { return true }, Monotonic: r.Now, NodeLostAfter: time.Minute,
	})
}

func (r *rig) describe(id string) types.Instance {
	out, err := r.Client.DescribeInstances(r.T.Context(), &sdk.DescribeInstancesInput{InstanceIds: []string{id}})
	r.NoError(err)
	return out.Reservations[0].Instances[0]
}
