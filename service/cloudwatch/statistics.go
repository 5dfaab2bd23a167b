package cloudwatch

import (
	"context"
	"slices"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/service/cloudwatch/points"
)

// maxStatistics is how many periods GetMetricStatistics answers.
const maxStatistics = 1440

// GetMetricStatistics returns statistics of one metric. Its periods begin at StartTime.
func (s *Service) GetMetricStatistics(ctx context.Context, c *principal.Caller, in *sdk.GetMetricStatisticsInput) (*sdk.GetMetricStatisticsOutput, error) {
	if err := checkStatistics(in); err != nil {
		return nil, err
	}
	series, err := seriesOf(c.Account, &types.Metric{Namespace: in.Namespace, MetricName: in.MetricName, Dimensions: in.Dimensions})
	if err != nil {
		return nil, err
	}
	from, period := roundStart(*in.StartTime, s.cfg.Clock()), int64(*in.Period)
	if period < 60 {
		from = in.StartTime.Unix() - in.StartTime.Unix()%period
	}
	found, _, err := s.sets(ctx, series, in.Unit, span{from, in.EndTime.Unix(), from}, period)
	if err != nil {
		return nil, err
	}
	out := &sdk.GetMetricStatisticsOutput{Label: in.MetricName, Datapoints: []types.Datapoint{}}
	for _, b := range found {
		out.Datapoints = append(out.Datapoints, datapointOf(b, in))
	}
	return out, nil
}

func checkStatistics(in *sdk.GetMetricStatisticsInput) error {
	if err := checkPeriod(*in.Period); err != nil {
		return err
	}
	for _, name := range in.Statistics {
		if plainStatistics[string(name)] == nil {
			return invalid("The value %s for parameter Statistics is not a valid statistic.", name)
		}
	}
	for _, name := range in.ExtendedStatistics {
		if plainStatistics[name] != nil || statisticOf(name) == nil {
			return invalid("The value %s for parameter ExtendedStatistics is invalid.", name)
		}
	}
	switch count := in.EndTime.Sub(*in.StartTime) / (time.Duration(*in.Period) * time.Second); {
	case !in.StartTime.Before(*in.EndTime):
		return invalid("The parameter StartTime must be less than the parameter EndTime.")
	case len(in.Statistics)+len(in.ExtendedStatistics) == 0:
		return bad("MissingParameter", "Must specify either Statistics or ExtendedStatistics.")
	case len(in.Statistics) > 0 && len(in.ExtendedStatistics) > 0:
		return combination("Statistics and ExtendedStatistics cannot be specified together.")
	case count > maxStatistics:
		return combination("You have requested up to %d datapoints, which exceeds the limit of %d. You may reduce the datapoints requested by increasing Period, or decreasing the time range.", count, maxStatistics)
	}
	return nil
}

func datapointOf(b points.Bucket, in *sdk.GetMetricStatisticsInput) types.Datapoint {
	at := time.Unix(b.Time, 0).UTC()
	d := types.Datapoint{Timestamp: &at, Unit: types.StandardUnit(b.Unit)}
	for name, to := range map[types.Statistic]**float64{
		types.StatisticSampleCount: &d.SampleCount, types.StatisticAverage: &d.Average, types.StatisticSum: &d.Sum,
		types.StatisticMinimum: &d.Minimum, types.StatisticMaximum: &d.Maximum,
	} {
		if slices.Contains(in.Statistics, name) {
			value, _ := plainStatistics[string(name)](b.Set)
			*to = &value
		}
	}
	for _, name := range in.ExtendedStatistics {
		if value, ok := statisticOf(name)(b.Set); ok {
			if d.ExtendedStatistics == nil {
				d.ExtendedStatistics = map[string]float64{}
			}
			d.ExtendedStatistics[name] = value
		}
	}
	return d
}
