package autoscaling

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/operation"
	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/iam/principal"
	"hive/internal/order"
)

const (
	refreshing   = types.InstanceRefreshStatusInProgress
	rollingBack  = types.InstanceRefreshStatusRollbackInProgress
	maxRefreshes = 20 // that a group remembers
	// refreshPatience is how long a refresh waits for instances that it may not replace.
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
	Before json.RawMessage  `json:",omitempty"` // the group's definition, if the refresh has changed it
	Rolled int64            `json:",omitempty"` // when the rollback began
}

// refresh is an instance refresh.
type refresh struct {
	fsm.ScalingPart
	progress
	asked sdk.StartInstanceRefreshInput
}

func (x *refresh) goesOn() bool { return x.Status == refreshing || x.Status == rollingBack }

// refreshesOf returns the refreshes of a group, the newest first.
func refreshesOf(v *fsm.View, g *fsm.ScalingGroup) (out []refresh, err error) {
	for _, p := range partsOf(v, g, fsm.ScalingRefresh) {
		x := refresh{ScalingPart: p}
		if x.asked, err = read[sdk.StartInstanceRefreshInput](&p); err != nil {
			return nil, err
		}
		if err := json.Unmarshal(p.Progress, &x.progress); err != nil {
			return nil, fmt.Errorf("progress of the instance refresh %s: %w", p.ID, err)
		}
		out = append(out, x)
	}
	order.By(out, func(a, b refresh) int { return cmp.Compare(b.Began, a.Began) })
	return out, nil
}

