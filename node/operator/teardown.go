package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/node/admin"
)

// teardownTimeout is the time limit for deleting an account with all of its resources.
const teardownTimeout = 30 * time.Minute

// Compute has the operations of EC2 that a deletion calls.
type Compute interface {
	Why(ctx context.Context, id fsm.InstanceID) (fsm.Fits, error)
	MoveTarget(ctx context.Context, id fsm.InstanceID, want fsm.NodeID) (fsm.Instance, fsm.NodeCapacity, error)
	DescribeInstances(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstancesInput) (*sdk.DescribeInstancesOutput, error)
	ModifyInstanceAttribute(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceAttributeInput) (*sdk.ModifyInstanceAttributeOutput, error)
	TerminateInstances(ctx context.Context, c *principal.Caller, in *sdk.TerminateInstancesInput) (*sdk.TerminateInstancesOutput, error)
	DescribeImages(ctx context.Context, c *principal.Caller, in *sdk.DescribeImagesInput) (*sdk.DescribeImagesOutput, error)
	DeregisterImage(ctx context.Context, c *principal.Caller, in *sdk.DeregisterImageInput) (*sdk.DeregisterImageOutput, error)
	DescribeSnapshots(ctx context.Context, c *principal.Caller, in *sdk.DescribeSnapshotsInput) (*sdk.DescribeSnapshotsOutput, error)
	DeleteSnapshot(ctx context.Context, c *principal.Caller, in *sdk.DeleteSnapshotInput) (*sdk.DeleteSnapshotOutput, error)
	DescribeVolumes(ctx context.Context, c *principal.Caller, in *sdk.DescribeVolumesInput) (*sdk.DescribeVolumesOutput, error)
	DeleteVolume(ctx context.Context, c *principal.Caller, in *sdk.DeleteVolumeInput) (*sdk.DeleteVolumeOutput, error)
	DescribeKeyPairs(ctx context.Context, c *principal.Caller, in *sdk.DescribeKeyPairsInput) (*sdk.DescribeKeyPairsOutput, error)
	DeleteKeyPair(ctx context.Context, c *principal.Caller, in *sdk.DeleteKeyPairInput) (*sdk.DeleteKeyPairOutput, error)
}

// Objects has the operations of S3 that a deletion calls.
type Objects interface {
	ListBuckets(ctx context.Context, c *principal.Caller, in *awss3.ListBucketsInput) (*awss3.ListBucketsOutput, error)
	DeleteBucket(ctx context.Context, c *principal.Caller, in *awss3.DeleteBucketInput) (*awss3.DeleteBucketOutput, error)
	ListObjectVersions(ctx context.Context, c *principal.Caller, in *awss3.ListObjectVersionsInput) (*awss3.ListObjectVersionsOutput, error)
	DeleteObjects(ctx context.Context, c *principal.Caller, in *awss3.DeleteObjectsInput) (*awss3.DeleteObjectsOutput, error)
	ListMultipartUploads(ctx context.Context, c *principal.Caller, in *awss3.ListMultipartUploadsInput) (*awss3.ListMultipartUploadsOutput, error)
	AbortMultipartUpload(ctx context.Context, c *principal.Caller, in *awss3.AbortMultipartUploadInput) (*awss3.AbortMultipartUploadOutput, error)
}

// DeleteAccount deletes an account without resources. With force it deletes the resources first. It calls say for
// each step.
func (o *Operator) DeleteAccount(ctx context.Context, account string, force bool, say func(admin.Progress)) error {
	a, err := o.account(ctx, account)
	if err == nil {
		err = o.checkDeletable(a.ID)
	}
	if err != nil {
		return err
	}
	if force {
		err = o.tearDown(ctx, a, func(step string) { say(admin.Progress{Step: step}) })
	} else {
		err = o.dropAccount(ctx, a, false)
	}
	if err != nil {
		return err
	}
	say(admin.Progress{Step: "account " + string(a.ID) + " was deleted", Percent: 100, Done: true})
	return nil
}

func (o *Operator) dropAccount(ctx context.Context, a fsm.Account, force bool) error {
	err := o.operated(ctx, "", "DeleteAccount", map[string]any{"accountId": a.ID, "name": a.Name, "force": force}, &fsm.EraseAccount{ID: a.ID, Entities: force})
	refused := (*fsm.Error)(nil)
	switch {
	case errors.Is(err, fsm.ErrInUse) && errors.As(err, &refused):
		return fmt.Errorf("account %s has %s: delete them first, or use --force", a.ID, refused.Name)
	}
	return err
}

