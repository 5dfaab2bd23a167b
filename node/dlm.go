package node

import (
	"context"
	"crypto/rand"
	"fmt"

	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/ec2"
	"hive/fsm"
	"hive/service/dlm"
)

func (n *Node) newLifecycles() *dlm.Service {
	return dlm.New(dlm.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Leads: n.runsSchedules, Changed: n.control.Changed, Compute: lifecycleCompute{n}, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		Assume: n.who.tokens.AsService,
	})
}

// lifecycleCompute implements dlm.Compute.
type lifecycleCompute struct{ n *Node }

// Snapshot takes a snapshot of a volume.
func (x lifecycleCompute) Snapshot(ctx context.Context, c *principal.Caller, in *awsec2.CreateSnapshotInput, tags []fsm.Tag, token string) error {
	compute, err := x.n.permittedEC2(ctx, c, "CreateSnapshot", in)
	if err == nil {
		_, err = compute.CreateSnapshotFor(ctx, c, in, ec2.Errand{Tags: tags, Token: token})
	}
	return err
}

// SnapshotInstance takes snapshots of an instance's volumes.
func (x lifecycleCompute) SnapshotInstance(ctx context.Context, c *principal.Caller, in *awsec2.CreateSnapshotsInput, tags []fsm.Tag, token string) error {
	compute, err := x.n.permittedEC2(ctx, c, "CreateSnapshots", in)
	if err == nil {
		_, err = compute.CreateSnapshotsFor(ctx, c, in, ec2.Errand{Tags: tags, Token: token})
	}
	return err
}

// Do does what an input asks for.
func (x lifecycleCompute) Do(ctx context.Context, c *principal.Caller, in any) error {
	switch in := in.(type) {
	case *awsec2.DeleteSnapshotInput:
		return allowed(ctx, x.n, c, in, "DeleteSnapshot", (*ec2.Service).DeleteSnapshot)
	case *awsec2.ModifySnapshotAttributeInput:
		return allowed(ctx, x.n, c, in, "ModifySnapshotAttribute", (*ec2.Service).ModifySnapshotAttribute)
	case *awsec2.EnableFastSnapshotRestoresInput:
		return allowed(ctx, x.n, c, in, "EnableFastSnapshotRestores", (*ec2.Service).EnableFastSnapshotRestores)
	case *awsec2.DisableFastSnapshotRestoresInput:
		return allowed(ctx, x.n, c, in, "DisableFastSnapshotRestores", (*ec2.Service).DisableFastSnapshotRestores)
	}
	return fmt.Errorf("lifecycle policies do not ask for %T", in)
}
