package autoscaling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	_ "time/tzdata" // the same time zones on every node

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/cron"
	"hive/service/autoscaling/scalingfsm"
)

const (
	noSchedule  = "Scheduled action name not found: %s"
	maxSchedule = 50 // actions of one request
)

// due returns when a scheduled action runs next after a moment: the zero time if it does not.
func due(x *types.ScheduledUpdateGroupActionRequest, after time.Time) (time.Time, error) {
	if x.Recurrence == nil {
		if x.StartTime == nil || !x.StartTime.After(after) {
			return time.Time{}, nil
		}
		return *x.StartTime, nil
	}
	zone, err := time.LoadLocation(cmp.Or(aws.ToString(x.TimeZone), "UTC"))
	if err != nil {
		return time.Time{}, invalid("The time zone %s is not recognized: specify a name from the IANA Time Zone Database, such as Europe/Berlin.", *x.TimeZone)
	}
	rule, ok := cron.Parse(*x.Recurrence)
	if !ok {
		return time.Time{}, invalid("Given recurrence string: %s is invalid", *x.Recurrence)
	}
	if x.StartTime != nil && x.StartTime.After(after) {
		after = x.StartTime.Add(-time.Second)
	}
	next := rule.Next(after.In(zone))
	if x.EndTime != nil && next.After(*x.EndTime) {
		return time.Time{}, nil
	}
	return next, nil
}

// putSchedule records a scheduled action.
func (s *Service) putSchedule(d *fsm.Draft, g *scalingfsm.ScalingGroup, x types.ScheduledUpdateGroupActionRequest) error {
	now := s.cfg.Clock()
	switch {
	case x.MinSize == nil && x.MaxSize == nil && x.DesiredCapacity == nil:
		return invalid("At least one of MinSize, MaxSize and DesiredCapacity must be set.")
	case x.Recurrence == nil && x.StartTime == nil:
		return invalid("Either StartTime or Recurrence must be set.")
	case x.StartTime != nil && !x.StartTime.After(now):
		return invalid("Given start time is in the past")
	case x.EndTime != nil && !x.EndTime.After(now):
		return invalid("Given end time is in the past")
	case x.MinSize != nil && x.MaxSize != nil && *x.MinSize > *x.MaxSize:
		return invalid("Max bound, %d, must be greater than or equal to min bound, %d", *x.MaxSize, *x.MinSize)
	}
	next, err := due(&x, now)
	if err != nil {
		return err
	}
	if next.IsZero() {
		return invalid("The scheduled action %s would never run.", *x.ScheduledActionName)
	}
	p, err := s.put(d, g, scalingfsm.ScalingSchedule, *x.ScheduledActionName, x)
	if err != nil {
		return err
	}
	p.Due = next.UnixMilli()
	scalingfsm.ScalingParts.Save(d, p.Key(), p)
	return nil
}

// PutScheduledUpdateGroupAction has a group change its size at a time, or regularly.
func (s *Service) PutScheduledUpdateGroupAction(
	ctx context.Context, c *principal.Caller, in *sdk.PutScheduledUpdateGroupActionInput,
) (*sdk.PutScheduledUpdateGroupActionOutput, error) {
	return &sdk.PutScheduledUpdateGroupActionOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.group(d, c, *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		return s.putSchedule(d, &g, types.ScheduledUpdateGroupActionRequest{
			ScheduledActionName: in.ScheduledActionName, MinSize: in.MinSize, MaxSize: in.MaxSize, DesiredCapacity: in.DesiredCapacity,
			StartTime: cmp.Or(in.StartTime, in.Time), EndTime: in.EndTime, Recurrence: operation.Optional(aws.ToString(in.Recurrence)), TimeZone: operation.Optional(aws.ToString(in.TimeZone)),
		})
	})
}

