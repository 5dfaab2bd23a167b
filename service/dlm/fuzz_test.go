package dlm

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"
)

func FuzzSchedule(f *testing.F) {
	f.Add("", "03:00", int32(12), int32(100), "YEARS")
	f.Add("cron(0 9 ? * MON#2 *)", "", int32(0), int32(7), "DAYS")
	f.Fuzz(func(t *testing.T, expression, times string, hours, keep int32, unit string) {
		x := types.Schedule{
			Name:       aws.String("s"),
			CreateRule: &types.CreateRule{CronExpression: &expression, Times: strings.Fields(times), Interval: &hours},
			RetainRule: &types.RetainRule{Interval: &keep, IntervalUnit: types.RetentionIntervalUnitValues(unit)},
		}
		if checkSchedule(&x, ofVolumes) != nil {
			return
		}
		now := time.Date(2030, 1, 31, 3, 0, 0, 0, time.UTC)
		if next := due(x.CreateRule, now); next != 0 && next <= now.UnixMilli() {
			t.Errorf("the next run is at %v", time.UnixMilli(next))
		}
		expiry, err := time.Parse(expiryForm, later(now, keep, x.RetainRule.IntervalUnit).Format(expiryForm))
		if err != nil || !expiry.After(now) {
			t.Errorf("a new snapshot expires at %v, %v", expiry, err)
		}
	})
}
