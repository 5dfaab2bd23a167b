package operatortest

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/node/operator"
)

// ErrNotYet is returned by Get while the services do not run.
var ErrNotYet = errors.New("the services do not run yet")

// Tenants simulates the services of EC2 and S3. They hold an instance that is protected from termination, an image, a
// snapshot, a volume, a key pair, and a bucket with an object and an upload. As in the real services, each can be
// deleted only after its dependents.
type Tenants struct {
	Running bool     // set by the test
	gone    []string // in the order of deletion
	safe    bool     // the instance's termination protection is off

	stoppable    bool            // the instance has no stop protection
	ShuttingDown bool            // the instance begins to shut down after it was described
	Callers      map[string]bool // accounts as which resources were deleted
}

// Get is the value for operator.Config.Tenants.
func (h *Tenants) Get() (operator.Compute, operator.Objects, error) {
	if !h.Running {
		return nil, nil, ErrNotYet
	}
	return h, h, nil
}

// drop deletes a thing. It fails if one of the dependents still exists.
func (h *Tenants) drop(c *principal.Caller, thing string, dependents ...string) error {
	if h.Callers == nil {
		h.Callers = map[string]bool{}
	}
	h.Callers[c.Account] = true
	for _, d := range dependents {
		if h.Has(d) {
			return errors.New(thing + " is in use by " + d)
		}
	}
	h.gone = append(h.gone, thing)
	return nil
}

// Has tells whether a thing still exists.
func (h *Tenants) Has(thing string) bool { return !slices.Contains(h.gone, thing) }

// Why knows the one instance.
func (h *Tenants) Why(_ context.Context, id fsm.InstanceID) (fsm.Fits, error) {
	if id != "i-1" {
		return fsm.Fits{}, fsm.RefuseID(fsm.ErrNotFound, id)
	}
	return fsm.Fits{ID: id, State: fsm.InstanceRunning, Node: "n-a", Nodes: []fsm.Fit{{Node: "n-a"}, {Node: "n-b", No: "does not answer"}}}, nil
}

// MoveTarget knows the one instance, which can move to n-b.
func (h *Tenants) MoveTarget(_ context.Context, id fsm.InstanceID, want fsm.NodeID) (fsm.Instance, fsm.NodeCapacity, error) {
	if id != "i-1" {
		return fsm.Instance{}, fsm.NodeCapacity{}, fsm.RefuseID(fsm.ErrNotFound, id)
	}
	if want != "" && want != "n-b" {
		return fsm.Instance{}, fsm.NodeCapacity{}, errors.New("the instance cannot move: " + string(want) + " does not answer")
	}
	return fsm.Instance{ID: id, Node: "n-a"}, fsm.NodeCapacity{Node: "n-b"}, nil
}

func (h *Tenants) DescribeInstances(context.Context, *principal.Caller, *ec2.DescribeInstancesInput) (*ec2.DescribeInstancesOutput, error) {
	state := types.InstanceStateNameTerminated
	if h.Has("instance") {
		state = types.InstanceStateNameRunning
	}
	i := types.Instance{InstanceId: aws.String("i-1"), State: &types.InstanceState{Name: state}}
	return &ec2.DescribeInstancesOutput{Reservations: []types.Reservation{{Instances: []types.Instance{i}}}}, nil
}

func (h *Tenants) ModifyInstanceAttribute(_ context.Context, _ *principal.Caller, in *ec2.ModifyInstanceAttributeInput) (*ec2.ModifyInstanceAttributeOutput, error) {
	switch {
	case h.ShuttingDown:
		return nil, errors.New("the instance is shutting down")
	case in.DisableApiStop != nil:
		h.stoppable = !*in.DisableApiStop.Value
	default:
		h.safe = !*in.DisableApiTermination.Value
	}
	return nil, nil
}

func (h *Tenants) TerminateInstances(_ context.Context, c *principal.Caller, _ *ec2.TerminateInstancesInput) (*ec2.TerminateInstancesOutput, error) {
	if protected := !h.safe || !h.stoppable; protected && !h.ShuttingDown {
		return nil, errors.New("the instance is protected")
	}
	return nil, h.drop(c, "instance")
}