// tearDown deletes an account and all of its resources.
func (o *Operator) tearDown(ctx context.Context, a fsm.Account, say func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, teardownTimeout)
	defer cancel()
	compute, objects, err := o.cfg.Tenants()
	if err != nil {
		return err
	}
	if !a.Suspended { // prevents new resources
		a.Suspended = true
		if err := o.operated(ctx, a.ID, "UpdateAccount", map[string]any{"suspended": true}, &fsm.UpdateAccount{Account: a}); err != nil {
			return err
		}
		say("account suspended")
	}
	id := string(a.ID)
	t := teardown{
		caller:  &principal.Caller{Account: id, ARN: "arn:aws:iam::" + id + ":root", UserID: id, Root: true, Region: o.cfg.Region},
		compute: compute, objects: objects, say: say,
	}
	steps := t.steps()
	for _, kind := range fsm.Resources() {
		step, ok := steps[kind.Type]
		if kind.Controlled {
			step = func(ctx context.Context) error { return o.dropControlled(ctx, a.ID, say) }
		} else if !ok {
			step = func(ctx context.Context) error { return o.dropRecords(ctx, a.ID, kind.Type) }
		}
		if err := step(ctx); err != nil {
			return fmt.Errorf("%w; the account is suspended and partially deleted: run the command again to resume", err)
		}
	}
	say("users, groups, roles and policies are deleted with the account")
	return o.dropAccount(ctx, a, true)
}

// recordsAtOnce is how many records one log entry removes.
const recordsAtOnce = 500

// dropRecords deletes an account's resources of a type that nothing runs for, such as subnets.
func (o *Operator) dropRecords(ctx context.Context, account fsm.AccountID, kind string) error {
	for more := true; more; {
		var cmd fsm.Command
		err := o.cfg.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			more = fsm.RemoveOf(d, account, kind, recordsAtOnce) == recordsAtOnce
			cmd = d.Command()
			return nil
		})
		if err == nil && cmd != nil {
			err = o.cfg.Control.Propose(ctx, cmd)
		}
		if errors.Is(err, fsm.ErrConflict) {
			more = true // somebody else has changed one of them
		} else if err != nil {
			return fmt.Errorf("delete every %s: %w", kind, err)
		}
	}
	return nil
}

type teardown struct {
	caller  *principal.Caller
	compute Compute
	objects Objects
	say     func(string)
}

// steps returns the function that deletes an account's resources of a kind. They are called in the order of
// fsm.Resources.
func (t *teardown) steps() map[string]func(context.Context) error {
	return map[string]func(context.Context) error{
		"instance": t.instances, "image": t.images, "snapshot": t.snapshots, "volume": t.volumes, "key-pair": t.keys, "bucket": t.buckets,
	}
}

// instances terminates all instances and waits until they have ended.
func (t *teardown) instances(ctx context.Context) error {
	for asked := false; ; asked = true {
		out, err := t.compute.DescribeInstances(ctx, t.caller, &sdk.DescribeInstancesInput{})
		if err != nil {
			return err
		}
		var ids, live []string // live ones are not shutting down yet
		for _, r := range out.Reservations {
			for _, i := range r.Instances {
				if i.State.Name == types.InstanceStateNameTerminated {
					continue
				}
				ids = append(ids, *i.InstanceId)
				if i.State.Name != types.InstanceStateNameShuttingDown {
					live = append(live, *i.InstanceId)
				}
			}
		}
		if len(ids) == 0 {
			return nil
		}
		if !asked {
			t.say(fmt.Sprintf("terminating %d instances", len(ids)))
		}
		for _, id := range live {
			if err := t.terminate(ctx, id); err != nil {
				return err
			}
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return fmt.Errorf("%d instances are still shutting down: %w", len(ids), ctx.Err())
		}
	}
}

// terminate terminates an instance, despite its termination protection and stop protection.
func (t *teardown) terminate(ctx context.Context, id string) error {
	off := &types.AttributeBooleanValue{Value: aws.Bool(false)}
	var unprotect error
	for _, in := range []sdk.ModifyInstanceAttributeInput{{DisableApiTermination: off}, {DisableApiStop: off}} {
		in.InstanceId = &id
		_, err := t.compute.ModifyInstanceAttribute(ctx, t.caller, &in)
		unprotect = errors.Join(unprotect, err)
	}
	// An instance that has just begun to shut down refuses modifications, so those errors count only if this fails too.
	_, err := t.compute.TerminateInstances(ctx, t.caller, &sdk.TerminateInstancesInput{InstanceIds: []string{id}})
	if err != nil {
		return errors.Join(unprotect, err)
	}
	return nil
}

func (t *teardown) images(ctx context.Context) error {
	out, err := t.compute.DescribeImages(ctx, t.caller, &sdk.DescribeImagesInput{Owners: []string{"self"}, IncludeDisabled: aws.Bool(true)})
	if err != nil {
		return err
	}
	for _, i := range out.Images {
		if _, err := t.compute.DeregisterImage(ctx, t.caller, &sdk.DeregisterImageInput{ImageId: i.ImageId}); err != nil {
			return err
		}
	}
	t.told(len(out.Images), "images deregistered")
	return nil
}

