package autoscaling

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// states returns how many instances of a group are in each state.
func states(g types.AutoScalingGroup) string {
	n := map[types.LifecycleState]int{}
	for _, i := range g.Instances {
		n[i.LifecycleState]++
	}
	return fmt.Sprint(n)
}

func TestInstancesWaitForHooks(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 2, 1, func(in *sdk.CreateAutoScalingGroupInput) {
		in.LifecycleHookSpecificationList = []types.LifecycleHookSpecification{{LifecycleHookName: aws.String("up"), LifecycleTransition: aws.String(onLaunch), HeartbeatTimeout: aws.Int32(60)}}
	})
	_, err := r.client.PutLifecycleHook(ctx, &sdk.PutLifecycleHookInput{AutoScalingGroupName: web, LifecycleHookName: aws.String("down"), LifecycleTransition: aws.String(onTerminate), DefaultResult: aws.String("CONTINUE"), HeartbeatTimeout: aws.Int32(30)})
	if err != nil {
		t.Fatal(err)
	}
	r.settle()
	if got := states(r.group("web")); got != "map[Pending:Wait:1]" {
		t.Fatal(got)
	}
	if a := r.activities("web")[0]; a.StatusCode != types.ScalingActivityStatusCodeMidLifecycleAction {
		t.Errorf("the launch is %s", a.StatusCode)
	}

	// A heartbeat postpones the end. Without one the instance is abandoned, and another one launched.
	id := r.group("web").Instances[0].InstanceId
	r.Pass(50 * time.Second)
	if _, err := r.client.RecordLifecycleActionHeartbeat(ctx, &sdk.RecordLifecycleActionHeartbeatInput{AutoScalingGroupName: web, LifecycleHookName: aws.String("up"), InstanceId: id}); err != nil {
		t.Fatal(err)
	}
	r.Pass(50 * time.Second)
	r.settle()
	if got := states(r.group("web")); got != "map[Pending:Wait:1]" {
		t.Errorf("after a heartbeat: %s", got)
	}
	r.Pass(10 * time.Second)
	r.settle()
	if got := states(r.group("web")); got != "map[Terminating:Wait:1]" {
		t.Errorf("abandoned: %s", got)
	}
	r.Pass(30 * time.Second) // of the other hook, which continues then
	r.settle()
	if g := r.group("web"); states(g) != "map[Pending:Wait:1]" || *g.Instances[0].InstanceId == *id {
		t.Errorf("the next one: %s", states(g))
	}

	// An instance that is completed goes on.
	id = r.group("web").Instances[0].InstanceId
	complete := &sdk.CompleteLifecycleActionInput{AutoScalingGroupName: web, LifecycleHookName: aws.String("up"), InstanceId: id, LifecycleActionResult: aws.String("CONTINUE")}
	if _, err := r.client.CompleteLifecycleAction(ctx, complete); err != nil {
		t.Fatal(err)
	}
	if got := states(r.group("web")); got != "map[InService:1]" {
		t.Errorf("completed: %s", got)
	}
	_, err = r.client.CompleteLifecycleAction(ctx, complete)
	ec2test.WantAnswer(t, "again", err, "ValidationError", "No active Lifecycle Action found with instance ID "+*id)

	// A hook that is deleted holds up nobody.
	if _, err := r.client.SetDesiredCapacity(ctx, &sdk.SetDesiredCapacityInput{AutoScalingGroupName: web, DesiredCapacity: aws.Int32(0)}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if got := states(r.group("web")); got != "map[Terminating:Wait:1]" {
		t.Errorf("terminated: %s", got)
	}
	if _, err := r.client.DeleteLifecycleHook(ctx, &sdk.DeleteLifecycleHookInput{AutoScalingGroupName: web, LifecycleHookName: aws.String("down")}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if got := states(r.group("web")); got != "map[]" {
		t.Errorf("without the hook: %s", got)
	}
	out, err := r.client.DescribeLifecycleHooks(ctx, &sdk.DescribeLifecycleHooksInput{AutoScalingGroupName: web})
	if err != nil || len(out.LifecycleHooks) != 1 || *out.LifecycleHooks[0].GlobalTimeout != 6000 || *out.LifecycleHooks[0].DefaultResult != "ABANDON" {
		t.Errorf("%+v, %v", out, err)
	}
	told := 0
	r.View(func(v *fsm.View) {
		for _, n := range fsm.Notices(v, 0, 10_000) {
			if n.DetailType == "EC2 Instance-launch Lifecycle Action" && n.Detail["LifecycleHookName"] == "up" {
				told++
			}
		}
	})
	if told != 2 {
		t.Errorf("%d events tell of launches that wait", told)
	}
}
