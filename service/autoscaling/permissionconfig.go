package autoscaling

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/iam/actions"
)

// findConfiguration finds a launch configuration, whose ARN has its id before its name.
func findConfiguration(v *fsm.View, owner fsm.AccountID, name string) (actions.Record, bool) {
	x, ok := scalingfsm.LaunchConfigurations.Get(v, scalingfsm.LaunchConfigurationKey(owner, name))
	return actions.Record{Path: strings.TrimPrefix(x.ID, "lc-"), Name: x.Name}, ok
}

func createConfiguration(r *actions.Request, in *autoscaling.CreateLaunchConfigurationInput) {
	launch := launchtemplate.Configured(in)
	var metadata []actions.Fact
	for _, f := range r.MetadataKeys(r.Image(in.ImageId), actions.ValueOf(launch.MetadataOptions)) {
		if name, ok := strings.CutPrefix(f.Key, "ec2:metadata"); ok {
			metadata = append(metadata, actions.Fact{Key: "autoscaling:metadata" + name, Value: f.Value})
		}
	}
	r.Need(r.Named(r.Kind("autoscaling", "launchConfiguration"), aws.ToString(in.LaunchConfigurationName)),
		actions.Key("autoscaling:imageid", actions.Given(in.ImageId)...), actions.Key("autoscaling:instancetype", actions.Given(in.InstanceType)...),
		actions.Key("autoscaling:spotprice", actions.Given(in.SpotPrice)...), metadata)
	r.NeedRole(launch.IamInstanceProfile, r.AnyEC2("instance"))
}

// configuredLaunch returns the launch of the launch configuration that a group names, if any.
func configuredLaunch(r *actions.Request, name *string) []*ec2.RunInstancesInput {
	if aws.ToString(name) == "" {
		return nil
	}
	if r.View != nil {
		if x, ok := scalingfsm.LaunchConfigurations.Get(r.View, scalingfsm.LaunchConfigurationKey(r.Account(), *name)); ok {
			if in, err := launchtemplate.OfConfiguration(x.Definition); err == nil { // else the handler fails too
				return []*ec2.RunInstancesInput{in}
			}
		}
	}
	r.NeedUnknownLaunch()
	return nil
}