// failure returns what went wrong with one of several scheduled actions; nil if err is no refusal.
func failure(name *string, err error) *types.FailedScheduledUpdateGroupActionRequest {
	if e := (*protocol.Error)(nil); errors.As(err, &e) && e.Status < 500 {
		return &types.FailedScheduledUpdateGroupActionRequest{ScheduledActionName: name, ErrorCode: &e.Code, ErrorMessage: &e.Message}
	}
	return nil
}

// BatchPutScheduledUpdateGroupAction creates or replaces several scheduled actions. Those that are refused are listed.
func (s *Service) BatchPutScheduledUpdateGroupAction(
	ctx context.Context, c *principal.Caller, in *sdk.BatchPutScheduledUpdateGroupActionInput,
) (*sdk.BatchPutScheduledUpdateGroupActionOutput, error) {
	if len(in.ScheduledUpdateGroupActions) > maxSchedule {
		return nil, invalid("One request can have at most %d scheduled actions.", maxSchedule)
	}
	out := &sdk.BatchPutScheduledUpdateGroupActionOutput{}
	return out, s.each(ctx, c, *in.AutoScalingGroupName, len(in.ScheduledUpdateGroupActions), &out.FailedScheduledUpdateGroupActions, func(d *fsm.Draft, g *scalingfsm.ScalingGroup, i int) (*string, error) {
		x := in.ScheduledUpdateGroupActions[i]
		return x.ScheduledActionName, s.putSchedule(d, g, x)
	})
}

// each makes several changes of a group's scheduled actions, one decision for each.
func (s *Service) each(
	ctx context.Context, c *principal.Caller, group string, n int, failed *[]types.FailedScheduledUpdateGroupActionRequest, change func(*fsm.Draft, *scalingfsm.ScalingGroup, int) (*string, error),
) error {
	*failed = []types.FailedScheduledUpdateGroupActionRequest{}
	for i := range n {
		var name *string
		unknown := false
		err := s.steps.Change(ctx, func(d *fsm.Draft) error {
			g, err := s.group(d, c, group)
			if unknown = err != nil; unknown {
				return err
			}
			name, err = change(d, &g, i)
			return err
		})
		if err == nil {
			continue
		}
		f := failure(name, err)
		if f == nil || unknown {
			return err
		}
		*failed = append(*failed, *f)
	}
	return nil
}

// DeleteScheduledAction deletes a scheduled action.
func (s *Service) DeleteScheduledAction(ctx context.Context, c *principal.Caller, in *sdk.DeleteScheduledActionInput) (*sdk.DeleteScheduledActionOutput, error) {
	return &sdk.DeleteScheduledActionOutput{}, s.remove(ctx, c, *in.AutoScalingGroupName, scalingfsm.ScalingSchedule, *in.ScheduledActionName, noSchedule)
}

// BatchDeleteScheduledAction deletes several scheduled actions. Those that are not there are listed.
func (s *Service) BatchDeleteScheduledAction(ctx context.Context, c *principal.Caller, in *sdk.BatchDeleteScheduledActionInput) (*sdk.BatchDeleteScheduledActionOutput, error) {
	if len(in.ScheduledActionNames) > maxSchedule {
		return nil, invalid("One request can have at most %d scheduled actions.", maxSchedule)
	}
	out := &sdk.BatchDeleteScheduledActionOutput{}
	return out, s.each(ctx, c, *in.AutoScalingGroupName, len(in.ScheduledActionNames), &out.FailedScheduledActions, func(d *fsm.Draft, g *scalingfsm.ScalingGroup, i int) (*string, error) {
		name := in.ScheduledActionNames[i]
		key := scalingfsm.ScalingPartKey(g.Account, g.Name, scalingfsm.ScalingSchedule, name)
		if _, ok := scalingfsm.ScalingParts.Read(d, key); !ok {
			return &name, invalid(noSchedule, name)
		}
		scalingfsm.ScalingParts.Remove(d, key)
		return &name, nil
	})
}

