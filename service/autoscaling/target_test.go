package autoscaling

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/iam/actions"
)

// balance records a load balancer with a listener for a new target group in the VPC of the group's instances, and returns the target group's ARN.
func (r *rig) balance(name string) string {
	r.T.Helper()
	var cmd fsm.Command
	var arn string
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		var vpc fsm.VPCID
		for id := range fsm.VPCs.By(v, fsm.ByAccount, ec2test.AliceID) {
			vpc = id
		}
		g := fsm.TargetGroup{ID: fsm.TargetGroupID("tg-" + name), Account: ec2test.AliceID, Name: name, VPC: vpc, Protocol: fsm.ProtocolTCP, Port: 80}
		b := fsm.LoadBalancer{ID: fsm.LoadBalancerID("elb-" + name), Account: ec2test.AliceID, Name: name, VPC: vpc, Listeners: []fsm.Listener{{ID: name, Protocol: fsm.ProtocolTCP, Port: 80, Group: g.Key()}}}
		fsm.TargetGroups.Save(d, g.Key(), g)
		fsm.LoadBalancers.Save(d, b.Key(), b)
		cmd, arn = d.Command(), g.ARN(ec2test.Region)
	})
	r.Must(cmd)
	return arn
}

// targets returns the targets of a group: "i-… i-…(draining)".
func (r *rig) targets(name string) string {
	r.T.Helper()
	var out []string
	r.View(func(v *fsm.View) {
		g, _ := fsm.TargetGroups.Get(v, fsm.BalancerKey(ec2test.AliceID, name))
		for _, t := range g.Targets {
			if t.Draining != 0 {
				t.ID += "(draining)"
			}
			out = append(out, t.ID)
		}
	})
	return strings.Join(out, " ")
}

// examine records the result of a health check.
func (r *rig) examine(name, id string, healthy bool) {
	r.T.Helper()
	var cmd fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		x := fsm.TargetHealth{Group: fsm.BalancerKey(ec2test.AliceID, name), Target: id, Port: 80, Healthy: healthy, Boot: 1}
		fsm.TargetHealths.Save(d, x.Key(), x)
		cmd = d.Command()
	})
	r.Must(cmd)
}

func TestInstancesInServiceAreTargets(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.create("warm", 0, 1, 1) // its launch makes the default VPC
	r.settle()
	web, api := r.balance("web"), r.balance("api")
	r.create("app", 0, 3, 2, func(in *sdk.CreateAutoScalingGroupInput) { in.TargetGroupARNs = []string{web} })
	r.settle()
	all := ids(r.group("app"))
	if got := r.targets("web"); len(all) != 2 || got != strings.Join(all, " ") {
		t.Fatalf("targets %s, want %v", got, all)
	}

	if _, err := r.client.AttachLoadBalancerTargetGroups(ctx, &sdk.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: aws.String("app"), TargetGroupARNs: []string{api}}); err != nil {
		t.Fatal(err)
	}
	if got := r.targets("api"); got != strings.Join(all, " ") {
		t.Errorf("targets %s, want %v", got, all)
	}
	r.examine("api", all[0], true)
	out, err := r.client.DescribeLoadBalancerTargetGroups(ctx, &sdk.DescribeLoadBalancerTargetGroupsInput{AutoScalingGroupName: aws.String("app")})
	if err != nil || len(out.LoadBalancerTargetGroups) != 2 || *out.LoadBalancerTargetGroups[0].State != "InService" || *out.LoadBalancerTargetGroups[1].State != "Added" {
		t.Errorf("%+v, %v", out, err)
	}
	detach := &sdk.DetachLoadBalancerTargetGroupsInput{AutoScalingGroupName: aws.String("app"), TargetGroupARNs: []string{api}}
	if _, err := r.client.DetachLoadBalancerTargetGroups(ctx, detach); err != nil {
		t.Fatal(err)
	}
	if got, want := r.targets("api"), all[0]+"(draining) "+all[1]+"(draining)"; got != want {
		t.Errorf("targets %s, want %s", got, want)
	}
	if _, err := r.client.DetachLoadBalancerTargetGroups(ctx, detach); err != nil {
		t.Errorf("a repeated request: %v", err)
	}
	detach.TargetGroupARNs = []string{api + "0"}
	_, err = r.client.DetachLoadBalancerTargetGroups(ctx, detach)
	ec2test.WantCode(t, err, "ValidationError")
	_, err = r.client.AttachLoadBalancerTargetGroups(ctx, &sdk.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: aws.String("app"), TargetGroupARNs: []string{api + "0"}})
	ec2test.WantAnswer(t, "no such group", err, "ValidationError", "Provided Target Groups may not be valid. Please ensure they exist and try again.")
}

