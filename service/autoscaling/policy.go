package autoscaling

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// Types of policies.
const (
	simple     = "SimpleScaling"
	stepwise   = "StepScaling"
	tracking   = "TargetTrackingScaling"
	predictive = "PredictiveScaling"
)

var adjustmentTypes = []string{"ChangeInCapacity", "ExactCapacity", "PercentChangeInCapacity"}

var aggregationTypes = []string{"Average", "Minimum", "Maximum"}

// maxSteps is how many steps a policy can have.
const maxSteps = 20

// checkPolicy refuses what no policy can be, and completes the rest.
func (s *Service) checkPolicy(in *sdk.PutScalingPolicyInput) error {
	in.PolicyType = cmp.Or(operation.Optional(aws.ToString(in.PolicyType)), aws.String(simple))
	codes, members := &s.steps.Service.Parameters, []string{"AutoScalingGroupName", "PolicyName", "PolicyType", "Enabled"}
	switch *in.PolicyType {
	case tracking:
		if err := constants.Supports(codes, in, append(members, "TargetTrackingConfiguration", "EstimatedInstanceWarmup")...); err != nil {
			return err
		}
		return checkTarget(in.TargetTrackingConfiguration)
	case predictive:
		members = append(members, "PredictiveScalingConfiguration", "EstimatedInstanceWarmup")
		return cmp.Or(constants.Supports(codes, in, members...), checkPrediction(in.PredictiveScalingConfiguration))
	case simple:
		members = append(members, "AdjustmentType", "MinAdjustmentMagnitude", "ScalingAdjustment", "Cooldown")
		if in.ScalingAdjustment == nil {
			return s.steps.Service.Missing("ScalingAdjustment")
		}
	case stepwise:
		members = append(members, "AdjustmentType", "MinAdjustmentMagnitude", "StepAdjustments", "EstimatedInstanceWarmup", "MetricAggregationType")
		in.MetricAggregationType = cmp.Or(in.MetricAggregationType, aws.String("Average"))
		if !slices.Contains(aggregationTypes, *in.MetricAggregationType) {
			return invalid("Valid metric aggregation types are: %v.", aggregationTypes)
		}
		if err := checkSteps(in.StepAdjustments); err != nil {
			return err
		}
	default:
		return invalid("Valid policy types are: [%s, %s, %s, %s].", simple, stepwise, tracking, predictive)
	}
	if !slices.Contains(adjustmentTypes, aws.ToString(in.AdjustmentType)) {
		return invalid("Valid adjustment types are: %v.", adjustmentTypes)
	}
	if in.MinAdjustmentMagnitude != nil && *in.AdjustmentType != adjustmentTypes[2] {
		return invalid("MinAdjustmentMagnitude applies only to the adjustment type %s.", adjustmentTypes[2])
	}
	return constants.Supports(codes, in, members...)
}

// checkSteps refuses steps that overlap.
func checkSteps(steps []types.StepAdjustment) error {
	if len(steps) == 0 || len(steps) > maxSteps {
		return invalid("A policy of type %s must have 1 to %d step adjustments.", stepwise, maxSteps)
	}
	sorted := slices.Clone(steps)
	slices.SortFunc(sorted, func(a, b types.StepAdjustment) int { return cmp.Compare(lower(a), lower(b)) })
	for i, x := range sorted {
		if sum := aws.ToFloat64(x.MetricIntervalLowerBound) + aws.ToFloat64(x.MetricIntervalUpperBound); math.IsNaN(sum) ||
			math.IsInf(sum, 0) || lower(x) >= upper(x) || i > 0 && lower(x) < upper(sorted[i-1]) {
			return invalid("StepAdjustment intervals can't overlap, and each must have a lower bound that is less than its upper bound.")
		}
	}
	return nil
}

func lower(x types.StepAdjustment) float64 {
	return *cmp.Or(x.MetricIntervalLowerBound, aws.Float64(math.Inf(-1)))
}

func upper(x types.StepAdjustment) float64 {
	return *cmp.Or(x.MetricIntervalUpperBound, aws.Float64(math.Inf(1)))
}

// PutScalingPolicy creates or replaces a policy.
func (s *Service) PutScalingPolicy(ctx context.Context, c *principal.Caller, in *sdk.PutScalingPolicyInput) (*sdk.PutScalingPolicyOutput, error) {
	if err := s.checkPolicy(in); err != nil {
		return nil, err
	}
	out := &sdk.PutScalingPolicyOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.group(d, c, *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		if *in.PolicyType == predictive && !fsm.LevelReached(d.View(), 3) { // an older leader would not follow it
			return invalid("The request must wait until all nodes are upgraded.")
		}
		p, err := s.put(d, &g, scalingfsm.ScalingPolicy, *in.PolicyName, in)
		out.PolicyARN, out.Alarms = aws.String(p.ARN(s.cfg.Region)), alarmsOf(d.View(), &p, s.cfg.Region)
		return err
	})
}

// DeletePolicy deletes a policy.
func (s *Service) DeletePolicy(ctx context.Context, c *principal.Caller, in *sdk.DeletePolicyInput) (*sdk.DeletePolicyOutput, error) {
	return &sdk.DeletePolicyOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		p, err := s.policy(d.View(), c, in.AutoScalingGroupName, *in.PolicyName)
		if err == nil {
			scalingfsm.ScalingParts.Remove(d, p.Key())
		}
		return err
	})
}

