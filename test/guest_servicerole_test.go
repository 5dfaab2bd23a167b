//go:build system

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hive/test/rig"
)

// TestServicesActAsTheirLinkedRoles has a group launch with a key that admits only its role, and an alarm terminate the
// instance.
func TestServicesActAsTheirLinkedRoles(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	file := filepath.Join(l.dir, "empty.raw")
	must(t, os.WriteFile(file, emptyDisk(), 0o600))
	image := l.importImage(t, l.Nodes[0], file, "empty", "legacy-bios")
	cli := func(command string, args ...string) string {
		t.Helper()
		return strings.TrimSpace(awsCLI(t, l.Nodes[0], l.k, append(strings.Fields(command+" --output text"), args...)...))
	}
	await := func(want, command string) (got string) {
		t.Helper()
		waitFor(t, want, func() error {
			if got = cli(command); !strings.Contains(got, want) {
				return fmt.Errorf("got %q", got)
			}
			return nil
		})
		return got
	}
	key := cli("kms create-key --query KeyMetadata.Arn")
	cli("ec2 create-launch-template --launch-template-name web", "--launch-template-data",
		`{"ImageId":"`+image+`","InstanceType":"t2.nano","BlockDeviceMappings":[
		{"DeviceName":"/dev/sdf","Ebs":{"VolumeSize":1,"Encrypted":true,"KmsKeyId":"`+key+`"}}]}`)
	cli("autoscaling create-auto-scaling-group --auto-scaling-group-name web --min-size 1 --max-size 1",
		"--availability-zones", rig.Region+"a", "--launch-template", "LaunchTemplateName=web")
	await("kms:GenerateDataKeyWithoutPlaintext", "autoscaling describe-scaling-activities")

	role := cli("iam get-role --role-name AWSServiceRoleForAutoScaling --query Role.Arn")
	cli("kms put-key-policy --policy-name default --bypass-policy-lockout-safety-check --key-id "+key, "--policy",
		`{"Statement":[{"Effect":"Allow","Principal":{"AWS":"`+role+`"},"Action":"kms:*","Resource":"*"}]}`)
	id := await("i-", "autoscaling describe-auto-scaling-instances --query AutoScalingInstances[0].InstanceId")

	l.alarm(t, id, "terminate")
	await("Successfully executed action", "cloudwatch describe-alarm-history")
	cli("iam get-role --role-name AWSServiceRoleForCloudWatchEvents")

	l.vpc = cli("ec2 describe-vpcs --query Vpcs[0].VpcId")
	cli("autoscaling delete-auto-scaling-group --auto-scaling-group-name web --force-delete")
	await("0", "autoscaling describe-auto-scaling-groups --query length(AutoScalingGroups)")
	l.gone(t, strings.Fields(cli("ec2 describe-instances --query Reservations[].Instances[].InstanceId"))...)
}
