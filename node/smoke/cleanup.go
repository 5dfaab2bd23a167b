package smoke

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/internal/awscall"
)

func (t *test) tags(kinds ...types.ResourceType) (out []types.TagSpecification) {
	for _, kind := range kinds {
		out = append(out, types.TagSpecification{ResourceType: kind, Tags: []types.Tag{{Key: new("Name"), Value: &t.name}}})
	}
	return out
}

// cleanUp finds the resources by name, because the response to a successful call may have been lost.
func (t *test) cleanUp(ctx context.Context) (string, error) {
	errs := []error{t.deleteBucket(ctx), t.terminate(ctx)}
	for _, kind := range []types.ResourceType{
		types.ResourceTypeSnapshot, types.ResourceTypeVolume, types.ResourceTypeSubnet, types.ResourceTypeVpc,
	} {
		errs = append(errs, t.deleteAll(ctx, kind))
	}
	return "removed all resources of the test", errors.Join(errs...)
}

func (t *test) deleteBucket(ctx context.Context) error {
	_, err := t.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &t.name, Key: new(objectKey)})
	if err == nil {
		_, err = t.s3.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &t.name})
	}
	return awscall.Ignore(err, "NoSuchBucket")
}

func (t *test) terminate(ctx context.Context) error {
	return await(ctx, func() (string, error) {
		out, err := t.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{
			Filters: []types.Filter{filter("tag:Name", t.name)},
		})
		if err != nil {
			return "", err
		}
		waitsFor := ""
		for _, r := range out.Reservations {
			ids := []string{*r.Instances[0].InstanceId}
			switch r.Instances[0].State.Name {
			case types.InstanceStateNameTerminated:
				continue
			case types.InstanceStateNameRunning: // a termination would wait for a guest that may not have booted
				_, err = t.ec2.StopInstances(ctx, &ec2.StopInstancesInput{InstanceIds: ids, Force: new(true)})
			case types.InstanceStateNamePending, types.InstanceStateNameStopped:
				_, err = t.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: ids})
			}
			if err != nil {
				return "", err
			}
			waitsFor = ids[0] + " to terminate"
		}
		return waitsFor, nil
	})
}

func (t *test) deleteAll(ctx context.Context, kind types.ResourceType) error {
	out, err := t.ec2.DescribeTags(ctx, &ec2.DescribeTagsInput{
		Filters: []types.Filter{filter("resource-type", string(kind)), filter("key", "Name"), filter("value", t.name)},
	})
	if err != nil {
		return err
	}
	for _, tag := range out.Tags {
		switch kind {
		case types.ResourceTypeSnapshot:
			_, err = t.ec2.DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: tag.ResourceId})
		case types.ResourceTypeVolume: // an image can have DeleteOnTermination turned off
			_, err = t.ec2.DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: tag.ResourceId})
			err = awscall.Ignore(err, "InvalidVolume.NotFound")
		case types.ResourceTypeSubnet:
			_, err = t.ec2.DeleteSubnet(ctx, &ec2.DeleteSubnetInput{SubnetId: tag.ResourceId})
		case types.ResourceTypeVpc:
			_, err = t.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: tag.ResourceId})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func filter(name, value string) types.Filter {
	return types.Filter{Name: &name, Values: []string{value}}
}
