package autoscaling

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// Processes of a group that its controller looks at.
const (
	launching  = "Launch"
	ending     = "Terminate"
	checking   = "HealthCheck"
	replacing  = "ReplaceUnhealthy"
	minuteLong = "1Minute"
)

var (
	processes           = []string{"AZRebalance", "AddToLoadBalancer", alarmed, checking, "InstanceRefresh", launching, replacing, "ScheduledActions", ending}
	terminationPolicies = []string{"Default", "AllocationStrategy", "ClosestToNextInstanceHour", "NewestInstance", "OldestInstance", "OldestLaunchConfiguration", "OldestLaunchTemplate"}
)

// among tells whether a request that may name some things means this one.
func among(asked []string, name string) bool { return len(asked) == 0 || slices.Contains(asked, name) }

// chosen returns the names that a request gives, or all.
func chosen(given, all []string, what string) ([]string, error) {
	for _, name := range given {
		if !slices.Contains(all, name) {
			return nil, invalid("%s is not a valid %s. Valid ones are: %s.", name, what, strings.Join(all, ", "))
		}
	}
	if len(given) == 0 {
		given = all
	}
	return given, nil
}

func (s *Service) changeGroup(ctx context.Context, c *principal.Caller, name string, change func(g *scalingfsm.ScalingGroup)) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.groupOf(d.View(), account(c), name)
		if err != nil {
			return err
		}
		change(&g)
		scalingfsm.ScalingGroups.Save(d, g.Key(), g)
		return nil
	})
}

// SuspendProcesses has a group do less.
func (s *Service) SuspendProcesses(ctx context.Context, c *principal.Caller, in *sdk.SuspendProcessesInput) (*sdk.SuspendProcessesOutput, error) {
	names, err := chosen(in.ScalingProcesses, processes, "scaling process")
	if err != nil {
		return nil, err
	}
	reason := "User suspended at " + s.cfg.Clock().UTC().Format(time.RFC3339)
	return &sdk.SuspendProcessesOutput{}, s.changeGroup(ctx, c, *in.AutoScalingGroupName, func(g *scalingfsm.ScalingGroup) {
		for _, name := range names {
			if !slices.ContainsFunc(g.Suspended, func(p scalingfsm.SuspendedProcess) bool { return p.Name == name }) {
				g.Suspended = append(g.Suspended, scalingfsm.SuspendedProcess{Name: name, Reason: reason})
			}
		}
	})
}

// ResumeProcesses ends what SuspendProcesses began.
func (s *Service) ResumeProcesses(ctx context.Context, c *principal.Caller, in *sdk.ResumeProcessesInput) (*sdk.ResumeProcessesOutput, error) {
	names, err := chosen(in.ScalingProcesses, processes, "scaling process")
	if err != nil {
		return nil, err
	}
	return &sdk.ResumeProcessesOutput{}, s.changeGroup(ctx, c, *in.AutoScalingGroupName, func(g *scalingfsm.ScalingGroup) {
		g.Suspended = slices.DeleteFunc(g.Suspended, func(p scalingfsm.SuspendedProcess) bool { return slices.Contains(names, p.Name) })
	})
}

// EnableMetricsCollection has metrics of a group measured.
func (s *Service) EnableMetricsCollection(ctx context.Context, c *principal.Caller, in *sdk.EnableMetricsCollectionInput) (*sdk.EnableMetricsCollectionOutput, error) {
	names, err := chosen(in.Metrics, metrics, "metric")
	if err != nil {
		return nil, err
	}
	if *in.Granularity != minuteLong {
		return nil, invalid("Valid metric granularities are: [%s].", minuteLong)
	}
	return &sdk.EnableMetricsCollectionOutput{}, s.changeGroup(ctx, c, *in.AutoScalingGroupName, func(g *scalingfsm.ScalingGroup) {
		g.Metrics = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(g.Metrics), names...))))
	})
}

// DisableMetricsCollection ends what EnableMetricsCollection began.
func (s *Service) DisableMetricsCollection(ctx context.Context, c *principal.Caller, in *sdk.DisableMetricsCollectionInput) (*sdk.DisableMetricsCollectionOutput, error) {
	names, err := chosen(in.Metrics, metrics, "metric")
	if err != nil {
		return nil, err
	}
	return &sdk.DisableMetricsCollectionOutput{}, s.changeGroup(ctx, c, *in.AutoScalingGroupName, func(g *scalingfsm.ScalingGroup) {
		g.Metrics = slices.DeleteFunc(g.Metrics, func(name string) bool { return slices.Contains(names, name) })
	})
}

func metricsOut(g *scalingfsm.ScalingGroup) []types.EnabledMetric {
	out := []types.EnabledMetric{}
	for _, name := range g.Metrics {
		out = append(out, types.EnabledMetric{Metric: &name, Granularity: aws.String(minuteLong)})
	}
	return out
}
