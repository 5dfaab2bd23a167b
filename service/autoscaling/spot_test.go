package autoscaling

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

func (r *rig) wantSpot(desired int32, want int) {
	r.T.Helper()
	r.ok(r.client.SetDesiredCapacity(r.T.Context(),
		&sdk.SetDesiredCapacityInput{AutoScalingGroupName: new("web"), DesiredCapacity: &desired}))
	r.settle()
	all, got := ids(r.group("web")), 0
	r.View(func(v *fsm.View) {
		for _, id := range all {
			if isSpot(v, &scalingfsm.ScalingMember{Instance: fsm.InstanceID(id)}) {
				got++
			}
		}
	})
	if got != want || len(all) != int(desired) {
		r.T.Errorf("%d of %d are Spot Instances, want %d of %d", got, len(all), want, desired)
	}
}

func TestAGroupKeepsItsShareOfSpotInstances(t *testing.T) {
	for level, want := range map[int][2]int{2: {0, 0}, 3: {2, 1}} {
		r := newRig(t)
		r.setLevel(level)
		r.create("web", 0, 6, 0, func(in *sdk.CreateAutoScalingGroupInput) {
			in.LaunchTemplate, in.MixedInstancesPolicy = nil, r.mixed()
			in.MixedInstancesPolicy.InstancesDistribution = &types.InstancesDistribution{
				OnDemandBaseCapacity: aws.Int32(1), OnDemandPercentageAboveBaseCapacity: aws.Int32(50),
			}
		})
		r.wantSpot(6, want[0])
		r.wantSpot(3, want[1])
		r.wantSpot(1, 0)
	}
}

func TestALaunchConfigurationWithAPriceLaunchesSpotInstances(t *testing.T) {
	r := newRig(t)
	r.NoError(r.configure("a", configuration{SpotPrice: new("0.01")}))
	r.create("web", 0, 2, 0, configuredAs("a"))
	r.wantSpot(2, 2)
}