func (t *teardown) told(count int, what string) {
	if count > 0 {
		t.say(fmt.Sprintf("%d %s", count, what))
	}
}

func (t *teardown) snapshots(ctx context.Context) error {
	out, err := t.compute.DescribeSnapshots(ctx, t.caller, &sdk.DescribeSnapshotsInput{OwnerIds: []string{"self"}})
	if err != nil {
		return err
	}
	for _, s := range out.Snapshots {
		if _, err := t.compute.DeleteSnapshot(ctx, t.caller, &sdk.DeleteSnapshotInput{SnapshotId: s.SnapshotId}); err != nil {
			return err
		}
	}
	t.told(len(out.Snapshots), "snapshots deleted")
	return nil
}

func (t *teardown) volumes(ctx context.Context) error {
	out, err := t.compute.DescribeVolumes(ctx, t.caller, &sdk.DescribeVolumesInput{})
	if err != nil {
		return err
	}
	for _, v := range out.Volumes {
		if _, err := t.compute.DeleteVolume(ctx, t.caller, &sdk.DeleteVolumeInput{VolumeId: v.VolumeId}); err != nil {
			return err
		}
	}
	t.told(len(out.Volumes), "volumes deleted")
	return nil
}

func (t *teardown) keys(ctx context.Context) error {
	out, err := t.compute.DescribeKeyPairs(ctx, t.caller, &sdk.DescribeKeyPairsInput{})
	if err != nil {
		return err
	}
	for _, k := range out.KeyPairs {
		if _, err := t.compute.DeleteKeyPair(ctx, t.caller, &sdk.DeleteKeyPairInput{KeyName: k.KeyName}); err != nil {
			return err
		}
	}
	t.told(len(out.KeyPairs), "key pairs deleted")
	return nil
}

func (t *teardown) buckets(ctx context.Context) error {
	out, err := t.objects.ListBuckets(ctx, t.caller, &awss3.ListBucketsInput{})
	if err != nil {
		return err
	}
	for _, b := range out.Buckets {
		n, err := t.empty(ctx, b.Name)
		if err != nil {
			return err
		}
		if _, err := t.objects.DeleteBucket(ctx, t.caller, &awss3.DeleteBucketInput{Bucket: b.Name}); err != nil {
			return err
		}
		t.say(fmt.Sprintf("bucket %s deleted with %d objects", *b.Name, n))
	}
	return nil
}

// empty deletes the objects with all their versions, and the uploads of a bucket. It stops at a locked version.
func (t *teardown) empty(ctx context.Context, bucket *string) (objects int, err error) {
	for {
		page, err := t.objects.ListObjectVersions(ctx, t.caller, &awss3.ListObjectVersionsInput{Bucket: bucket})
		if err != nil {
			return objects, err
		}
		if len(page.Versions)+len(page.DeleteMarkers) == 0 {
			break
		}
		del := &s3types.Delete{Quiet: aws.Bool(true)}
		for _, o := range page.Versions {
			del.Objects = append(del.Objects, s3types.ObjectIdentifier{Key: o.Key, VersionId: o.VersionId})
		}
		for _, o := range page.DeleteMarkers {
			del.Objects = append(del.Objects, s3types.ObjectIdentifier{Key: o.Key, VersionId: o.VersionId})
		}
		gone, err := t.objects.DeleteObjects(ctx, t.caller, &awss3.DeleteObjectsInput{Bucket: bucket, Delete: del})
		if err != nil {
			return objects, err
		}
		if len(gone.Errors) > 0 {
			return objects, fmt.Errorf("object %s of bucket %s: %s", aws.ToString(gone.Errors[0].Key), *bucket, strings.TrimSuffix(aws.ToString(gone.Errors[0].Message), "."))
		}
		objects += len(page.Versions)
	}
	uploads, err := t.objects.ListMultipartUploads(ctx, t.caller, &awss3.ListMultipartUploadsInput{Bucket: bucket})
	for err == nil && len(uploads.Uploads) > 0 {
		for _, u := range uploads.Uploads {
			abort := &awss3.AbortMultipartUploadInput{Bucket: bucket, Key: u.Key, UploadId: u.UploadId}
			if _, err := t.objects.AbortMultipartUpload(ctx, t.caller, abort); err != nil {
				return objects, err
			}
		}
		uploads, err = t.objects.ListMultipartUploads(ctx, t.caller, &awss3.ListMultipartUploadsInput{Bucket: bucket})
	}
	return objects, err
}
