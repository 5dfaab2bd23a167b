package elb

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// DescribeTargetHealth describes the health of a group's targets, of all or of the named ones.
func (s *Service) DescribeTargetHealth(ctx context.Context, c *principal.Caller, in *sdk.DescribeTargetHealthInput) (*sdk.DescribeTargetHealthOutput, error) {
	if err := s.supports(nil, in, "TargetGroupArn", "Targets"); err != nil {
		return nil, err
	}
	out := &sdk.DescribeTargetHealthOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		out.TargetHealthDescriptions = []types.TargetHealthDescription{}
		g, err := s.group(d, c, *in.TargetGroupArn)
		if err != nil {
			return err
		}
		targets := g.Targets
		if len(in.Targets) > 0 {
			if targets, err = s.targetsAsked(&g, in.Targets); err != nil {
				return err
			}
		}
		used, examined := len(fsm.BalancersOf(d.View(), g)) > 0, g.Healths(d.View())
		for _, t := range targets {
			at := slices.IndexFunc(g.Targets, func(o fsm.Target) bool { return o.ID == t.ID && o.Port == t.Port })
			health := healthOf("unused", "Target.NotRegistered", "Target is not registered to the target group")
			if at >= 0 {
				t = g.Targets[at]
				health = targetHealth(t, used, examined)
			}
			out.TargetHealthDescriptions = append(out.TargetHealthDescriptions, types.TargetHealthDescription{
				HealthCheckPort: aws.String(checkPort(g.Check, t.Port)), Target: targetOut(d.View(), &g, t), TargetHealth: health,
			})
		}
		return nil
	})
}

func targetOut(v *fsm.View, g *fsm.TargetGroup, t fsm.Target) *types.TargetDescription {
	out := &types.TargetDescription{Id: aws.String(t.ID), Port: aws.Int32(int32(t.Port))}
	if a, err := netip.ParseAddr(t.ID); err == nil {
		if t.Zone == "" {
			t.Zone = zoneOf(v, g, a)
		}
		out.AvailabilityZone = &t.Zone
	}
	return out
}

func healthOf(state types.TargetHealthStateEnum, reason types.TargetHealthReasonEnum, description string) *types.TargetHealth {
	return &types.TargetHealth{State: state, Reason: reason, Description: &description}
}

// targetHealth describes the health of a target. used says whether a listener sends connections to its group, and examined what health checks
// have found.
func targetHealth(t fsm.Target, used bool, examined func(fsm.Target) (fsm.TargetHealth, bool)) *types.TargetHealth {
	found, known := examined(t)
	switch {
	case t.Draining != 0:
		return healthOf(types.TargetHealthStateEnumDraining, types.TargetHealthReasonEnumDeregistrationInProgress, "Target deregistration is in progress")
	case !used:
		return healthOf(types.TargetHealthStateEnumUnused, types.TargetHealthReasonEnumNotInUse, "Target group is not configured to receive traffic from the load balancer")
	case !known:
		return healthOf(types.TargetHealthStateEnumInitial, types.TargetHealthReasonEnumInitialHealthChecking, "Initial health checks in progress")
	case found.Healthy:
		return &types.TargetHealth{State: types.TargetHealthStateEnumHealthy}
	}
	why := found.Why
	if why == "" {
		why = "Health checks failed"
	}
	if strings.Contains(strings.ToLower(why), "timed out") {
		return healthOf(types.TargetHealthStateEnumUnhealthy, types.TargetHealthReasonEnumTimeout, why)
	}
	return healthOf(types.TargetHealthStateEnumUnhealthy, types.TargetHealthReasonEnumFailedHealthChecks, why)
}
