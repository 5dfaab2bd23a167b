package dlm

import (
	"context"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service"
)

// Snapshots creates snapshots with system tags and an idempotency token, which EC2's public operations do not take.
type Snapshots interface {
	CreateSnapshotFor(
		ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotInput, tags []fsm.Tag, token string,
	) (*ec2.CreateSnapshotOutput, error)
	CreateSnapshotsFor(
		ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotsInput, tags []fsm.Tag, token string,
	) (*ec2.CreateSnapshotsOutput, error)
}

// EC2 implements Compute.
type EC2 struct {
	Client    service.Client
	Snapshots Snapshots
}

// Snapshot implements Compute.
func (x EC2) Snapshot(
	ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotInput, tags []fsm.Tag, token string,
) error {
	err := x.Client.Authorize(ctx, c, "CreateSnapshot", in)
	if err == nil {
		_, err = x.Snapshots.CreateSnapshotFor(ctx, c, in, tags, token)
	}
	return err
}

// SnapshotInstance implements Compute.
func (x EC2) SnapshotInstance(
	ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotsInput, tags []fsm.Tag, token string,
) error {
	err := x.Client.Authorize(ctx, c, "CreateSnapshots", in)
	if err == nil {
		_, err = x.Snapshots.CreateSnapshotsFor(ctx, c, in, tags, token)
	}
	return err
}

// Do implements Compute.
func (x EC2) Do(ctx context.Context, c *principal.Caller, in any) error {
	_, err := x.Client.Call(ctx, c, strings.TrimSuffix(reflect.TypeOf(in).Elem().Name(), "Input"), in)
	return err
}
