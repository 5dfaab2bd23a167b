package autoscaling

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service"
)

// Instances has the operations of EC2 whose results a group reads.
type Instances interface {
	RunTagged(context.Context, *principal.Caller, *ec2.RunInstancesInput, []fsm.Tag) (*ec2.RunInstancesOutput, error)
	DescribeInstanceStatus(
		context.Context, *principal.Caller, *ec2.DescribeInstanceStatusInput,
	) (*ec2.DescribeInstanceStatusOutput, error)
}

// EC2 implements Compute.
type EC2 struct {
	service.Env
	Client    service.Client
	Instances Instances
	// Grace returns how long a live host keeps its instances while its node is down.
	Grace func() time.Duration
}

// session returns the identity with which a group launches and starts instances.
func (x EC2) session(ctx context.Context, by Launcher) (*principal.Caller, error) {
	if by.Role == "" {
		return principal.RootOf(string(by.Account), x.Region), nil
	}
	source := principal.Service{Name: principal.ScalingService, SourceARN: by.Group, SourceAccount: string(by.Account)}
	return x.AssumeLinked(ctx, source, by.Role, "AutoScaling")
}

// asOwner runs an operation without authorization: no policy can keep a group from removing its members.
func (x EC2) asOwner(ctx context.Context, account fsm.AccountID, operation string, in any) error {
	_, err := x.Client.Handlers[operation](ctx, principal.RootOf(string(account), x.Region), in)
	return err
}

// Launch implements Compute.
func (x EC2) Launch(
	ctx context.Context, by Launcher, in *ec2.RunInstancesInput, tags []fsm.Tag,
) ([]fsm.InstanceID, error) {
	c, err := x.session(ctx, by)
	if err != nil {
		return nil, err
	}
	if err := x.Client.Authorize(ctx, c, "RunInstances", in); err != nil {
		return nil, err
	}
	out, err := x.Instances.RunTagged(ctx, c, in, tags)
	if err != nil {
		return nil, err
	}
	return operation.Each(out.Instances, func(i types.Instance) fsm.InstanceID {
		return fsm.InstanceID(*i.InstanceId)
	}), nil
}

// Start implements Compute.
func (x EC2) Start(ctx context.Context, by Launcher, id fsm.InstanceID) error {
	c, err := x.session(ctx, by)
	if err == nil {
		_, err = x.Client.Call(ctx, c, "StartInstances", &ec2.StartInstancesInput{InstanceIds: []string{string(id)}})
	}
	return err
}

// Stop implements Compute.
func (x EC2) Stop(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error {
	return x.asOwner(ctx, account, "StopInstances", &ec2.StopInstancesInput{InstanceIds: []string{string(id)}})
}

// Terminate implements Compute.
func (x EC2) Terminate(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error {
	var i fsm.Instance
	err := x.Control.View(func(v *fsm.View) error { i, _ = fsm.Instances.Get(v, id); return nil })
	name, off := string(id), &types.AttributeBooleanValue{Value: aws.Bool(false)}
	if err == nil && i.Protected {
		in := &ec2.ModifyInstanceAttributeInput{InstanceId: &name, DisableApiTermination: off}
		err = x.asOwner(ctx, account, "ModifyInstanceAttribute", in)
	}
	if err == nil && i.Unstopped {
		in := &ec2.ModifyInstanceAttributeInput{InstanceId: &name, DisableApiStop: off}
		err = x.asOwner(ctx, account, "ModifyInstanceAttribute", in)
	}
	if err != nil {
		return err
	}
	return x.asOwner(ctx, account, "TerminateInstances", &ec2.TerminateInstancesInput{InstanceIds: []string{name}})
}

// The time that an impaired instance has to recover before its group replaces it.
const (
	instanceRecovery = 2 * time.Minute
	// systemRecovery starts when failover becomes possible. After a power loss, failover waits for two minutes.
	systemRecovery = 3 * time.Minute
)

// Impaired implements Compute.
func (x EC2) Impaired(ctx context.Context, account fsm.AccountID) (map[fsm.InstanceID]time.Duration, error) {
	root := principal.RootOf(string(account), x.Region)
	found, err := x.Instances.DescribeInstanceStatus(ctx, root, &ec2.DescribeInstanceStatusInput{})
	if err != nil {
		return nil, err
	}
	out := map[fsm.InstanceID]time.Duration{}
	return out, x.Control.View(func(v *fsm.View) error {
		for _, s := range found.InstanceStatuses {
			id := fsm.InstanceID(*s.InstanceId)
			switch {
			case s.InstanceStatus.Status == types.SummaryStatusImpaired:
				out[id] = instanceRecovery
			case s.SystemStatus.Status == types.SummaryStatusImpaired:
				i, _ := fsm.Instances.Get(v, id)
				lease, _ := fsm.HostLeases.Get(v, i.Node)
				out[id] = max(lease.Lasts(), x.Grace()) + systemRecovery
			}
		}
		return nil
	})
}
