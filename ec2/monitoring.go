package ec2

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// MonitorInstances begins detailed monitoring: CloudWatch gets a point for each minute.
func (s *Service) MonitorInstances(ctx context.Context, c *principal.Caller, in *sdk.MonitorInstancesInput) (*sdk.MonitorInstancesOutput, error) {
	out, err := s.monitor(ctx, c, in.InstanceIds, in.DryRun, true)
	return &sdk.MonitorInstancesOutput{InstanceMonitorings: out}, err
}

// UnmonitorInstances ends detailed monitoring.
func (s *Service) UnmonitorInstances(ctx context.Context, c *principal.Caller, in *sdk.UnmonitorInstancesInput) (*sdk.UnmonitorInstancesOutput, error) {
	out, err := s.monitor(ctx, c, in.InstanceIds, in.DryRun, false)
	return &sdk.UnmonitorInstancesOutput{InstanceMonitorings: out}, err
}

func (s *Service) monitor(ctx context.Context, c *principal.Caller, ids []string, dry *bool, detailed bool) ([]types.InstanceMonitoring, error) {
	if len(ids) == 0 {
		return nil, base.Bad(base.CodeCombination, "No instances specified")
	}
	if err := base.CheckIDs("i", ids); err != nil {
		return nil, err
	}
	out := []types.InstanceMonitoring{}
	err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), ids)
		if err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		out = out[:0]
		for _, x := range own {
			i, _ := fsm.Instances.Read(d, x.ID)
			if i.Detailed != detailed {
				i.Detailed = detailed
				fsm.Instances.Save(d, i.ID, i)
			}
			out = append(out, types.InstanceMonitoring{InstanceId: aws.String(string(i.ID)), Monitoring: monitoringOut(detailed)})
		}
		return d.Command(), operation.DryRun(dry)
	})
	return out, err
}

func monitoringOut(detailed bool) *types.Monitoring {
	if detailed {
		return &types.Monitoring{State: types.MonitoringStateEnabled}
	}
	return &types.Monitoring{State: types.MonitoringStateDisabled}
}

// Checks tells which status checks of a running instance fail, as DescribeInstanceStatus does: that of its node, and its own.
func Checks(i fsm.Instance, alive bool) (system, guest bool) {
	r := statusRow{Instance: i, alive: alive}
	return r.system() == types.SummaryStatusImpaired, r.guest() == types.SummaryStatusImpaired
}
