package autoscaling

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/ec2/ec2test"
)

func TestScheduledActionsResizeAGroup(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 3, 0)
	r.settle()
	start := r.Now().Add(time.Hour)
	_, err := r.client.PutScheduledUpdateGroupAction(ctx, &sdk.PutScheduledUpdateGroupActionInput{
		AutoScalingGroupName: web, ScheduledActionName: aws.String("once"), StartTime: &start, MinSize: aws.Int32(1), MaxSize: aws.Int32(4), DesiredCapacity: aws.Int32(2),
	})
	if err != nil {
		t.Fatal(err)
	}
	out, err := r.client.BatchPutScheduledUpdateGroupAction(ctx, &sdk.BatchPutScheduledUpdateGroupActionInput{AutoScalingGroupName: web, ScheduledUpdateGroupActions: []types.ScheduledUpdateGroupActionRequest{
		{ScheduledActionName: aws.String("nightly"), Recurrence: aws.String("0 20 * * *"), MinSize: aws.Int32(0), DesiredCapacity: aws.Int32(0)},
		{ScheduledActionName: aws.String("wrong"), Recurrence: aws.String("often"), MinSize: aws.Int32(0)},
		{ScheduledActionName: aws.String("late"), StartTime: aws.Time(r.Now()), MinSize: aws.Int32(0)},
	}})
	if err != nil || len(out.FailedScheduledUpdateGroupActions) != 2 || *out.FailedScheduledUpdateGroupActions[1].ErrorMessage != "Given start time is in the past" {
		t.Errorf("%+v, %v", out, err)
	}
	r.Pass(59 * time.Minute)
	r.settle()
	if n := len(r.group("web").Instances); n != 0 {
		t.Errorf("%d instances too early", n)
	}
	r.Pass(time.Minute)
	r.settle()
	if g := r.group("web"); len(g.Instances) != 2 || *g.MinSize != 1 || *g.MaxSize != 4 {
		t.Errorf("%d instances, %d to %d", len(g.Instances), *g.MinSize, *g.MaxSize)
	}
	at := start.Format("2006-01-02T15:04:05Z")
	want := "At " + at + " a scheduled action update of AutoScalingGroup constraints to min: 1, max: 4, desired: 2 changing the desired capacity from 0 to 2.  At " + at +
		" an instance was started in response to a difference between desired and actual capacity, increasing the capacity from 1 to 2."
	if a := r.activities("web")[0]; *a.Cause != want {
		t.Errorf("cause: %s\nwant:  %s", *a.Cause, want)
	}
	left, err := r.client.DescribeScheduledActions(ctx, &sdk.DescribeScheduledActionsInput{AutoScalingGroupName: web})
	if err != nil || len(left.ScheduledUpdateGroupActions) != 1 || left.ScheduledUpdateGroupActions[0].StartTime.Format("15:04") != "20:00" {
		t.Errorf("%+v, %v", left, err)
	}
	r.Pass(24 * time.Hour)
	r.settle()
	if n := len(r.group("web").Instances); n != 0 {
		t.Errorf("%d instances at night", n)
	}
	gone, err := r.client.BatchDeleteScheduledAction(ctx, &sdk.BatchDeleteScheduledActionInput{AutoScalingGroupName: web, ScheduledActionNames: []string{"nightly", "once"}})
	if err != nil || len(gone.FailedScheduledActions) != 1 || *gone.FailedScheduledActions[0].ScheduledActionName != "once" {
		t.Errorf("%+v, %v", gone, err)
	}
	_, err = r.client.DeleteScheduledAction(ctx, &sdk.DeleteScheduledActionInput{AutoScalingGroupName: web, ScheduledActionName: aws.String("nightly")})
	ec2test.WantCode(t, err, "ValidationError")
}

func TestARecurringActionSurvivesAWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	r := newRig(t)
	r.create("web", 0, 3, 0)
	r.Pass(100 * day)
	_, err := r.client.PutScheduledUpdateGroupAction(t.Context(), &sdk.PutScheduledUpdateGroupActionInput{
		AutoScalingGroupName: aws.String("web"), ScheduledActionName: aws.String("nightly"),
		Recurrence: aws.String("0 20 * * *"), DesiredCapacity: aws.Int32(1),
	})
	if err != nil {
		t.Fatal(err)
	}
	for want, step := range []time.Duration{-100 * day, day} {
		r.Pass(step)
		r.settle()
		if got := len(r.group("web").Instances); got != want {
			t.Errorf("after %v: %d instances, want %d", step, got, want)
		}
	}
}