// DescribeScheduledActions describes scheduled actions that have not run for the last time.
func (s *Service) DescribeScheduledActions(ctx context.Context, c *principal.Caller, in *sdk.DescribeScheduledActionsInput) (*sdk.DescribeScheduledActionsOutput, error) {
	all, next, err := s.parts(ctx, c, in, scalingfsm.ScalingSchedule, in.AutoScalingGroupName, in.ScheduledActionNames)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(p scalingfsm.ScalingPart) bool {
		at := time.UnixMilli(p.Due)
		return len(in.ScheduledActionNames) == 0 && (in.StartTime != nil && at.Before(*in.StartTime) || in.EndTime != nil && at.After(*in.EndTime))
	})
	out, err := describe(all, func(p *scalingfsm.ScalingPart, x *types.ScheduledUpdateGroupAction) {
		x.AutoScalingGroupName, x.ScheduledActionARN = &p.GroupName, aws.String(p.ARN(s.cfg.Region))
		x.StartTime = cmp.Or(x.StartTime, operation.Time(p.Due))
		x.Time = x.StartTime
	})
	return &sdk.DescribeScheduledActionsOutput{NextToken: next, ScheduledUpdateGroupActions: out}, err
}

// reschedule repairs a recurring action that last ran under a clock that was ahead. It would otherwise pause until that date.
func (l *look) reschedule(p *scalingfsm.ScalingPart) error {
	if p.Due <= l.now.Add(24*time.Hour).UnixMilli() {
		return nil
	}
	x, err := read[types.ScheduledUpdateGroupActionRequest](p)
	if err != nil {
		return err
	}
	// The margin keeps a leader whose time is slightly behind from repeating the last run. schedule reports an error of due.
	if next, err := due(&x, l.now.Add(time.Minute)); err == nil && !next.IsZero() && next.UnixMilli() < p.Due {
		p.Due = next.UnixMilli()
		scalingfsm.ScalingParts.Save(l.d, p.Key(), *p)
	}
	return nil
}

// schedule carries out the scheduled actions that are due. One that was missed while no node led runs once, late.
func (l *look) schedule() error {
	for _, p := range partsOf(l.d.View(), &l.ScalingGroup, scalingfsm.ScalingSchedule) {
		if err := l.reschedule(&p); err != nil {
			return err
		}
		if p.Due > min(l.now.UnixMilli(), l.cfg.ExpiryClock().UnixMilli()) || l.Ending {
			continue
		}
		x, err := read[types.ScheduledUpdateGroupActionRequest](&p)
		if err != nil {
			return err
		}
		next, err := due(&x, l.now)
		if err != nil { // this host may lack the time zones that another one has
			l.cfg.Log.Warn("scheduled action failed; will retry in an hour", "action", p.Name, "group", l.Name, "account", l.Account, "err", err)
			p.Due = l.now.Add(time.Hour).UnixMilli()
			scalingfsm.ScalingParts.Save(l.d, p.Key(), p)
			continue
		}
		if next.IsZero() {
			scalingfsm.ScalingParts.Remove(l.d, p.Key())
		} else {
			p.Due = next.UnixMilli()
			scalingfsm.ScalingParts.Save(l.d, p.Key(), p)
		}
		if !l.suspended("ScheduledActions") {
			l.bound(x.MinSize, x.MaxSize, x.DesiredCapacity, "a scheduled action update")
		}
	}
	return nil
}

// bound changes the limits of a group, and its size as far as they demand it.
func (l *look) bound(least, most, desired *int32, who string) {
	l.Min, l.Max, l.edited = *cmp.Or(least, &l.Min), *cmp.Or(most, &l.Max), true
	if least == nil {
		l.Min = min(l.Min, l.Max)
	}
	l.Max = max(l.Min, l.Max)
	n := max(min(*cmp.Or(desired, &l.Desired), l.Max), l.Min)
	l.resize(n, fmt.Sprintf("%s of AutoScalingGroup constraints to min: %d, max: %d, desired: %d", who, l.Min, l.Max, n))
}
