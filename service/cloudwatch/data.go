package cloudwatch

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
)

// Limits of GetMetricData. Source: its page in the CloudWatch API Reference.
const (
	maxQueries    = 500
	maxDatapoints = 100_800
)

var queryID = regexp.MustCompile(`^[a-z][a-zA-Z0-9_]*$`)

// GetMetricData returns values of metrics, and what is computed of them.
func (s *Service) GetMetricData(ctx context.Context, c *principal.Caller, in *sdk.GetMetricDataInput) (*sdk.GetMetricDataOutput, error) {
	most := int(aws.ToInt32(in.MaxDatapoints))
	switch {
	case len(in.MetricDataQueries) == 0:
		return nil, missing("MetricDataQueries")
	case !in.StartTime.Before(*in.EndTime):
		return nil, invalid("The parameter StartTime must be less than the parameter EndTime.")
	case most < 0:
		return nil, invalid("The value %d for parameter MaxDatapoints is invalid: it must be from 1 to %d.", most, maxDatapoints)
	}
	if most == 0 || most > maxDatapoints {
		most = maxDatapoints
	}
	if err := checkQueries(c.Account, in.MetricDataQueries); err != nil {
		return nil, err
	}
	w := span{from: in.StartTime.Unix(), to: in.EndTime.Unix()}
	e := s.newEvaluation(ctx, c.Account, in.MetricDataQueries, w)
	if err := e.setZone(in.LabelOptions); err != nil {
		return nil, err
	}
	found, err := e.results()
	if err != nil {
		return nil, err
	}
	for i := range found {
		if in.ScanBy != types.ScanByTimestampAscending {
			slices.Reverse(found[i].Timestamps)
			slices.Reverse(found[i].Values)
		}
	}
	page, next, err := cutResults(found, aws.ToString(in.NextToken), most)
	out := &sdk.GetMetricDataOutput{MetricDataResults: page, NextToken: next, Messages: []types.MessageData{}}
	if e.truncated {
		out.Messages = append(out.Messages, types.MessageData{
			Code:  aws.String("MaxMetricsExceeded"),
			Value: aws.String(fmt.Sprintf("A search matches more than %d metrics: narrow it.", maxSeries)),
		})
	}
	return out, err
}

// checkQueries refuses queries that cannot be answered, whatever was measured.
func checkQueries(account string, queries []types.MetricDataQuery) error {
	if len(queries) > maxQueries {
		return invalid("The collection MetricDataQueries must not have a size greater than %d.", maxQueries)
	}
	seen := map[string]bool{}
	for _, q := range queries {
		id := *q.Id
		switch {
		case !queryID.MatchString(id):
			return bad("ValidationError", "The value for parameter MetricDataQueries.member.Id is invalid: %s must begin with a lowercase letter, and have only letters, digits and underscores.", id)
		case seen[id]:
			return bad("ValidationError", "The values for parameter id in MetricDataQueries are not unique: %s.", id)
		case aws.ToString(q.AccountId) != "" && *q.AccountId != account:
			return invalid("The value %s for parameter AccountId is invalid: an account can read only its own metrics.", *q.AccountId)
		case (q.MetricStat == nil) == (q.Expression == nil):
			return bad("ValidationError", "The query %s must have either a MetricStat or an Expression.", id)
		}
		seen[id] = true
		if m := q.MetricStat; m != nil {
			if err := checkPeriod(*m.Period); err != nil {
				return err
			}
			if statisticOf(*m.Stat) == nil {
				return invalid("The value %s for parameter MetricDataQueries.member.MetricStat.Stat is not a valid statistic.", *m.Stat)
			}
		}
	}
	return nil
}

// cutResults returns the part of the results behind a token, with at most so many values, and the next token.
func cutResults(all []types.MetricDataResult, token string, most int) (page []types.MetricDataResult, next *string, err error) {
	result, value := 0, 0
	if token != "" {
		a, b, _ := strings.Cut(token, ":")
		var errs [2]error
		result, errs[0] = strconv.Atoi(a)
		value, errs[1] = strconv.Atoi(b)
		if errs[0] != nil || errs[1] != nil || min(result, value) < 0 ||
			result > len(all) || result < len(all) && value > len(all[result].Values) {
			return nil, nil, bad("InvalidNextToken", "The next token specified is invalid.")
		}
	}
	page = []types.MetricDataResult{}
	for ; result < len(all); result, value = result+1, 0 {
		r := all[result]
		n := min(len(r.Values)-value, most)
		rest := value + n
		r.Timestamps, r.Values = r.Timestamps[value:rest], r.Values[value:rest]
		if most -= n; rest < len(all[result].Values) {
			r.StatusCode = types.StatusCodePartialData
			return append(page, r), aws.String(strconv.Itoa(result) + ":" + strconv.Itoa(rest)), nil
		}
		page = append(page, r)
	}
	return page, nil, nil
}

// resultOf puts samples into the form of an answer.
func resultOf(id, label string, samples []sample, partial bool) types.MetricDataResult {
	r := types.MetricDataResult{Id: &id, Label: &label, StatusCode: types.StatusCodeComplete, Timestamps: make([]time.Time, 0, len(samples)), Values: make([]float64, 0, len(samples))}
	if partial {
		r.StatusCode = types.StatusCodePartialData
	}
	for _, x := range samples {
		r.Timestamps, r.Values = append(r.Timestamps, time.Unix(x.time, 0).UTC()), append(r.Values, x.value)
	}
	return r
}
