package autoscaling

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/cloudwatch/alarmfsm"
)

const (
	refreshing   = types.InstanceRefreshStatusInProgress
	rollingBack  = types.InstanceRefreshStatusRollbackInProgress
	baking       = types.InstanceRefreshStatusBaking
	maxRefreshes = 20 // that a group remembers
	// refreshPatience is how long a refresh waits for instances that it may not replace, and for new ones that fail.
	refreshPatience = time.Hour
)

// progress is how far an instance refresh is. The part's definition is its request.
type progress struct {
	Status types.InstanceRefreshStatus
	Reason string `json:",omitempty"`
	Began  int64
	Ended  int64            `json:",omitempty"`
	Moved  int64            // when the last instance was replaced
	Total  int              // instances that were to be replaced
	Old    []fsm.InstanceID // those that are left
	Pool   []fsm.InstanceID `json:",omitempty"` // instances of the warm pool that are left

	Want     *types.DesiredConfiguration `json:",omitempty"` // with the ids and names of its launch templates
	Passed   int                         `json:",omitempty"` // checkpoints that were reached
	Until    int64                       `json:",omitempty"` // the end of the wait at a checkpoint, or of the bake time
	Troubled int64                       `json:",omitempty"` // when a new instance first failed since Moved
	Rolled   int64                       `json:",omitempty"` // when the rollback began
	Undone   *types.RollbackDetails      `json:",omitempty"`
}

// refresh is an instance refresh.
type refresh struct {
	scalingfsm.ScalingPart
	progress
	asked sdk.StartInstanceRefreshInput
}

func (x *refresh) goesOn() bool {
	return x.Status == refreshing || x.Status == baking || x.Status == rollingBack
}

func (x *refresh) preferences() *types.RefreshPreferences {
	return cmp.Or(x.asked.Preferences, &types.RefreshPreferences{})
}

// alarms returns the names of the alarms that make the refresh fail.
func (x *refresh) alarms() []string {
	return cmp.Or(x.preferences().AlarmSpecification, &types.AlarmSpecification{}).Alarms
}

// percentage returns how many of the instances are replaced.
func (x *refresh) percentage() int32 {
	if x.Total == 0 {
		return 100
	}
	return int32(100 * (x.Total - len(x.Old)) / x.Total)
}

// refreshesOf returns the refreshes of a group, the newest first.
func refreshesOf(v *fsm.View, g *scalingfsm.ScalingGroup) (out []refresh, err error) {
	for _, p := range partsOf(v, g, scalingfsm.ScalingRefresh) {
		x := refresh{ScalingPart: p}
		if x.asked, err = read[sdk.StartInstanceRefreshInput](&p); err != nil {
			return nil, err
		}
		if err := json.Unmarshal(p.Progress, &x.progress); err != nil {
			return nil, fmt.Errorf("progress of the instance refresh %s: %w", p.ID, err)
		}
		out = append(out, x)
	}
	slices.SortFunc(out, func(a, b refresh) int { return cmp.Compare(b.Began, a.Began) })
	return out, nil
}

// record saves a refresh that has changed.
func (l *look) record(x *refresh) error {
	raw, err := json.Marshal(x.progress)
	if err == nil && !bytes.Equal(raw, x.Progress) {
		x.Progress = raw
		scalingfsm.ScalingParts.Save(l.d, x.Key(), x.ScalingPart)
	}
	return err
}

// running returns the refresh that goes on; nil if none does.
func (l *look) running() (*refresh, error) {
	all, err := refreshesOf(l.d.View(), &l.ScalingGroup)
	if i := slices.IndexFunc(all, func(x refresh) bool { return x.goesOn() }); i >= 0 {
		return &all[i], err
	}
	return nil, err
}

func noRefresh() error {
	return bad("ActiveInstanceRefreshNotFound", "No in progress or pending Instance Refresh found for Auto Scaling group")
}

// StartInstanceRefresh replaces the instances of a group, a few at a time.
func (s *Service) StartInstanceRefresh(ctx context.Context, c *principal.Caller, in *sdk.StartInstanceRefreshInput) (*sdk.StartInstanceRefreshOutput, error) {
	if err := checkPreferences(in); err != nil {
		return nil, err
	}
	if want := in.DesiredConfiguration; want != nil {
		var g scalingfsm.ScalingGroup
		err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
			if g, err = s.groupOf(v, account(c), *in.AutoScalingGroupName); err == nil {
				g.Definition, err = s.define(v, g.Account, g.Definition, want)
			}
			return err
		})
		if err == nil {
			err = s.tryLaunch(ctx, &g)
		}
		if err != nil {
			return nil, err
		}
	}
	out := &sdk.StartInstanceRefreshOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		if x, err := l.running(); err != nil || x != nil {
			return cmp.Or(err, error(bad("InstanceRefreshInProgress", "An Instance Refresh is already in progress and blocks the execution of this Instance Refresh.")))
		}
		x, err := l.newRefresh(in)
		if err != nil {
			return err
		}
		out.InstanceRefreshId = &x.ID
		l.save()
		return l.record(x)
	})
}

