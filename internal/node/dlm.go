package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/ec2api"
	"hive/dlm"
	"hive/ec2"
	"hive/fsm"
	"hive/iam/actions"
	"hive/iam/principal"
)

func (n *Node) newLifecycles() *dlm.Service {
	return dlm.New(dlm.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Leads: n.runsSchedules, Changed: n.control.Changed, Compute: lifecycleCompute{n}, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		Assume: func(ctx context.Context, role, session string) (*principal.Caller, error) {
			c, err := n.who.tokens.AsService(ctx, dlm.Principal, role, session)
			if c != nil {
				c.Region = n.cfg.Region
			}
			return c, err
		},
	})
}

// lifecycleCompute implements dlm.Compute.
type lifecycleCompute struct{ n *Node }

// permitted returns the operations of EC2 if the caller may do one of them, as the front door decides for a request.
func (x lifecycleCompute) permitted(ctx context.Context, c *principal.Caller, operation string, in any) (*ec2.Service, error) {
	compute := x.n.compute.Load()
	if compute == nil {
		return nil, errors.New("the services of this node do not run yet")
	}
	needs := actions.New(x.n.cfg.Region, x.n.control.View).Of("ec2", operation)
	return compute, x.n.who.authorizer.Authorize(ctx, ec2api.API().Service, c, needs(c, in))
}

// Snapshot takes a snapshot of a volume.
func (x lifecycleCompute) Snapshot(ctx context.Context, c *principal.Caller, in *awsec2.CreateSnapshotInput, tags []fsm.Tag, token string) error {
	compute, err := x.permitted(ctx, c, "CreateSnapshot", in)
	if err == nil {
		_, err = compute.CreateSnapshotFor(ctx, c, in, ec2.Errand{Tags: tags, Token: token})
	}
	return err
}

// SnapshotInstance takes snapshots of an instance's volumes.
func (x lifecycleCompute) SnapshotInstance(ctx context.Context, c *principal.Caller, in *awsec2.CreateSnapshotsInput, tags []fsm.Tag, token string) error {
	compute, err := x.permitted(ctx, c, "CreateSnapshots", in)
	if err == nil {
		_, err = compute.CreateSnapshotsFor(ctx, c, in, ec2.Errand{Tags: tags, Token: token})
	}
	return err
}

// Do does what an input asks for.
func (x lifecycleCompute) Do(ctx context.Context, c *principal.Caller, in any) error {
	switch in := in.(type) {
	case *awsec2.DeleteSnapshotInput:
		return allowed(ctx, x, c, in, "DeleteSnapshot", (*ec2.Service).DeleteSnapshot)
	case *awsec2.ModifySnapshotAttributeInput:
		return allowed(ctx, x, c, in, "ModifySnapshotAttribute", (*ec2.Service).ModifySnapshotAttribute)
	case *awsec2.EnableFastSnapshotRestoresInput:
		return allowed(ctx, x, c, in, "EnableFastSnapshotRestores", (*ec2.Service).EnableFastSnapshotRestores)
	case *awsec2.DisableFastSnapshotRestoresInput:
		return allowed(ctx, x, c, in, "DisableFastSnapshotRestores", (*ec2.Service).DisableFastSnapshotRestores)
	}
	return fmt.Errorf("lifecycle policies do not ask for %T", in)
}

// allowed calls an operation of EC2 if the caller may do that.
func allowed[I, O any](
	ctx context.Context, x lifecycleCompute, c *principal.Caller, in I, operation string, call func(*ec2.Service, context.Context, *principal.Caller, I) (O, error),
) error {
	compute, err := x.permitted(ctx, c, operation, in)
	if err == nil {
		_, err = call(compute, ctx, c, in)
	}
	return err
}
