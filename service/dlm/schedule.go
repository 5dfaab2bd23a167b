package dlm

import (
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/internal/cron"
)

const (
	clockForm = "15:04"
	usualTime = "09:00"
)

// intervals are the hours that can lie between two runs. Source: CreateRule, Amazon Data Lifecycle Manager API Reference.
var intervals = []int32{1, 2, 3, 4, 6, 8, 12, 24}

// checkCreate checks when a schedule runs, and fills in the defaults.
func checkCreate(name string, r *types.CreateRule) error {
	switch {
	case r == nil:
		return invalid("The schedule %s requires a CreateRule.", name)
	case len(r.Scripts) > 0:
		return invalid("The schedule %s has Scripts, which are not supported. Omit them. Snapshots are crash-consistent.", name)
	case r.Location != "" && r.Location != types.LocationValuesCloud:
		return invalid("The Location %s of the schedule %s is not supported: snapshots are always in the region. Specify CLOUD, or omit it.", r.Location, name)
	}
	r.Location = types.LocationValuesCloud
	if aws.ToString(r.CronExpression) != "" {
		if aws.ToInt32(r.Interval) != 0 || r.IntervalUnit != "" || len(r.Times) > 0 {
			return invalid("The schedule %s has a CronExpression, so it cannot have Interval, IntervalUnit or Times.", name)
		}
		if _, ok := cron.ParseAWS(*r.CronExpression); !ok {
			return invalid("The CronExpression %s of the schedule %s is not valid: specify cron(MINUTE HOUR "+
				"DAY-OF-MONTH MONTH DAY-OF-WEEK YEAR), with ? for one of the day fields.", *r.CronExpression, name)
		}
		return nil
	}
	r.CronExpression = nil
	if !slices.Contains(intervals, aws.ToInt32(r.Interval)) {
		return invalid("The schedule %s requires a CronExpression, or an Interval of 1, 2, 3, 4, 6, 8, 12 or 24 hours.", name)
	}
	r.IntervalUnit = types.IntervalUnitValuesHours
	if len(r.Times) == 0 {
		r.Times = []string{usualTime}
	}
	if _, err := time.Parse(clockForm, r.Times[0]); err != nil || len(r.Times[0]) != len(clockForm) {
		return invalid("The time %s of the schedule %s is not valid: specify hh:mm in UTC, such as 03:00.", r.Times[0], name)
	}
	return nil
}

// following returns the first run of a rule after a moment: the zero time if there is none.
func following(r *types.CreateRule, after time.Time) time.Time {
	after = after.UTC()
	if r.CronExpression != nil {
		rule, _ := cron.ParseAWS(*r.CronExpression)
		return rule.Next(after)
	}
	start, _ := time.Parse(clockForm, r.Times[0])
	next := time.Date(after.Year(), after.Month(), after.Day()-1, start.Hour(), start.Minute(), 0, 0, time.UTC)
	for !next.After(after) {
		next = next.Add(time.Duration(*r.Interval) * time.Hour)
	}
	return next
}

// later returns the moment that lies an age of a rule behind another one.
func later(now time.Time, n int32, unit types.RetentionIntervalUnitValues) time.Time {
	switch unit {
	case types.RetentionIntervalUnitValuesWeeks:
		return now.AddDate(0, 0, 7*int(n))
	case types.RetentionIntervalUnitValuesMonths:
		return now.AddDate(0, int(n), 0)
	case types.RetentionIntervalUnitValuesYears:
		return now.AddDate(int(n), 0, 0)
	}
	return now.AddDate(0, 0, int(n))
}