// checkPreferences refuses what no refresh can be asked for.
func checkPreferences(in *sdk.StartInstanceRefreshInput) error {
	p := cmp.Or(in.Preferences, &types.RefreshPreferences{})
	switch {
	case in.Strategy != "" && in.Strategy != types.RefreshStrategyRolling:
		return invalid("The strategy %s is not supported: use %s.", in.Strategy, types.RefreshStrategyRolling)
	case in.DesiredConfiguration == nil && aws.ToBool(p.AutoRollback):
		return invalid("The AutoRollback parameter cannot be set to true when the DesiredConfiguration parameter is empty.")
	case p.CheckpointDelay != nil && len(p.CheckpointPercentages) == 0:
		return invalid("The request must specify CheckpointPercentages if it specifies CheckpointDelay.")
	case p.MaxHealthyPercentage != nil && p.MinHealthyPercentage == nil:
		return invalid("Both MinHealthyPercentage and MaxHealthyPercentage must be specified.")
	}
	last := int32(0)
	for _, n := range p.CheckpointPercentages {
		if n <= last || n > 100 {
			return invalid("The request must specify unique CheckpointPercentages between 1 and 100, " +
				"in ascending order.")
		}
		last = n
	}
	if p.MaxHealthyPercentage != nil {
		return checkPercentages(*p.MinHealthyPercentage, *p.MaxHealthyPercentage)
	}
	return nil
}

// newRefresh begins a refresh.
func (l *look) newRefresh(in *sdk.StartInstanceRefreshInput) (*refresh, error) {
	all, err := refreshesOf(l.d.View(), &l.ScalingGroup)
	if err != nil {
		return nil, err
	}
	if len(all) >= maxRefreshes {
		scalingfsm.ScalingParts.Remove(l.d, all[len(all)-1].Key())
	}
	id, err := l.newID()
	if err != nil {
		return nil, err
	}
	x := &refresh{ScalingPart: scalingfsm.ScalingPart{Kind: scalingfsm.ScalingRefresh, Group: l.ScalingGroup.ID, Account: l.Account, GroupName: l.Name, Name: id, ID: id}, asked: *in}
	x.Status, x.Began = refreshing, l.now.UnixMilli()
	if x.Definition, err = encode(in); err != nil {
		return nil, err
	}
	p := x.preferences()
	if aws.ToBool(p.AutoRollback) && !l.pinned() {
		return nil, invalid("The parameter AutoRollback is not supported. Omit it, or configure the group with a numbered launch template version that specifies an AMI ID.")
	}
	for _, name := range x.alarms() {
		if a, _ := alarmfsm.Alarms.Get(l.d.View(), alarmfsm.AlarmKey(l.Account, name)); a.State != "OK" {
			return nil, invalid("The alarm %s must exist and be in the state OK when an instance refresh starts.", name)
		}
	}
	if in.DesiredConfiguration != nil {
		g := l.ScalingGroup
		if g.Definition, err = l.define(l.d.View(), l.Account, l.ScalingGroup.Definition, in.DesiredConfiguration); err != nil {
			return nil, err
		}
		d, err := decode(&g)
		if err != nil {
			return nil, err
		}
		if d.LaunchConfigurationName != nil {
			return nil, invalid("The request must specify a LaunchTemplate or a MixedInstancesPolicy " +
				"in the DesiredConfiguration.")
		}
		x.Want = &types.DesiredConfiguration{LaunchTemplate: d.LaunchTemplate, MixedInstancesPolicy: d.MixedInstancesPolicy}
		l.launchAs(x)
		if err := l.checkPool(); err != nil {
			return nil, err
		}
	}
	skips := aws.ToBool(p.SkipMatching)
	if skips && byAttributes(&l.def) {
		return nil, invalid("The parameter SkipMatching is not supported. Omit it, or specify instance types instead of InstanceRequirements.")
	}
	l.choose(x, func(m *scalingfsm.ScalingMember) bool { return !skips || !l.matches(m) })
	return x, nil
}

// pinned tells whether the group's configuration always launches the same, so that a rollback can restore what there was.
func (l *look) pinned() bool {
	if l.def.LaunchConfigurationName != nil {
		return true
	}
	return !slices.ContainsFunc(recipesOf(&l.def), func(r recipe) bool {
		version := aws.ToString(r.template.Version)
		full, err := launchtemplate.Join(l.d.View(), l.Account, r.launch())
		return err != nil || full.Parameter != "" || version == "" || version == launchtemplate.Default || version == launchtemplate.Latest
	})
}