func (h *Tenants) DescribeImages(context.Context, *principal.Caller, *ec2.DescribeImagesInput) (*ec2.DescribeImagesOutput, error) {
	return &ec2.DescribeImagesOutput{Images: one(h, "image", types.Image{ImageId: aws.String("ami-1")})}, nil
}

func (h *Tenants) DeregisterImage(_ context.Context, c *principal.Caller, _ *ec2.DeregisterImageInput) (*ec2.DeregisterImageOutput, error) {
	return nil, h.drop(c, "image")
}

func (h *Tenants) DescribeSnapshots(context.Context, *principal.Caller, *ec2.DescribeSnapshotsInput) (*ec2.DescribeSnapshotsOutput, error) {
	return &ec2.DescribeSnapshotsOutput{Snapshots: one(h, "snapshot", types.Snapshot{SnapshotId: aws.String("snap-1")})}, nil
}

func (h *Tenants) DeleteSnapshot(_ context.Context, c *principal.Caller, _ *ec2.DeleteSnapshotInput) (*ec2.DeleteSnapshotOutput, error) {
	return nil, h.drop(c, "snapshot", "image")
}

func (h *Tenants) DescribeVolumes(context.Context, *principal.Caller, *ec2.DescribeVolumesInput) (*ec2.DescribeVolumesOutput, error) {
	return &ec2.DescribeVolumesOutput{Volumes: one(h, "volume", types.Volume{VolumeId: aws.String("vol-1")})}, nil
}

func (h *Tenants) DeleteVolume(_ context.Context, c *principal.Caller, _ *ec2.DeleteVolumeInput) (*ec2.DeleteVolumeOutput, error) {
	return nil, h.drop(c, "volume", "instance")
}

func (h *Tenants) DescribeKeyPairs(context.Context, *principal.Caller, *ec2.DescribeKeyPairsInput) (*ec2.DescribeKeyPairsOutput, error) {
	return &ec2.DescribeKeyPairsOutput{KeyPairs: one(h, "key pair", types.KeyPairInfo{KeyName: aws.String("k")})}, nil
}

func (h *Tenants) DeleteKeyPair(_ context.Context, c *principal.Caller, _ *ec2.DeleteKeyPairInput) (*ec2.DeleteKeyPairOutput, error) {
	return nil, h.drop(c, "key pair")
}

func (h *Tenants) ListBuckets(context.Context, *principal.Caller, *s3.ListBucketsInput) (*s3.ListBucketsOutput, error) {
	return &s3.ListBucketsOutput{Buckets: one(h, "bucket", s3types.Bucket{Name: aws.String("b")})}, nil
}

func (h *Tenants) DeleteBucket(_ context.Context, c *principal.Caller, _ *s3.DeleteBucketInput) (*s3.DeleteBucketOutput, error) {
	return nil, h.drop(c, "bucket", "object", "upload")
}

func (h *Tenants) ListObjectVersions(context.Context, *principal.Caller, *s3.ListObjectVersionsInput) (*s3.ListObjectVersionsOutput, error) {
	return &s3.ListObjectVersionsOutput{Versions: one(h, "object", s3types.ObjectVersion{Key: aws.String("o"), VersionId: aws.String("null")})}, nil
}

func (h *Tenants) DeleteObjects(_ context.Context, c *principal.Caller, _ *s3.DeleteObjectsInput) (*s3.DeleteObjectsOutput, error) {
	return &s3.DeleteObjectsOutput{}, h.drop(c, "object")
}

func (h *Tenants) ListMultipartUploads(context.Context, *principal.Caller, *s3.ListMultipartUploadsInput) (*s3.ListMultipartUploadsOutput, error) {
	return &s3.ListMultipartUploadsOutput{Uploads: one(h, "upload", s3types.MultipartUpload{Key: aws.String("u")})}, nil
}

func (h *Tenants) AbortMultipartUpload(_ context.Context, c *principal.Caller, _ *s3.AbortMultipartUploadInput) (*s3.AbortMultipartUploadOutput, error) {
	return nil, h.drop(c, "upload")
}

// one returns a list with row, or nil if the thing was deleted.
func one[T any](h *Tenants, thing string, row T) []T {
	if !h.Has(thing) {
		return nil
	}
	return []T{row}
}
