package actions

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func TestFleetsAndSpotRequestsNeedWhatTheyLaunch(t *testing.T) {
	needs, g := newRig(t)
	described(t, g)
	for op, in := range map[string]any{
		"RequestSpotInstances": &sdk.RequestSpotInstancesInput{LaunchSpecification: &types.RequestSpotLaunchSpecification{
			InstanceType: "m5.large", IamInstanceProfile: &types.IamInstanceProfileSpecification{Arn: str(profileARN)},
		}},
		"CreateFleet": &sdk.CreateFleetInput{
			TargetCapacitySpecification: &types.TargetCapacitySpecificationRequest{
				TotalTargetCapacity: aws.Int32(1), DefaultTargetCapacityType: "spot",
			},
			LaunchTemplateConfigs: []types.FleetLaunchTemplateConfigRequest{{
				LaunchTemplateSpecification: &types.FleetLaunchTemplateSpecificationRequest{LaunchTemplateName: str("web")},
				Overrides: []types.FleetLaunchTemplateOverridesRequest{{
					InstanceType:       "m5.large",
					IamInstanceProfile: &types.FleetIamInstanceProfileSpecificationRequest{Arn: str(profileARN)},
				}},
			}},
		},
	} {
		all := needs.Access("ec2")(alice, op, in)
		run, role := withAction(RunAction, all)[:1], withAction("iam:PassRole", all)
		check(t, op, run, one("ec2:RunInstances EC2:instance/* ec2:instancetype=m5.large ec2:instancemarkettype=spot"))
		check(t, op, role, one("iam:PassRole IAM:role/svc/web"))
		if run[0].UnlessDenied != (op == "RequestSpotInstances") || role[0].UnlessDenied {
			t.Errorf("%s needs %+v and %+v", op, run, role)
		}
	}
}