// TestAnInstanceEndsAfterItsConnections has an instance taken from the load balancer first, and terminated once that has drained.
func TestAnInstanceEndsAfterItsConnections(t *testing.T) {
	r := newRig(t)
	r.create("warm", 0, 1, 1)
	r.settle()
	web := r.balance("web")
	r.create("app", 0, 2, 1, func(in *sdk.CreateAutoScalingGroupInput) { in.TargetGroupARNs = []string{web} })
	r.settle()
	id := ids(r.group("app"))[0]
	if _, err := r.client.SetDesiredCapacity(t.Context(), &sdk.SetDesiredCapacityInput{AutoScalingGroupName: aws.String("app"), DesiredCapacity: aws.Int32(0)}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if g := r.group("app"); len(g.Instances) != 1 || g.Instances[0].LifecycleState != types.LifecycleStateTerminating || r.targets("web") != id+"(draining)" {
		t.Fatalf("instances %+v, targets %s", g.Instances, r.targets("web"))
	}
	r.Pass(300 * time.Second)
	r.settle()
	if g := r.group("app"); len(g.Instances) != 0 {
		t.Errorf("instances %+v", g.Instances)
	}
}

func TestAnUnhealthyTargetIsReplaced(t *testing.T) {
	r := newRig(t)
	r.create("warm", 0, 1, 1)
	r.settle()
	web := r.balance("web")
	for name, kind := range map[string]string{"app": "ELB", "other": "EC2"} {
		r.create(name, 0, 2, 1, func(in *sdk.CreateAutoScalingGroupInput) {
			in.TargetGroupARNs, in.HealthCheckType, in.HealthCheckGracePeriod = []string{web}, &kind, aws.Int32(60)
		})
	}
	r.settle()
	id, other := ids(r.group("app"))[0], ids(r.group("other"))[0]
	r.examine("web", id, false)
	r.examine("web", other, false)
	r.settle()
	if got := ids(r.group("app")); len(got) != 1 || got[0] != id {
		t.Errorf("in its grace period the group has %v", got)
	}
	r.Pass(time.Minute)
	r.settle()
	if g := r.group("app"); len(g.Instances) != 2 {
		t.Errorf("instances %+v", g.Instances)
	}
	r.Pass(300 * time.Second)
	r.settle()
	if got := ids(r.group("app")); len(got) != 1 || got[0] == id {
		t.Errorf("the group has %v, and not another instead of %s", got, id)
	}
	if got := ids(r.group("other")); len(got) != 1 || got[0] != other {
		t.Errorf("a group without ELB health checks has %v", got)
	}
	if cause := *r.activities("app")[1].Cause; !strings.Contains(cause, "an instance was taken out of service in response to an ELB system health check failure.") {
		t.Errorf("cause %s", cause)
	}
}

func TestTrafficSourcesAreTargetGroups(t *testing.T) {
	r := newRig(t)
	ctx, app := t.Context(), aws.String("app")
	r.create("warm", 0, 1, 1)
	r.settle()
	web, api := r.balance("web"), r.balance("api")
	create := &sdk.CreateAutoScalingGroupInput{}
	r.create("app", 0, 1, 1, func(in *sdk.CreateAutoScalingGroupInput) {
		in.TrafficSources, create = []types.TrafficSourceIdentifier{{Identifier: &web}}, in
	})
	r.settle()
	attach := &sdk.AttachTrafficSourcesInput{AutoScalingGroupName: app, TrafficSources: []types.TrafficSourceIdentifier{{Identifier: &api, Type: aws.String("elbv2")}}}
	if _, err := r.client.AttachTrafficSources(ctx, attach); err != nil {
		t.Fatal(err)
	}
	id := ids(r.group("app"))[0]
	if r.targets("web") != id || r.targets("api") != id {
		t.Errorf("targets %s and %s, want %s", r.targets("web"), r.targets("api"), id)
	}
	if _, err := r.client.DetachTrafficSources(ctx, &sdk.DetachTrafficSourcesInput{AutoScalingGroupName: app, TrafficSources: create.TrafficSources}); err != nil {
		t.Fatal(err)
	}
	out, err := r.client.DescribeTrafficSources(ctx, &sdk.DescribeTrafficSourcesInput{AutoScalingGroupName: app})
	if err != nil || len(out.TrafficSources) != 1 || *out.TrafficSources[0].Identifier != api || *out.TrafficSources[0].State != "Added" || r.targets("web") != id+"(draining)" {
		t.Errorf("%+v, %v; targets %s", out, err, r.targets("web"))
	}

	access := actions.New(ec2test.Region, r.Group.View, permissions).Access("autoscaling")
	for op, in := range map[string]any{"AttachTrafficSources": attach, "CreateAutoScalingGroup": create} {
		keys := fmt.Sprint(access(ec2test.Alice, op, in)[0])
		if strings.Count(keys, ":targetgroup/") != 2 {
			t.Errorf("policies for %s do not see the target group by both keys: %s", op, keys)
		}
	}

	attach.TrafficSources[0].Type = aws.String("vpc-lattice")
	_, err = r.client.AttachTrafficSources(ctx, attach)
	ec2test.WantAnswer(t, "another type", err, "ValidationError", "Traffic sources of type 'vpc-lattice' are not supported: use a target group, with the type 'elbv2'.")
	create.AutoScalingGroupName, create.TargetGroupARNs = aws.String("both"), []string{api}
	_, err = r.client.CreateAutoScalingGroup(ctx, create)
	ec2test.WantAnswer(t, "both lists", err, "ValidationError", "Valid requests must contain either TrafficSources or TargetGroupARNs, not both.")
}
