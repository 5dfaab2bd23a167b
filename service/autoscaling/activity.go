package autoscaling

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// newestFirst returns the key by which activities are listed.
func newestFirst(a scalingfsm.ScalingActivity) string {
	return fmt.Sprintf("%016x %016x %s", uint64(1<<62-a.Began), uint64(1<<62)-a.Number, a.ID)
}

// DescribeScalingActivities returns what was done to groups, the newest first.
func (s *Service) DescribeScalingActivities(ctx context.Context, c *principal.Caller, in *sdk.DescribeScalingActivitiesInput) (*sdk.DescribeScalingActivitiesOutput, error) {
	var groups map[string]scalingfsm.ScalingGroup
	within, rest, err := startsWithin(in.Filters)
	if err != nil {
		return nil, err
	}
	asked := *in
	asked.Filters = rest
	rows, next, err := operation.List(ctx, s.steps, &asked, operation.Listing[scalingfsm.ScalingActivity]{
		Filters: operation.Filters[scalingfsm.ScalingActivity]{Names: map[string]func(scalingfsm.ScalingActivity) []string{
			"Status": func(a scalingfsm.ScalingActivity) []string { return []string{a.Status} },
		}},
		Limits: pages, Key: newestFirst,
		Rows: func(v *fsm.View) (rows []scalingfsm.ScalingActivity, err error) {
			groups = map[string]scalingfsm.ScalingGroup{}
			name := aws.ToString(in.AutoScalingGroupName)
			if name != "" && !scalingfsm.ScalingGroups.Has(v, scalingfsm.ScalingGroupKey(account(c), name)) {
				if aws.ToBool(in.IncludeDeletedGroups) {
					return nil, nil // their history is deleted with them
				}
				_, err = s.groupOf(v, account(c), name)
				return nil, err
			}
			for _, g := range scalingfsm.ScalingGroups.Scan(v, scalingfsm.ScalingGroupKey(account(c), name)) {
				if name != "" && g.Name != name {
					continue
				}
				groups[g.Name] = g
				for _, a := range scalingfsm.ScalingActivities.Scan(v, fsm.Key(string(g.Account), g.Name, "")) {
					if within(a.Began) && among(in.ActivityIds, a.ID) {
						rows = append(rows, a)
					}
				}
			}
			return rows, nil
		},
	})
	if err != nil {
		return nil, err
	}
	return &sdk.DescribeScalingActivitiesOutput{NextToken: next, Activities: operation.Each(rows, func(a scalingfsm.ScalingActivity) types.Activity {
		g := groups[a.GroupName]
		return s.activityOut(&g, a)
	})}, nil
}

// startsWithin returns what the filters for start times say, and the other filters.
func startsWithin(filters []types.Filter) (within func(ms int64) bool, rest []types.Filter, err error) {
	from, to := int64(math.MinInt64), int64(math.MaxInt64)
	for _, f := range filters {
		bound := map[string]*int64{"StartTimeLowerBound": &from, "StartTimeUpperBound": &to}[aws.ToString(f.Name)]
		if bound == nil {
			rest = append(rest, f)
			continue
		}
		if len(f.Values) != 1 {
			return nil, nil, invalid("The filter '%s' takes one value.", *f.Name)
		}
		t, err := time.Parse(time.RFC3339, f.Values[0])
		if err != nil {
			return nil, nil, invalid("The filter '%s' takes a time such as 2030-01-02T15:04:05Z.", *f.Name)
		}
		*bound = t.UnixMilli()
	}
	return func(ms int64) bool { return from <= ms && ms <= to }, rest, nil
}

func (s *Service) activityOut(g *scalingfsm.ScalingGroup, a scalingfsm.ScalingActivity) types.Activity {
	progress := map[string]int32{scalingfsm.ActivityWaits: 0, scalingfsm.ActivityPreService: 30, scalingfsm.ActivityInProgress: 50}
	out := types.Activity{
		ActivityId: &a.ID, AutoScalingGroupName: &a.GroupName, AutoScalingGroupARN: aws.String(g.ARN(s.cfg.Region)), Cause: &a.Cause, Description: &a.Description, Details: operation.Optional(a.Details),
		StartTime: aws.Time(time.UnixMilli(a.Began).UTC()), EndTime: operation.Time(a.Ended), StatusCode: types.ScalingActivityStatusCode(a.Status), StatusMessage: operation.Optional(a.Message), Progress: aws.Int32(100),
	}
	if a.Ended == 0 {
		out.Progress = aws.Int32(progress[a.Status])
	}
	return out
}
