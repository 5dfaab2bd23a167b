package elb

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func (r *rig) register(g types.TargetGroup, targets ...types.TargetDescription) error {
	_, err := r.client.RegisterTargets(r.T.Context(), &sdk.RegisterTargetsInput{TargetGroupArn: g.TargetGroupArn, Targets: targets})
	return err
}

// health returns the state and the reason of each of a group's targets.
func (r *rig) health(g types.TargetGroup) map[string]string {
	r.T.Helper()
	out, err := r.client.DescribeTargetHealth(r.T.Context(), &sdk.DescribeTargetHealthInput{TargetGroupArn: g.TargetGroupArn})
	if err != nil {
		r.T.Fatal(err)
	}
	all := map[string]string{}
	for _, h := range out.TargetHealthDescriptions {
		all[*h.Target.Id] = string(h.TargetHealth.State) + " " + string(h.TargetHealth.Reason)
	}
	return all
}

func (r *rig) wantHealth(g types.TargetGroup, id, want string) {
	r.T.Helper()
	if got := r.health(g)[id]; got != want {
		r.T.Errorf("the health of %s is %q, want %q", id, got, want)
	}
}

func TestTheHealthOfATargetThroughItsLife(t *testing.T) {
	r := newRig(t)
	g, id := r.group("web"), r.instance("i-0123456789abcdef0", fsm.InstanceRunning)
	if err := r.register(g, types.TargetDescription{Id: &id}); err != nil {
		t.Fatal(err)
	}
	r.wantHealth(g, id, "unused Target.NotInUse")
	r.listen(r.balancer("front", r.subnets...), 80, g)
	r.wantHealth(g, id, "initial Elb.InitialHealthChecking")
	found := func(healthy bool, why string) {
		r.decide(func(d *fsm.Draft) {
			x := fsm.TargetHealth{Group: fsm.BalancerKey(ec2test.AliceID, "web"), Target: id, Port: 80, Healthy: healthy, Why: why}
			fsm.TargetHealths.Save(d, x.Key(), x)
		})
	}
	found(true, "")
	r.wantHealth(g, id, "healthy ")
	found(false, "Health checks failed")
	r.wantHealth(g, id, "unhealthy Target.FailedHealthChecks")
	found(false, "Request timed out")
	r.wantHealth(g, id, "unhealthy Target.Timeout")

	if _, err := r.client.DeregisterTargets(t.Context(), &sdk.DeregisterTargetsInput{TargetGroupArn: g.TargetGroupArn, Targets: []types.TargetDescription{{Id: &id}}}); err != nil {
		t.Fatal(err)
	}
	r.wantHealth(g, id, "draining Target.DeregistrationInProgress")
	r.Pass(299 * time.Second)
	r.NoError(r.elb.sweep(t.Context()))
	r.wantHealth(g, id, "draining Target.DeregistrationInProgress")
	r.Pass(time.Second)
	r.NoError(r.elb.sweep(t.Context()))
	r.wantHealth(g, id, "")
}

func TestATerminatedInstanceIsNoTarget(t *testing.T) {
	r := newRig(t)
	g, stays, ends := r.group("web"), r.instance("i-0123456789abcdef0", fsm.InstanceRunning), r.instance("i-0123456789abcdef1", fsm.InstanceRunning)
	if err := r.register(g, types.TargetDescription{Id: &stays}, types.TargetDescription{Id: &ends}); err != nil {
		t.Fatal(err)
	}
	r.instance(ends, fsm.InstanceTerminated)
	r.NoError(r.elb.sweep(t.Context()))
	if all := r.health(g); len(all) != 1 || all[stays] == "" {
		t.Errorf("targets %v", all)
	}
}

func TestOnlyWhatCanServeIsATarget(t *testing.T) {
	r := newRig(t)
	byID, byIP := r.group("web"), r.group("addresses", func(in *sdk.CreateTargetGroupInput) { in.TargetType = types.TargetTypeEnumIp })
	stopped := r.instance("i-0123456789abcdef0", fsm.InstanceStopped)
	err := r.register(byID, types.TargetDescription{Id: &stopped})
	ec2test.WantAnswer(t, "stopped", err, "InvalidTarget", "The following targets are not in a running state and cannot be registered: '"+stopped+"'")
	r.vpc, _ = r.newVPC("10.2.0.0/16")
	far := r.instance("i-0123456789abcdef1", fsm.InstanceRunning)
	ec2test.WantCode(t, r.register(byID, types.TargetDescription{Id: &far}), "InvalidTarget")
	for _, x := range []struct {
		group    types.TargetGroup
		id, zone string
		code     string
	}{
		{byID, "i-0123456789abcdef9", "", "InvalidTarget"}, {byID, "10.1.1.9", "", "ValidationError"}, {byIP, stopped, "", "ValidationError"}, {byIP, "::1", "", "ValidationError"},
		{byIP, "10.1.1.9", "", ""}, {byIP, "10.1.1.9", "us-test-1a", ""}, {byIP, "10.1.1.9", "us-test-1b", "ValidationError"}, {byIP, "10.1.2.9", "all", ""},
		{byIP, "10.9.1.9", "all", "InvalidTarget"},
	} {
		target := types.TargetDescription{Id: &x.id}
		if x.zone != "" {
			target.AvailabilityZone = &x.zone
		}
		if err := r.register(x.group, target); (err == nil) != (x.code == "") {
			t.Errorf("%s in %q: %v", x.id, x.zone, err)
		} else {
			ec2test.WantCode(t, err, x.code)
		}
	}
	if all := r.health(byIP); len(all) != 2 {
		t.Errorf("targets %v", all)
	}
	out, err := r.client.DescribeTargetHealth(t.Context(), &sdk.DescribeTargetHealthInput{TargetGroupArn: byIP.TargetGroupArn, Targets: []types.TargetDescription{{Id: aws.String("10.1.1.9")}, {Id: aws.String("10.1.1.8")}}})
	if err != nil || len(out.TargetHealthDescriptions) != 2 || *out.TargetHealthDescriptions[0].Target.AvailabilityZone != "us-test-1a" || out.TargetHealthDescriptions[1].TargetHealth.Reason != "Target.NotRegistered" {
		t.Errorf("%+v, %v", out, err)
	}
}

func TestATargetIsInALimitedNumberOfPlaces(t *testing.T) {
	r := newRig(t)
	id := r.instance("i-0123456789abcdef0", fsm.InstanceRunning)
	var all []types.TargetDescription
	for port := range int32(maxRegistrations) {
		all = append(all, types.TargetDescription{Id: &id, Port: aws.Int32(port + 1)})
	}
	if err := r.register(r.group("web"), all...); err != nil {
		t.Fatal(err)
	}
	other := r.group("other")
	ec2test.WantCode(t, r.register(other, all[0]), "TooManyRegistrationsForTargetId")
	if left := r.health(other); len(left) != 0 {
		t.Errorf("a refused request did something: %v", left)
	}
}
