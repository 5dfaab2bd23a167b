package ec2

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/ec2/failover"
	"hive/ec2/network"
	"hive/fsm"
)

// start runs the controller until the test ends.
func (r *rig) start() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.service.Run(ctx) }()
	r.T.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			r.T.Error(err)
		}
	})
}

func (r *rig) state(v *fsm.View, id string) string {
	i, _ := fsm.Instances.Get(v, fsm.InstanceID(id))
	return i.State
}

func TestTheControllerMakesDefaultNetworks(t *testing.T) {
	r := newRig(t)
	r.start()
	r.Until("two default VPCs with two subnets each", func(v *fsm.View) bool {
		vpc, a := fsm.DefaultVPC(v, ec2test.AliceID)
		_, b := fsm.DefaultVPC(v, ec2test.BobID)
		return a && b && len(network.DefaultSubnets(v, vpc.ID)) == 2
	})
	r.Must(&fsm.AdmitMember{
		Member: fsm.Member{ID: "n-node4", Zone: "us-test-1c"}, TokenID: "t", Now: 1, Settings: fsm.Settings{Epoch: 3, Bundle: []byte("x")},
	})
	r.Until("a third subnet", func(v *fsm.View) bool {
		vpc, _ := fsm.DefaultVPC(v, ec2test.BobID)
		return len(network.DefaultSubnets(v, vpc.ID)) == 3
	})
}

func TestWhatALostNodeWasToEndIsEndedWithoutIt(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ids := r.run(r.Image(), "t3.nano", 5)
	for _, id := range ids[:4] {
		r.Observe(id, fsm.InstanceRunning)
	}
	if _, err := r.Client.StopInstances(ctx, &sdk.StopInstancesInput{InstanceIds: ids[:2]}); err != nil {
		t.Fatal(err)
	}
	r.Observe(ids[1], fsm.InstanceStopped)
	if _, err := r.Client.StartInstances(ctx, &sdk.StartInstancesInput{InstanceIds: ids[1:2]}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.TerminateInstances(ctx, &sdk.TerminateInstancesInput{InstanceIds: ids[2:3]}); err != nil {
		t.Fatal(err)
	}
	lost := r.service.newFailover()
	r.reconcile(lost)
	for i := range r.Nodes {
		r.Kill(i)
	}
	r.reconcile(lost)
	r.View(func(v *fsm.View) {
		if s := r.state(v, ids[0]); s != fsm.InstanceStopping {
			t.Errorf("a node that has just died: %s", s)
		}
	})
	r.Pass(2 * time.Minute)
	r.reconcile(lost)
	r.View(func(v *fsm.View) {
		for n, want := range []string{fsm.InstanceStopped, fsm.InstanceStopped, fsm.InstanceTerminated, fsm.InstanceRunning, fsm.InstanceTerminated} {
			if s := r.state(v, ids[n]); s != want {
				t.Errorf("instance %d is %s, want %s", n, s, want)
			}
		}
	})
	if i := describe(t, r, ids[4])[0]; *i.StateReason.Code != "Server.InternalError" {
		t.Errorf("never started: %+v", i.StateReason)
	}
}

func TestANodeThatGossipDoesNotKnowIsLost(t *testing.T) {
	r := newRig(t)
	id := r.run(r.Image(), "t3.nano", 1)[0]
	r.Observe(id, fsm.InstanceRunning)
	if _, err := r.Client.TerminateInstances(t.Context(), &sdk.TerminateInstancesInput{InstanceIds: []string{id}}); err != nil {
		t.Fatal(err)
	}
	r.NodesMu.Lock()
	r.Nodes = nil // all of the cluster began again, and the node is not back
	r.NodesMu.Unlock()
	lost := r.service.newFailover()
	for range 3 { // it has time to boot, and then its lease has to end
		r.reconcile(lost)
		r.Pass(2 * time.Minute)
	}
	r.View(func(v *fsm.View) {
		if s := r.state(v, id); s != fsm.InstanceTerminated {
			t.Errorf("still %s", s)
		}
	})
}

func TestADetachmentOnALostNodeIsDone(t *testing.T) {
	r := newRig(t)
	id := r.run(r.Image(), "t3.nano", 1)[0]
	r.Observe(id, fsm.InstanceRunning)
	var x fsm.Volume
	read := func() { r.View(func(v *fsm.View) { x, _ = fsm.Volumes.Get(v, x.ID) }) }
	r.View(func(v *fsm.View) { x = fsm.VolumesOf(v, fsm.InstanceID(id))[0] })
	r.Must(&fsm.SetVolumeAttached{ID: x.ID, Generation: x.Generation})
	read()
	r.Must(&fsm.DetachVolume{ID: x.ID, Account: ec2test.AliceID, Rev: x.Rev})
	lost := r.service.newFailover()
	r.reconcile(lost)
	for i := range r.Nodes {
		r.Kill(i)
	}
	for range 2 {
		r.reconcile(lost)
		r.Pass(2 * time.Minute)
	}
	if read(); x.Attachment != nil {
		t.Errorf("still attached: %+v", x.Attachment)
	}
}

func TestWhatIsOverIsForgotten(t *testing.T) {
	r := newRig(t)
	ctx, ami := t.Context(), r.Image()
	in := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
	in.ClientToken = str("once")
	out, err := r.Client.RunInstances(ctx, in)
	if err != nil {
		t.Fatal(err)
	}
	id := *out.Instances[0].InstanceId
	r.Observe(id, fsm.InstanceTerminated)
	tokens := func() (n int) {
		r.View(func(v *fsm.View) {
			for range fsm.ClientTokensBefore(v, math.MaxInt64) {
				n++
			}
		})
		return n
	}
	for _, x := range []struct {
		after             time.Duration
		instances, tokens int
	}{{30 * time.Minute, 1, 1}, {31 * time.Minute, 0, 1}, {24 * time.Hour, 0, 0}} {
		r.Pass(x.after)
		if err := r.service.prune(ctx); err != nil {
			t.Fatal(err)
		}
		if n := len(describe(t, r)); n != x.instances {
			t.Errorf("%d instances are told of", n)
		}
		if n := tokens(); n != x.tokens {
			t.Errorf("%d tokens are kept", n)
		}
	}
}

func (r *rig) reconcile(lost *failover.Controller) {
	r.T.Helper()
	if _, err := lost.Reconcile(r.T.Context()); err != nil {
		r.T.Fatal(err)
	}
}

func newLossRig(t *testing.T) (*rig, *failover.Controller) {
	r := newRig(t)
	lost := r.service.newFailover()
	r.AMI = r.Image()
	for _, n := range r.Nodes {
		r.SetLease(fsm.HostLease{Node: n.ID})
	}
	r.reconcile(lost)
	return r, lost
}

func TestANodeWithoutRootTakesNoLaunches(t *testing.T) {
	r, _ := newLossRig(t)
	const why = "its daemon does not run as root"
	in := ec2test.LaunchInput(r.AMI, "t3.nano", 2, 2)
	in.Placement = &types.Placement{AvailabilityZone: &r.Nodes[0].Zone}
	r.Nodes[0].NoGuests = why
	out, err := r.Client.RunInstances(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range out.Instances {
		if node := r.NodeOf(*i.InstanceId); node != "n-node2" {
			t.Errorf("placed on %s", node)
		}
	}
	r.Nodes[1].NoGuests, in.ClientToken = why, nil
	_, err = r.Client.RunInstances(t.Context(), in)
	if err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "StatusCode: 400") {
		t.Errorf("without another node in the zone: %v", err)
	}
}
