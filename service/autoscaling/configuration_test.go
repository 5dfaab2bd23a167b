package autoscaling

import (
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

type configuration = sdk.CreateLaunchConfigurationInput

// configure creates a launch configuration, with a valid image and type unless in has others.
func (r *rig) configure(name string, in configuration) error {
	in.LaunchConfigurationName = &name
	if in.ImageId == nil {
		in.ImageId = new("ami-0123456789abcdef0")
	}
	if in.InstanceType == nil {
		in.InstanceType = new("t3.nano")
	}
	_, err := r.client.CreateLaunchConfiguration(r.T.Context(), &in)
	return err
}

func configuredAs(name string) func(*sdk.CreateAutoScalingGroupInput) {
	return func(in *sdk.CreateAutoScalingGroupInput) { in.LaunchTemplate, in.LaunchConfigurationName = nil, &name }
}

func (r *rig) reconfigure(name string, desired int32) {
	r.T.Helper()
	_, err := r.client.UpdateAutoScalingGroup(r.T.Context(), &sdk.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: new("web"), LaunchConfigurationName: &name, DesiredCapacity: &desired,
	})
	r.NoError(err)
	r.settle()
}

func (r *rig) wantConfigurations(want ...string) {
	r.T.Helper()
	var got []string
	for _, i := range r.group("web").Instances {
		got = append(got, aws.ToString(i.LaunchConfigurationName))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		r.T.Errorf("instances of %q, want %q", got, want)
	}
}

func TestAGroupLaunchesFromALaunchConfiguration(t *testing.T) {
	r := newRig(t)
	r.NoError(r.configure("a", configuration{
		UserData: new("aGk="), AssociatePublicIpAddress: new(false),
		MetadataOptions:     &types.InstanceMetadataOptions{HttpTokens: "required"},
		BlockDeviceMappings: []types.BlockDeviceMapping{{DeviceName: new("/dev/sda1"), Ebs: &types.Ebs{VolumeSize: aws.Int32(5)}}},
	}))
	ec2test.WantCode(t, r.configure("a", configuration{}), "AlreadyExists")
	r.create("web", 0, 2, 1, configuredAs("a"))
	r.settle()
	r.wantConfigurations("a")
	id := fsm.InstanceID(ids(r.group("web"))[0])
	r.View(func(v *fsm.View) {
		i, _ := fsm.Instances.Get(v, id)
		if string(i.UserData) != "hi" || !i.Detailed || !i.Metadata.TokensRequired || fsm.VolumesOf(v, id)[0].Size != 5 {
			t.Errorf("launched %+v", i)
		}
	})
	remove := &sdk.DeleteLaunchConfigurationInput{LaunchConfigurationName: new("a")}
	_, err := r.client.DeleteLaunchConfiguration(t.Context(), remove)
	ec2test.WantCode(t, err, "ResourceInUse")

	_, err = r.client.StartInstanceRefresh(t.Context(), &sdk.StartInstanceRefreshInput{
		AutoScalingGroupName: new("web"), Preferences: &types.RefreshPreferences{InstanceWarmup: aws.Int32(0)},
		DesiredConfiguration: &types.DesiredConfiguration{
			LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template},
		},
	})
	r.NoError(err)
	r.settle()
	r.wantConfigurations("")
	_, err = r.client.DeleteLaunchConfiguration(t.Context(), remove)
	r.NoError(err)
}

func TestOutdatedLaunchConfigurationsAreReplacedFirst(t *testing.T) {
	for _, policy := range []string{"Default", "OldestLaunchConfiguration"} {
		r := newRig(t)
		for _, name := range []string{"a", "b", "c"} {
			r.NoError(r.configure(name, configuration{}))
			r.Pass(time.Minute)
		}
		r.create("web", 0, 3, 1, configuredAs("c"), func(in *sdk.CreateAutoScalingGroupInput) {
			in.AvailabilityZones, in.TerminationPolicies = in.AvailabilityZones[:1], []string{policy}
		})
		r.settle()
		r.reconfigure("b", 2)
		r.reconfigure("a", 3)
		r.reconfigure("a", 2)
		r.wantConfigurations("a", "c")
		launches := r.launches
		_, err := r.client.StartInstanceRefresh(t.Context(), &sdk.StartInstanceRefreshInput{
			AutoScalingGroupName: new("web"),
			Preferences:          &types.RefreshPreferences{InstanceWarmup: aws.Int32(0), SkipMatching: new(true)},
		})
		r.NoError(err)
		r.settle()
		if r.wantConfigurations("a", "a"); r.launches != launches+1 {
			t.Errorf("the refresh launched %d instances, want 1", r.launches-launches)
		}
	}
}

func TestAnInvalidLaunchConfigurationIsRefused(t *testing.T) {
	r := newRig(t)
	for _, in := range []configuration{
		{ImageId: new("ami-00000000")}, {InstanceType: new("t3.huge")}, {KeyName: new("none")}, {UserData: new("?")},
		{SecurityGroups: []string{"sg-00000000"}}, {IamInstanceProfile: new("none")}, {SpotPrice: new("NaN")},
		{PlacementTenancy: new("dedicated")}, {InstanceId: new("i-00000000")},
	} {
		ec2test.WantCode(t, r.configure("a", in), "ValidationError")
	}
	r.NoError(r.configure("a", configuration{PlacementTenancy: new("default")}))
}

func TestMetricsCountTheWarmPool(t *testing.T) {
	l := look{
		ScalingGroup: scalingfsm.ScalingGroup{Max: 6, Desired: 1}, pool: &types.WarmPoolConfiguration{MinSize: aws.Int32(2)},
		members: []scalingfsm.ScalingMember{
			{State: inService}, {State: warmedStopped}, {State: warmedRunning}, {State: warmedWait},
			{State: warmedPrefix + terminating},
		},
	}
	want := map[string]int32{
		"GroupMaxSize": 6, "GroupDesiredCapacity": 1, "GroupInServiceInstances": 1, "GroupInServiceCapacity": 1,
		"GroupTotalInstances": 1, "GroupTotalCapacity": 1, "WarmPoolMinSize": 2, "WarmPoolDesiredCapacity": 5,
		"WarmPoolWarmedCapacity": 2, "WarmPoolPendingCapacity": 1, "WarmPoolTerminatingCapacity": 1,
		"WarmPoolTotalCapacity": 4, "GroupAndWarmPoolDesiredCapacity": 6, "GroupAndWarmPoolTotalCapacity": 5,
	}
	for _, name := range metrics {
		if got := l.sizes()[name]; got != want[name] {
			t.Errorf("%s is %d, want %d", name, got, want[name])
		}
	}
}
