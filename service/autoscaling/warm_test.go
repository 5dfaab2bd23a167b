package autoscaling

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
)

// wantPool lets the group web come to rest, compares the states of its instances and of those in its warm pool, in the group and in EC2, and returns the
// pool's instances.
func (r *rig) wantPool(want string) []types.Instance {
	r.T.Helper()
	r.settle()
	out, err := r.client.DescribeWarmPool(r.T.Context(), &sdk.DescribeWarmPoolInput{AutoScalingGroupName: aws.String("web")})
	r.ok(out, err)
	all := slices.Concat(r.group("web").Instances, out.Instances)
	var got []string
	r.View(func(v *fsm.View) {
		for _, m := range all {
			i, _ := fsm.Instances.Get(v, fsm.InstanceID(*m.InstanceId))
			got = append(got, string(m.LifecycleState)+"/"+i.State)
		}
	})
	if slices.Sort(got); strings.Join(got, " ") != want {
		r.T.Fatalf("%v, want %s", got, want)
	}
	return out.Instances
}

func (r *rig) resize(desired int32) {
	r.T.Helper()
	r.ok(r.client.SetDesiredCapacity(r.T.Context(), &sdk.SetDesiredCapacityInput{AutoScalingGroupName: aws.String("web"), DesiredCapacity: &desired}))
}

func TestAGroupDrawsOnItsWarmPool(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 2, 1)
	r.ok(r.client.PutWarmPool(ctx, &sdk.PutWarmPoolInput{AutoScalingGroupName: web, InstanceReusePolicy: &types.InstanceReusePolicy{ReuseOnScaleIn: aws.Bool(true)}}))
	r.wantPool("InService/running Warmed:Stopped/stopped")
	if g := r.group("web"); *g.WarmPoolSize != 1 || g.WarmPoolConfiguration.PoolState != types.WarmPoolStateStopped {
		t.Errorf("%d in %+v", *g.WarmPoolSize, g.WarmPoolConfiguration)
	}
	r.resize(2)
	r.wantPool("InService/running InService/running")
	r.resize(1)
	r.wantPool("InService/running Warmed:Stopped/stopped")
	if r.launches != 2 {
		t.Errorf("%d launches for two instances", r.launches)
	}

	// An instance that finds no room is given up for a new one.
	r.noStart = protocol.Errorf(http.StatusInternalServerError, noCapacity, "There is no room.")
	r.resize(2)
	r.wantPool("InService/running InService/running")
	r.resize(1)
	r.wantPool("InService/running Warmed:Stopped/stopped")

	_, err := r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: web, MixedInstancesPolicy: r.withWeights("t3.nano=2")})
	ec2test.WantCode(t, err, "ValidationError")
	_, err = r.client.PutWarmPool(ctx, &sdk.PutWarmPoolInput{AutoScalingGroupName: web, PoolState: types.WarmPoolStateHibernated})
	ec2test.WantCode(t, err, "ValidationError")
	_, err = r.client.DeleteWarmPool(ctx, &sdk.DeleteWarmPoolInput{AutoScalingGroupName: web})
	ec2test.WantCode(t, err, "ResourceInUse")
	r.ok(r.client.DeleteWarmPool(ctx, &sdk.DeleteWarmPoolInput{AutoScalingGroupName: web, ForceDelete: aws.Bool(true)}))
	r.wantPool("InService/running")
	_, err = r.client.DeleteWarmPool(ctx, &sdk.DeleteWarmPoolInput{AutoScalingGroupName: web})
	ec2test.WantCode(t, err, "ValidationError")
}

func TestHooksAndRefreshesReachTheWarmPool(t *testing.T) {
	r := newRig(t)
	ctx, web, hook := t.Context(), aws.String("web"), aws.String("prepare")
	r.create("web", 0, 9, 0, firstVersion)
	r.ok(r.client.PutLifecycleHook(ctx, &sdk.PutLifecycleHookInput{
		AutoScalingGroupName: web, LifecycleHookName: hook, LifecycleTransition: aws.String(onLaunch), DefaultResult: aws.String(proceed), HeartbeatTimeout: aws.Int32(30),
	}))
	r.ok(r.client.PutWarmPool(ctx, &sdk.PutWarmPoolInput{AutoScalingGroupName: web, PoolState: types.WarmPoolStateRunning, MaxGroupPreparedCapacity: aws.Int32(1), MinSize: aws.Int32(1)}))
	id := r.wantPool("Warmed:Pending:Wait/running")[0].InstanceId
	r.ok(r.client.CompleteLifecycleAction(ctx, &sdk.CompleteLifecycleActionInput{AutoScalingGroupName: web, LifecycleHookName: hook, InstanceId: id, LifecycleActionResult: aws.String(proceed)}))
	r.wantPool("Warmed:Running/running")
	r.resize(1)
	r.wantPool("Pending:Wait/running Warmed:Pending:Wait/running")
	r.Pass(30 * time.Second)
	r.wantPool("InService/running Warmed:Running/running")

	r.newVersion()
	r.ok(r.client.StartInstanceRefresh(ctx, r.toSecondVersion(types.RefreshPreferences{InstanceWarmup: aws.Int32(0)})))
	r.settle()
	r.after(30*time.Second, "Successful 100%, version 2, map[2:1]")
	pooled := r.wantPool("InService/running Warmed:Running/running")[0]
	if *pooled.LaunchTemplate.Version != "2" {
		t.Errorf("the pool has version %s", *pooled.LaunchTemplate.Version)
	}

	// An instance that somebody stops is replaced, and the pool goes with its group.
	r.ok(nil, r.Stop(ctx, ec2test.AliceID, fsm.InstanceID(*pooled.InstanceId)))
	r.wantPool("InService/running Warmed:Pending:Wait/running")
	r.ok(r.client.DeleteAutoScalingGroup(ctx, &sdk.DeleteAutoScalingGroupInput{AutoScalingGroupName: web, ForceDelete: aws.Bool(true)}))
	r.settle()
	r.View(func(v *fsm.View) {
		for _, i := range fsm.Instances.Scan(v, "") {
			if i.State != fsm.InstanceTerminated {
				t.Errorf("%s is %s", i.ID, i.State)
			}
		}
	})
}
