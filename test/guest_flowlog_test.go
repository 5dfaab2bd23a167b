//go:build system

package test

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestAFlowLogArrivesInItsBucketAndItsLogGroup has a guest send packets and reads of them in an object that the node has delivered.
func TestAFlowLogArrivesInItsBucketAndItsLogGroup(t *testing.T) {
	t.Parallel()
	const bucket, far = "flows", "192.0.2.1" // for documentation: nobody answers
	w := newNetwork(t, 1)
	l := newLab(t, 1, w.options)
	l.uefi = l.importImage(t, l.Nodes[0], guest.Tiny(t), "tiny", "uefi")
	l.keyFile = filepath.Join(l.dir, "key")
	material := awsCLI(t, l.Nodes[0], l.k, "ec2", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	launched, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &l.uefi, InstanceType: types.InstanceTypeT2Nano, KeyName: aws.String("lab"), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
	})
	must(t, err)
	i := launched.Instances[0]
	l.vpc = *i.VpcId
	objects := s3Client(l.Nodes[0], l.k)
	_, err = objects.CreateBucket(soon(t), &s3.CreateBucketInput{
		Bucket: aws.String(bucket), CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: rig.Region},
	})
	must(t, err)
	logs, err := l.via(1).CreateFlowLogs(soon(t), &ec2.CreateFlowLogsInput{
		ResourceIds: []string{l.vpc}, ResourceType: types.FlowLogsResourceTypeVpc, TrafficType: types.TrafficTypeAll,
		LogDestinationType: types.LogDestinationTypeS3, LogDestination: aws.String("arn:aws:s3:::" + bucket + "/mine/"), MaxAggregationInterval: aws.Int32(60),
	})
	must(t, err)
	if len(logs.Unsuccessful) > 0 {
		t.Fatalf("%+v", logs.Unsuccessful)
	}
	cli := func(args ...string) string { return awsCLI(t, l.Nodes[0], l.k, append(args, "--output", "text")...) }
	role := cli("iam", "create-role", "--role-name", "flows", "--query", "Role.Arn", "--assume-role-policy-document",
		`{"Statement":{"Effect":"Allow","Principal":{"Service":"vpc-flow-logs.amazonaws.com"},"Action":"sts:AssumeRole"}}`)
	cli("iam", "put-role-policy", "--role-name", "flows", "--policy-name", "write", "--policy-document",
		`{"Statement":{"Effect":"Allow","Action":["logs:CreateLog*","logs:PutLogEvents"],"Resource":"arn:aws:logs:*:*:log-group:flows:*"}}`)
	cli("ec2", "create-flow-logs", "--resource-type", "VPC", "--resource-ids", l.vpc, "--traffic-type", "ALL",
		"--max-aggregation-interval", "60", "--log-group-name", "flows", "--deliver-logs-permission-arn", role)
	l.booted(t, *i.InstanceId)
	l.on(t, *i.InstanceId, "ping -c 2 -W 1 "+far+" || true")

	account := *launched.OwnerId
	want := strings.Join([]string{"2", account, *i.NetworkInterfaces[0].NetworkInterfaceId, *i.PrivateIpAddress, far}, " ")
	ctx, cancel := context.WithTimeout(t.Context(), bootPatience) // an interval has a minute
	defer cancel()
	must(t, rig.Await(ctx, "the record of packets to "+far, func(ctx context.Context) error {
		list, err := objects.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: aws.String(bucket), Prefix: aws.String("mine/AWSLogs/" + account + "/vpcflowlogs/")})
		if err != nil {
			return err
		}
		last := ""
		for _, o := range list.Contents {
			text, err := flowsIn(t, objects, bucket, *o.Key)
			if err != nil {
				return err
			}
			last = text
			for _, line := range strings.Split(text, "\n") {
				if f := strings.Fields(line); strings.HasPrefix(line, want) && len(f) == 14 && f[7] == "1" && f[12] == "ACCEPT" && f[13] == "OK" {
					return nil
				}
			}
		}
		return fmt.Errorf("none of %d objects has it, the last one is\n%s", len(list.Contents), last)
	}))
	groups := cloudwatchlogs.New(cloudwatchlogs.Options{Region: rig.Region, BaseEndpoint: objects.Options().BaseEndpoint, Credentials: objects.Options().Credentials})
	must(t, rig.Await(ctx, "that record in the log group", func(ctx context.Context) error {
		found, err := groups.FilterLogEvents(ctx, &cloudwatchlogs.FilterLogEventsInput{
			LogGroupName: aws.String("flows"), LogStreamNames: []string{*i.NetworkInterfaces[0].NetworkInterfaceId + "-all"},
			FilterPattern: aws.String("[version, account, interface, from, to = " + far + ", ..., action = ACCEPT, status]"),
		})
		if err == nil && len(found.Events) == 0 {
			return errors.New("no event matches")
		}
		return err
	}))
	out, err := l.via(1).DescribeFlowLogs(soon(t), &ec2.DescribeFlowLogsInput{FlowLogIds: logs.FlowLogIds})
	must(t, err)
	if x := out.FlowLogs[0]; aws.ToString(x.DeliverLogsStatus) != "SUCCESS" {
		t.Errorf("the log's deliveries: %s, %s", aws.ToString(x.DeliverLogsStatus), aws.ToString(x.DeliverLogsErrorMessage))
	}
	_, err = l.via(1).TerminateInstances(soon(t), &ec2.TerminateInstancesInput{InstanceIds: []string{*i.InstanceId}})
	must(t, err)
	l.gone(t, *i.InstanceId)
}

// flowsIn returns the text of an object of a flow log.
func flowsIn(t *testing.T, client *s3.Client, bucket, key string) (string, error) {
	out, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return "", err
	}
	defer out.Body.Close()
	r, err := gzip.NewReader(out.Body)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(r)
	return string(text), err
}