// policy returns the policy that a request names by its ARN, or by its name and that of its group.
func (s *Service) policy(v *fsm.View, c *principal.Caller, group *string, name string) (scalingfsm.ScalingPart, error) {
	p, ok := scalingfsm.ScalingPolicyOf(v, account(c), name)
	if !ok && group != nil {
		p, ok = scalingfsm.ScalingParts.Get(v, scalingfsm.ScalingPartKey(account(c), *group, scalingfsm.ScalingPolicy, name))
	}
	if !ok || group != nil && p.GroupName != *group {
		return p, invalid("Policy not found: %s", name)
	}
	return p, nil
}

// DescribePolicies describes policies, in order of group and name.
func (s *Service) DescribePolicies(ctx context.Context, c *principal.Caller, in *sdk.DescribePoliciesInput) (*sdk.DescribePoliciesOutput, error) {
	all, next, err := s.parts(ctx, c, in, scalingfsm.ScalingPolicy, in.AutoScalingGroupName, in.PolicyNames)
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribePoliciesOutput{NextToken: next}
	return out, s.steps.Group.View(func(v *fsm.View) (err error) {
		out.ScalingPolicies, err = describe(all, func(p *scalingfsm.ScalingPart, x *types.ScalingPolicy) {
			x.PolicyARN, x.Enabled, x.Alarms = aws.String(p.ARN(s.cfg.Region)), cmp.Or(x.Enabled, aws.Bool(true)), alarmsOf(v, p, s.cfg.Region)
		})
		if len(in.PolicyTypes) > 0 {
			out.ScalingPolicies = slices.DeleteFunc(out.ScalingPolicies, func(x types.ScalingPolicy) bool { return !slices.Contains(in.PolicyTypes, *x.PolicyType) })
		}
		return err
	})
}

// alarmsOf returns the alarms that have a policy carried out.
func alarmsOf(v *fsm.View, p *scalingfsm.ScalingPart, region string) []types.Alarm {
	return operation.Each(callers(v, p, region), func(a alarm) types.Alarm {
		return types.Alarm{AlarmName: &a.Name, AlarmARN: aws.String(a.ARN(region))}
	})
}

// ExecutePolicy carries out a policy without an alarm.
func (s *Service) ExecutePolicy(ctx context.Context, c *principal.Caller, in *sdk.ExecutePolicyInput) (*sdk.ExecutePolicyOutput, error) {
	return &sdk.ExecutePolicyOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		p, err := s.policy(d.View(), c, in.AutoScalingGroupName, *in.PolicyName)
		if err != nil {
			return err
		}
		x, err := read[sdk.PutScalingPolicyInput](&p)
		if err != nil {
			return err
		}
		l, err := s.see(d, p.Account, p.GroupName)
		if err != nil {
			return err
		}
		breach := 0.0
		switch {
		case *x.PolicyType == tracking, *x.PolicyType == predictive:
			return invalid("Policies of type %s cannot be executed manually.", *x.PolicyType)
		case *x.PolicyType == stepwise && (in.MetricValue == nil || in.BreachThreshold == nil):
			return invalid("MetricValue and BreachThreshold are required for policies of type %s.", stepwise)
		case *x.PolicyType == stepwise:
			breach = *in.MetricValue - *in.BreachThreshold
		case aws.ToBool(in.HonorCooldown) && l.cools(aws.ToInt32(x.Cooldown)):
			return bad("ScalingActivityInProgress", "Scaling activity %s is in progress and blocking this action", l.Name)
		}
		l.carryOut(&x, breach, "a user request executed policy "+p.Name)
		return nil
	})
}

// carryOut changes the size of a group as a policy says. breach is how far the metric is beyond the alarm's threshold.
func (l *look) carryOut(x *sdk.PutScalingPolicyInput, breach float64, who string) {
	by := aws.ToInt32(x.ScalingAdjustment)
	if *x.PolicyType == stepwise {
		i := slices.IndexFunc(x.StepAdjustments, func(s types.StepAdjustment) bool {
			// The bound that is nearer to the threshold belongs to the step. Source: "Step adjustments", Auto Scaling User Guide.
			return lower(s) <= breach && breach < upper(s) && breach >= 0 || lower(s) < breach && breach <= upper(s) && breach < 0
		})
		if i < 0 {
			return
		}
		by = *x.StepAdjustments[i].ScalingAdjustment
	}
	n := adjusted(l.Desired, by, *x.AdjustmentType, aws.ToInt32(x.MinAdjustmentMagnitude))
	l.resize(max(min(n, l.Max), l.Min), who)
	l.save()
}

// adjusted returns the size that an adjustment leads to. Source: "Scaling adjustment types", Amazon EC2 Auto Scaling User Guide.
func adjusted(size, by int32, kind string, least int32) int32 {
	switch kind {
	case "ExactCapacity":
		return by
	case "PercentChangeInCapacity":
		change := float64(size) * float64(by) / 100
		if change > 0 && change < 1 || change < 0 && change > -1 {
			change = math.Copysign(1, change)
		}
		change = math.Trunc(change)
		if math.Abs(change) < float64(least) && by != 0 {
			change = math.Copysign(float64(least), float64(by))
		}
		by = int32(min(max(change, math.MinInt32/2), math.MaxInt32/2))
	}
	return int32(min(max(int64(size)+int64(by), 0), math.MaxInt32))
}

// warmup returns how long a policy waits after the group's size was changed.
func (l *look) warmup(x *sdk.PutScalingPolicyInput) time.Duration {
	seconds := cooldown(&l.def)
	if n := cmp.Or(x.Cooldown, x.EstimatedInstanceWarmup, l.def.DefaultInstanceWarmup); n != nil && *n >= 0 {
		seconds = *n
	}
	return time.Duration(seconds) * time.Second
}