// record saves a refresh.
func (l *look) record(x *refresh) (err error) {
	if x.ScalingPart.Progress, err = json.Marshal(x.progress); err == nil {
		fsm.ScalingParts.Save(l.d, x.Key(), x.ScalingPart)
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
	if in.Strategy != "" && in.Strategy != types.RefreshStrategyRolling {
		return nil, invalid("The strategy %s is not supported: use %s.", in.Strategy, types.RefreshStrategyRolling)
	}
	if p := in.Preferences; p != nil {
		if err := constants.Supports(&s.steps.Service.Parameters, p, "MinHealthyPercentage", "MaxHealthyPercentage", "InstanceWarmup", "SkipMatching", "ScaleInProtectedInstances", "StandbyInstances"); err != nil {
			return nil, err
		}
	}
	if want := in.DesiredConfiguration; want != nil {
		var g fsm.ScalingGroup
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
	return out, s.change(ctx, func(d *fsm.Draft) error {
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

// newRefresh begins a refresh. The group has the desired configuration from now on.
func (l *look) newRefresh(in *sdk.StartInstanceRefreshInput) (*refresh, error) {
	all, err := refreshesOf(l.d.View(), &l.ScalingGroup)
	if err != nil {
		return nil, err
	}
	if len(all) >= maxRefreshes {
		fsm.ScalingParts.Remove(l.d, all[len(all)-1].Key())
	}
	id, err := l.newID()
	if err != nil {
		return nil, err
	}
	x := &refresh{ScalingPart: fsm.ScalingPart{Kind: fsm.ScalingRefresh, Group: l.ScalingGroup.ID, Account: l.Account, GroupName: l.Name, Name: id, ID: id}}
	x.Status, x.Began, x.Moved = refreshing, l.now.UnixMilli(), l.now.UnixMilli()
	if x.Definition, err = encode(in); err != nil {
		return nil, err
	}
	if in.DesiredConfiguration != nil {
		x.Before = l.Definition
		if err := l.redefine(func() ([]byte, error) {
			return l.define(l.d.View(), l.Account, l.Definition, in.DesiredConfiguration)
		}); err != nil {
			return nil, err
		}
	}
	skips := aws.ToBool(cmp.Or(in.Preferences, &types.RefreshPreferences{}).SkipMatching)
	if skips && byAttributes(&l.def) {
		return nil, invalid("The parameter SkipMatching is not supported: leave it out, or name instance types in place of InstanceRequirements.")
	}
	x.choose(l, skips)
	return x, nil
}

// redefine gives the group another definition.
func (l *look) redefine(make func() ([]byte, error)) (err error) {
	if l.Definition, err = make(); err == nil {
		l.edited = true
		l.def, err = decode(&l.ScalingGroup)
	}
	return err
}

// choose sets the instances that are to be replaced: all, or those that were launched otherwise than the group says now.
func (x *refresh) choose(l *look, others bool) {
	x.Old = nil
	for _, m := range l.members {
		if !m.Ends() && !(others && l.matches(&m)) {
			x.Old = append(x.Old, m.Instance)
		}
	}
	x.Total = len(x.Old)
}

// matches tells whether an instance was launched as the group launches instances now.
func (l *look) matches(m *fsm.ScalingMember) bool {
	return slices.ContainsFunc(recipesOf(&l.def), func(r recipe) bool {
		x, err := launchtemplate.Find(l.d.View(), l.Account, r.template.LaunchTemplateId, nil)
		if err != nil {
			return false
		}
		version, err := launchtemplate.Version(l.d.View(), x, aws.ToString(r.template.Version))
		return err == nil && m.Template == version.Template && m.Version == version.Number && (r.typ == "" || r.typ == m.Type)
	})
}

// refresh goes on with an instance refresh: it sets the pace, and marks the instances that are due.
func (l *look) refresh() error {
	x, err := l.running()
	if err != nil || x == nil || l.suspended("InstanceRefresh") {
		return err
	}
	p := cmp.Or(x.asked.Preferences, &types.RefreshPreferences{})
	l.pace = l.paceOf(p)
	l.pace.began = max(x.Began, x.Rolled)
	var left []fsm.InstanceID
	blocked := false
	for _, m := range l.members {
		if !slices.Contains(x.Old, m.Instance) {
			continue
		}
		left = append(left, m.Instance)
		switch {
		case m.Ends():
		case m.State == standby && p.StandbyInstances != types.StandbyInstancesTerminate, m.Protected && p.ScaleInProtectedInstances != types.ScaleInProtectedInstancesRefresh:
			blocked = blocked || m.State == standby && p.StandbyInstances != types.StandbyInstancesIgnore || m.Protected && p.ScaleInProtectedInstances != types.ScaleInProtectedInstancesIgnore
		default:
			l.due[m.Instance] = refreshed
		}
	}
	if len(left) != len(x.Old) {
		x.Old, x.Moved = left, l.now.UnixMilli()
		if err := l.record(x); err != nil {
			return err
		}
	}
	switch {
	case len(l.due) > 0 || !l.settled():
	case !blocked:
		return l.finishRefresh(x, map[types.InstanceRefreshStatus]types.InstanceRefreshStatus{refreshing: types.InstanceRefreshStatusSuccessful, rollingBack: types.InstanceRefreshStatusRollbackSuccessful}[x.Status], "")
	case l.now.Sub(time.UnixMilli(x.Moved)) > refreshPatience:
		return l.finishRefresh(x, types.InstanceRefreshStatusFailed, "Some instances are in Standby or protected from scale-in.")
	}
	return nil
}

func (l *look) finishRefresh(x *refresh, status types.InstanceRefreshStatus, reason string) error {
	x.Status, x.Reason, x.Ended = status, reason, l.now.UnixMilli()
	return l.record(x)
}

// CancelInstanceRefresh ends a refresh. Instances that were replaced stay, and the group gets the configuration back that it had before.
func (s *Service) CancelInstanceRefresh(ctx context.Context, c *principal.Caller, in *sdk.CancelInstanceRefreshInput) (*sdk.CancelInstanceRefreshOutput, error) {
	out := &sdk.CancelInstanceRefreshOutput{}
	return out, s.stopRefresh(ctx, c, *in.AutoScalingGroupName, func(l *look, x *refresh) error {
		out.InstanceRefreshId = &x.ID
		return l.finishRefresh(x, types.InstanceRefreshStatusCancelled, "Cancelled due to user request.")
	})
}

// RollbackInstanceRefresh undoes a refresh: instances of the desired configuration are replaced by such as there were before.
func (s *Service) RollbackInstanceRefresh(ctx context.Context, c *principal.Caller, in *sdk.RollbackInstanceRefreshInput) (*sdk.RollbackInstanceRefreshOutput, error) {
	out := &sdk.RollbackInstanceRefreshOutput{}
	return out, s.stopRefresh(ctx, c, *in.AutoScalingGroupName, func(l *look, x *refresh) error {
		if x.Before == nil || x.Status == rollingBack {
			return bad("IrreversibleInstanceRefresh", "The instance refresh cannot be rolled back.")
		}
		out.InstanceRefreshId = &x.ID
		x.Status, x.Reason, x.Rolled, x.Moved = rollingBack, "Rolled back due to user request.", l.now.UnixMilli(), l.now.UnixMilli()
		x.choose(l, true)
		return l.record(x)
	})
}

// stopRefresh gives a group the configuration back that it had before the refresh that goes on, and has then decide about that.
func (s *Service) stopRefresh(ctx context.Context, c *principal.Caller, group string, then func(*look, *refresh) error) error {
	return s.change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), group)
		if err != nil {
			return err
		}
		x, err := l.running()
		if err != nil || x == nil {
			return cmp.Or(err, noRefresh())
		}
		if x.Before != nil {
			if err := l.redefine(func() ([]byte, error) { return x.Before, nil }); err != nil {
				return err
			}
		}
		if err := then(l, x); err != nil {
			return err
		}
		l.save()
		return nil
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
	done := int32(100)
	if x.Total > 0 {
		done = int32(100 * (x.Total - len(x.Old)) / x.Total)
	}
	out := types.InstanceRefresh{
		InstanceRefreshId: &x.ID, AutoScalingGroupName: &x.GroupName, Status: x.Status, StatusReason: given(x.Reason), StartTime: moment(x.Began), EndTime: moment(x.Ended),
		PercentageComplete: &done, InstancesToUpdate: aws.Int32(int32(len(x.Old))), Preferences: x.asked.Preferences, DesiredConfiguration: x.asked.DesiredConfiguration, Strategy: types.RefreshStrategyRolling,
	}
	if x.Rolled != 0 {
		out.RollbackDetails = &types.RollbackDetails{RollbackStartTime: moment(x.Rolled), RollbackReason: &x.Reason}
	}
	return out
}
