package node

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscloudwatch "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2"
	"hive/fsm"
	"hive/service/autoscaling"
	"hive/service/cloudwatch"
	"hive/service/cloudwatch/points"
)

func (n *Node) newScaling() *autoscaling.Service {
	return autoscaling.New(autoscaling.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Leads: n.control.IsLeader, Changed: n.control.Changed, Compute: scalingCompute{n}, Types: scalingCompute{n}, Metrics: scalingMetrics{n.watch}, Targets: n.balancing,
		Roles: n.who.users, Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log,
	})
}

// scalingMetrics implements autoscaling.Metrics.
type scalingMetrics struct{ watching }

// GetMetricData reads metrics.
func (x scalingMetrics) GetMetricData(ctx context.Context, c *principal.Caller, in *awscloudwatch.GetMetricDataInput) (*awscloudwatch.GetMetricDataOutput, error) {
	return x.service.GetMetricData(ctx, c, in)
}

// Put keeps the metrics of a group. A second copy may be impossible for a while.
func (x scalingMetrics) Put(ctx context.Context, account fsm.AccountID, group string, at time.Time, values map[string]float64) error {
	err := x.points.Put(ctx, cloudwatch.Sized(string(account), group, at, values))
	if errors.Is(err, points.ErrOneCopy) || errors.Is(err, points.ErrClosed) {
		return nil
	}
	return err
}

// scalingCompute implements autoscaling.Compute and autoscaling.InstanceTypes.
type scalingCompute struct{ n *Node }

// service returns the operations of EC2 and the root user of an account, who calls them.
func (x scalingCompute) service(account fsm.AccountID) (*ec2.Service, *principal.Caller, error) {
	compute := x.n.compute.Load()
	if compute == nil {
		return nil, nil, errors.New("the services of this node do not run yet")
	}
	id := string(account)
	return compute, &principal.Caller{Account: id, ARN: principal.RootARN(id), UserID: id, Root: true, Region: x.n.cfg.Region}, nil
}

// caller returns the session with which a group launches and starts instances.
func (x scalingCompute) caller(ctx context.Context, by autoscaling.Launcher) (*principal.Caller, error) {
	if by.Role == "" {
		return principal.RootOf(string(by.Account), x.n.cfg.Region), nil
	}
	service := principal.Service{Name: principal.ScalingService, SourceARN: by.Group, SourceAccount: string(by.Account)}
	return x.n.assumeLinkedRole(ctx, service, by.Role, "AutoScaling")
}

// Launch runs instances with further tags.
func (x scalingCompute) Launch(
	ctx context.Context, by autoscaling.Launcher, in *awsec2.RunInstancesInput, tags []fsm.Tag,
) ([]fsm.InstanceID, error) {
	c, err := x.caller(ctx, by)
	if err != nil {
		return nil, err
	}
	compute, err := x.n.permittedEC2(ctx, c, "RunInstances", in)
	if err != nil {
		return nil, err
	}
	out, err := compute.RunTagged(ctx, c, in, tags)
	if err != nil {
		return nil, err
	}
	var ids []fsm.InstanceID
	for _, i := range out.Instances {
		ids = append(ids, fsm.InstanceID(*i.InstanceId))
	}
	return ids, nil
}

// DescribeInstanceTypes describes instance types.
func (x scalingCompute) DescribeInstanceTypes(ctx context.Context, c *principal.Caller, in *awsec2.DescribeInstanceTypesInput) (*awsec2.DescribeInstanceTypesOutput, error) {
	compute, _, err := x.service(fsm.AccountID(c.Account))
	if err != nil {
		return nil, err
	}
	return compute.DescribeInstanceTypes(ctx, c, in)
}

// GetInstanceTypesFromInstanceRequirements lists the types that meet requirements.
func (x scalingCompute) GetInstanceTypesFromInstanceRequirements(
	ctx context.Context, c *principal.Caller, in *awsec2.GetInstanceTypesFromInstanceRequirementsInput,
) (*awsec2.GetInstanceTypesFromInstanceRequirementsOutput, error) {
	compute, _, err := x.service(fsm.AccountID(c.Account))
	if err != nil {
		return nil, err
	}
	return compute.GetInstanceTypesFromInstanceRequirements(ctx, c, in)
}

// Start starts a stopped instance.
func (x scalingCompute) Start(ctx context.Context, by autoscaling.Launcher, id fsm.InstanceID) error {
	c, err := x.caller(ctx, by)
	if err != nil {
		return err
	}
	in := &awsec2.StartInstancesInput{InstanceIds: []string{string(id)}}
	return allowed(ctx, x.n, c, in, "StartInstances", (*ec2.Service).StartInstances)
}

// Stop stops an instance.
func (x scalingCompute) Stop(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error {
	compute, root, err := x.service(account)
	if err == nil {
		_, err = compute.StopInstances(ctx, root, &awsec2.StopInstancesInput{InstanceIds: []string{string(id)}})
	}
	return err
}

// Terminate ends an instance. Protection from termination does not hold for its group.
func (x scalingCompute) Terminate(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error {
	compute, root, err := x.service(account)
	if err != nil {
		return err
	}
	var i fsm.Instance
	if err := x.n.control.View(func(v *fsm.View) error { i, _ = fsm.Instances.Get(v, id); return nil }); err != nil {
		return err
	}
	off := &types.AttributeBooleanValue{Value: aws.Bool(false)}
	if i.Protected {
		if _, err := compute.ModifyInstanceAttribute(ctx, root, &awsec2.ModifyInstanceAttributeInput{InstanceId: aws.String(string(id)), DisableApiTermination: off}); err != nil {
			return err
		}
	}
	if i.Unstopped {
		if _, err := compute.ModifyInstanceAttribute(ctx, root, &awsec2.ModifyInstanceAttributeInput{InstanceId: aws.String(string(id)), DisableApiStop: off}); err != nil {
			return err
		}
	}
	_, err = compute.TerminateInstances(ctx, root, &awsec2.TerminateInstancesInput{InstanceIds: []string{string(id)}})
	return err
}

// Time that an instance has to recover until its group replaces it.
const (
	sickFor = 2 * time.Minute
	// lostFor begins when other nodes may start the instances of a lost one. After a loss of power, they wait for two minutes.
	lostFor = 3 * time.Minute
)

// Impaired returns the running instances of which EC2 says that they or their nodes are impaired.
func (x scalingCompute) Impaired(ctx context.Context, account fsm.AccountID) (map[fsm.InstanceID]time.Duration, error) {
	compute, root, err := x.service(account)
	if err != nil {
		return nil, err
	}
	found, err := compute.DescribeInstanceStatus(ctx, root, &awsec2.DescribeInstanceStatusInput{})
	if err != nil {
		return nil, err
	}
	out := map[fsm.InstanceID]time.Duration{}
	return out, x.n.control.View(func(v *fsm.View) error {
		for _, s := range found.InstanceStatuses {
			id := fsm.InstanceID(*s.InstanceId)
			switch {
			case s.InstanceStatus.Status == types.SummaryStatusImpaired:
				out[id] = sickFor
			case s.SystemStatus.Status == types.SummaryStatusImpaired:
				i, _ := fsm.Instances.Get(v, id)
				lease, _ := fsm.HostLeases.Get(v, i.Node)
				out[id] = max(lease.Lasts(), x.n.lease.Witness.Grace()) + lostFor
			}
		}
		return nil
	})
}