// checkUpdate refuses to change what the desired configuration of a running refresh is about to replace, or depends on.
func (l *look) checkUpdate(in *sdk.UpdateAutoScalingGroupInput) error {
	if in.LaunchTemplate == nil && in.MixedInstancesPolicy == nil && in.DesiredCapacityType == nil &&
		in.LaunchConfigurationName == nil {
		return nil
	}
	x, err := l.running()
	if x != nil && x.Want != nil {
		return invalid("An active instance refresh with a desired configuration exists. " +
			"Wait for it or cancel it before you change the group's launch settings.")
	}
	return err
}

// matches tells whether an instance was launched as the group launches instances now.
func (l *look) matches(m *scalingfsm.ScalingMember) bool {
	if name := l.def.LaunchConfigurationName; name != nil {
		x, ok := configurationOf(l.d.View(), m)
		return ok && x.Name == *name
	}
	i, _ := fsm.Instances.Get(l.d.View(), m.Instance)
	return slices.ContainsFunc(recipesOf(&l.def), func(r recipe) bool {
		x, err := launchtemplate.Find(l.d.View(), l.Account, r.template.LaunchTemplateId, nil)
		if err != nil {
			return false
		}
		version, err := launchtemplate.Version(l.d.View(), x, aws.ToString(r.template.Version))
		return err == nil && m.Template == version.Template && m.Version == version.Number && (r.typ == "" || r.typ == m.Type) &&
			(r.image == nil || *r.image == string(i.Image))
	})
}

// CancelInstanceRefresh ends a refresh. Instances that were replaced stay, and the group keeps its configuration.
func (s *Service) CancelInstanceRefresh(ctx context.Context, c *principal.Caller, in *sdk.CancelInstanceRefreshInput) (*sdk.CancelInstanceRefreshOutput, error) {
	out := &sdk.CancelInstanceRefreshOutput{}
	return out, s.stopRefresh(ctx, c, *in.AutoScalingGroupName, func(l *look, x *refresh) error {
		out.InstanceRefreshId = &x.ID
		l.finishRefresh(x, types.InstanceRefreshStatusCancelled, "Cancelled due to user request.")
		return nil
	})
}

// RollbackInstanceRefresh undoes a refresh: instances of the desired configuration are replaced by such as there were before.
func (s *Service) RollbackInstanceRefresh(ctx context.Context, c *principal.Caller, in *sdk.RollbackInstanceRefreshInput) (*sdk.RollbackInstanceRefreshOutput, error) {
	out := &sdk.RollbackInstanceRefreshOutput{}
	return out, s.stopRefresh(ctx, c, *in.AutoScalingGroupName, func(l *look, x *refresh) error {
		if x.Want == nil || x.Status == rollingBack || !l.pinned() {
			return bad("IrreversibleInstanceRefresh", "The instance refresh cannot be rolled back. It must have a "+
				"desired configuration, "+
				"and the group must use a numbered launch template version that specifies an AMI ID.")
		}
		out.InstanceRefreshId = &x.ID
		l.rollBack(x, "Rolled back due to user request.")
		return nil
	})
}

// stopRefresh has then decide about the refresh that goes on.
func (s *Service) stopRefresh(ctx context.Context, c *principal.Caller, group string, then func(*look, *refresh) error) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), group)
		if err != nil {
			return err
		}
		x, err := l.running()
		if err != nil || x == nil {
			return cmp.Or(err, noRefresh())
		}
		if err := then(l, x); err != nil {
			return err
		}
		l.save()
		return l.record(x)
	})
}

// DescribeInstanceRefreshes describes the last refreshes of a group, the newest first.
func (s *Service) DescribeInstanceRefreshes(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstanceRefreshesInput) (*sdk.DescribeInstanceRefreshesOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[refresh]{
		Limits: pages, Key: func(x refresh) string { return fmt.Sprintf("%016x %s", uint64(1<<62-x.Began), x.ID) },
		Rows: func(v *fsm.View) ([]refresh, error) {
			g, err := s.groupOf(v, account(c), *in.AutoScalingGroupName)
			if err != nil {
				return nil, err
			}
			all, err := refreshesOf(v, &g)
			return slices.DeleteFunc(all, func(x refresh) bool { return !among(in.InstanceRefreshIds, x.ID) }), err
		},
	})
	return &sdk.DescribeInstanceRefreshesOutput{NextToken: next, InstanceRefreshes: operation.Each(rows, refreshOut)}, err
}

func refreshOut(x refresh) types.InstanceRefresh {
	return types.InstanceRefresh{
		InstanceRefreshId: &x.ID, AutoScalingGroupName: &x.GroupName, Status: x.Status, StatusReason: operation.Optional(x.Reason), StartTime: operation.Time(x.Began), EndTime: operation.Time(x.Ended),
		PercentageComplete: aws.Int32(x.percentage()), InstancesToUpdate: aws.Int32(int32(len(x.Old))), Preferences: x.asked.Preferences, DesiredConfiguration: x.asked.DesiredConfiguration,
		Strategy: types.RefreshStrategyRolling, RollbackDetails: x.Undone,
	}
}
