package failover_test

import (
	"context"
	"math"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/failover"
	"hive/fsm"
)

// leaseRig has one instance on the first node, with recorded terms. It is also the service's Witnesses.
type leaseRig struct {
	*rig
	lost   *failover.Controller
	id     string
	heard  bool
	behind fsm.NodeID // a witness that applies nothing
}

func (r *leaseRig) Heard(fsm.NodeID) bool { return r.heard }
func (r *leaseRig) Grace() time.Duration  { return 2 * time.Minute }

func (r *leaseRig) Applied(_ context.Context, witness, _ fsm.NodeID) (uint64, error) {
	if witness == r.behind {
		return 0, nil
	}
	return math.MaxUint64, nil
}

func newLeaseRig(t *testing.T, edit func(*fsm.HostLease, fsm.InstanceID)) *leaseRig {
	r := &leaseRig{}
	r.rig, r.lost = newLossRig(t)
	r.Witnesses, r.id = r, r.RunOn(0, "t3.nano")
	x := fsm.HostLease{Node: "n-node1", Terms: &fsm.LeaseTerms{
		Witnesses: map[fsm.InstanceID][]fsm.NodeID{fsm.InstanceID(r.id): {"n-node1", "n-node2", "n-node3"}},
	}}
	if edit != nil {
		edit(&x, fsm.InstanceID(r.id))
	}
	r.SetLease(x)
	return r
}

// after lets seconds pass, and checks where the instance is then.
func (r *leaseRig) after(seconds int, want fsm.NodeID) {
	r.T.Helper()
	for r.reconcile(r.lost); seconds > 0; seconds-- {
		r.Pass(time.Second)
		r.reconcile(r.lost)
	}
	if node := r.NodeOf(r.id); node != want {
		r.T.Fatalf("the instance is on %s, want %s", node, want)
	}
}

func (r *leaseRig) granted() (yes bool) {
	r.View(func(v *fsm.View) { yes = len(fsm.GrantedInstances(v, "n-node1")) > 0 })
	return yes
}

func (r *leaseRig) remove() {
	r.Must(&fsm.RemoveMember{Node: "n-node1", Settings: fsm.Settings{Epoch: 3, Bundle: []byte("{}")}})
}

func (r *leaseRig) checks() types.InstanceStatus {
	out, err := r.Client.DescribeInstanceStatus(r.T.Context(), &sdk.DescribeInstanceStatusInput{})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.InstanceStatuses[0]
}

func TestALeaseTakeoverWaitsForTheRecordedTime(t *testing.T) {
	for seconds, edit := range map[int]func(*fsm.HostLease, fsm.InstanceID){
		16:  nil,
		72:  func(x *fsm.HostLease, _ fsm.InstanceID) { x.Terms.Time = 60_000 },
		134: func(x *fsm.HostLease, _ fsm.InstanceID) { x.Absent, x.For = true, 120_000 },
	} {
		r := newLeaseRig(t, edit)
		r.Kill(0)
		r.after(seconds, "n-node1")
		r.after(2, "n-node2")
	}
}

func TestALeaseOfALivingHostIsRevokedLateAndOnlyIfThatHelps(t *testing.T) {
	r := newLeaseRig(t, nil)
	r.heard = true
	r.Kill(0)
	if r.after(119, "n-node1"); !r.granted() {
		t.Error("revoked within the grace period")
	}
	r.Nodes[1].VCPUs = 0
	if r.after(30, "n-node1"); !r.granted() {
		t.Error("revoked although no node could start the instance")
	}
	r.Nodes[1].VCPUs = 8
	if r.after(11, "n-node1"); r.granted() {
		t.Error("not revoked")
	}
	r.after(1, "n-node2")
}

func TestALeaseTakeoverWaitsForTheWitnesses(t *testing.T) {
	for _, removed := range []bool{false, true} {
		r := newLeaseRig(t, nil)
		r.behind = "n-node3" // a majority, together with the instance's node
		if r.Kill(0); removed {
			r.remove()
		}
		r.after(200, "n-node1")
		r.behind = ""
		r.after(11, "n-node1")
		r.after(2, "n-node2")
		r.View(func(v *fsm.View) {
			if fsm.HostLeases.Has(v, "n-node1") == removed {
				t.Errorf("removed: %v, and so is its having a record", removed)
			}
		})
	}
}

// The recorded terms count, although auto-recovery is enabled by now.
func TestALeaseWithoutOtherWitnessesEndsOnlyWithItsNode(t *testing.T) {
	r := newLeaseRig(t, func(x *fsm.HostLease, id fsm.InstanceID) { x.Terms.Witnesses[id] = []fsm.NodeID{x.Node} })
	r.Kill(0)
	r.after(200, "n-node1")
	if _, err := r.Client.StopInstances(t.Context(), &sdk.StopInstancesInput{InstanceIds: []string{r.id}}); err != nil {
		t.Fatal(err)
	}
	if r.after(30, "n-node1"); r.describe(r.id).State.Name != types.InstanceStateNameStopping {
		t.Error("it could be started elsewhere while it may still run")
	}
	r.remove()
	if r.after(12, "n-node1"); r.describe(r.id).State.Name != types.InstanceStateNameStopped {
		t.Error("it is not stopped after the removal of its node")
	}
}

func TestALeaseThatALiveNodeCannotRenewIsReportedAndTakenOver(t *testing.T) {
	r := newLeaseRig(t, nil)
	r.Nodes[0].Unleased = true
	if status := r.checks().SystemStatus.Status; status != types.SummaryStatusImpaired {
		t.Errorf("the system status is %s", status)
	}
	r.after(26, "n-node1")
	r.after(2, "n-node2")
}

func TestAnUnreachableGuestFailsItsStatusCheck(t *testing.T) {
	r := newLeaseRig(t, nil)
	for _, step := range [][2]string{{fsm.GuestUnreachable, "impaired"}, {fsm.GuestReachable, "ok"}} {
		r.Must(&fsm.RecordGuestEvent{ID: fsm.InstanceID(r.id), Event: fsm.GuestEvent{Code: step[0], Time: 1, Boot: 1}})
		if status := r.checks().InstanceStatus.Status; string(status) != step[1] {
			t.Errorf("after %s: %s", step[0], status)
		}
	}
}
