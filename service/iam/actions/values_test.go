package actions

import (
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/fsm"
)

// A request can say the same thing in several ways, or leave it to a default. Conditions see what takes effect.
func TestConditionKeysHaveTheEffectiveValues(t *testing.T) {
	n := NewWorld(t)
	for _, c := range []struct {
		service string
		in      any
		want    string // a part of the ARN in the first permission, and its keys
	}{
		{"ec2", &ec2.CreateVolumeInput{SnapshotId: str(snapshotID), AvailabilityZoneId: str(fsm.ZoneID(region, region+"b"))},
			"volume/* ec2:encrypted=true ec2:volumesize=8 ec2:availabilityzone=us-test-1b"},
		{"ec2", &ec2.DeleteSnapshotInput{SnapshotId: str(snapshotID)}, "snap- ec2:encrypted=true"},
		{"ec2", &ec2.RunInstancesInput{ImageId: str(imageID), SubnetId: str(subnetID)},
			"instance/* ec2:metadatahttptokens=optional ec2:availabilityzone=us-test-1a"},
		{"ec2", &ec2.ModifySnapshotAttributeInput{GroupNames: []string{"all"}}, "snapshot ec2:add/group=all"},
		{"ec2", &ec2.ModifyInstanceAttributeInput{Attribute: "instanceType", Value: str("m5.large")},
			"instance ec2:attribute=instanceType|InstanceType ec2:attribute/instancetype=m5.large"},
		{"ec2", &ec2.ReleaseAddressInput{PublicIp: str("192.0.2.1")}, "eipalloc-1 aws:resourcetag/env=prod"},
		{"kms", &kms.ScheduleKeyDeletionInput{}, "key kms:schedulekeydeletionpendingwindowindays=30"},
		{"autoscaling", &autoscaling.UpdateAutoScalingGroupInput{VPCZoneIdentifier: str("a, b")},
			"autoScalingGroup autoscaling:vpczoneidentifiers=a|b"},
		{"monitoring", &cloudwatch.PutMetricAlarmInput{OKActions: []string{"a"}}, "alarm cloudwatch:alarmactions=a"},
		{"route53", &route53.ChangeResourceRecordSetsInput{
			HostedZoneId: str("/hostedzone/Z1"), ChangeBatch: &route53types.ChangeBatch{Changes: []route53types.Change{
				{ResourceRecordSet: &route53types.ResourceRecordSet{Name: str(`*.\141pp.Example.`)}},
			}},
		}, `:hostedzone/Z1 route53:changeresourcerecordsetsnormalizedrecordnames=\052.app.example`},
	} {
		op := strings.TrimSuffix(reflect.TypeOf(c.in).Elem().Name(), "Input")
		got, want := n.Of(c.service, op)(alice, c.in)[0], strings.Fields(c.want)
		if !strings.Contains(got.Resource, want[0]) {
			t.Errorf("%s is about %s, want %s", op, got.Resource, want[0])
		}
		checkKeys(t, op, got, want[1:])
	}
}

func TestResolvingAnAliasNeedsItsParameter(t *testing.T) {
	in := &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateName: str("x"), ResolveAlias: aws.Bool(true)}
	check(t, "ResolveAlias", NewWorld(t).Of("ec2", "DescribeLaunchTemplateVersions")(alice, in), []string{
		"ec2:DescribeLaunchTemplateVersions *", "ssm:GetParameters arn:aws:ssm:" + region + ":" + mine + ":parameter/x",
	})
}
