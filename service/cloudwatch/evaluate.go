package cloudwatch

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/protocol"
	"hive/service/cloudwatch/points"
)

// series is one line of a graph.
type series struct {
	label   string
	period  int64
	samples []sample          // in order of time
	source  *types.MetricStat // nil if it is not derived from one metric
}

// value is what an expression is worth: a number, or several series. A single one stands for itself in arithmetic.
type value struct {
	number float64
	series []series
	all    bool // it is an array of series, even if it has one or none
	scalar bool
}

func scalar(f float64) value { return value{number: f, scalar: true} }

func single(x series) value { return value{series: []series{x}} }

// evaluation answers the queries of one request. Each is evaluated once, when it is first needed.
type evaluation struct {
	*Service
	ctx           context.Context //nolint:containedctx // of the request that it is for
	account       string
	span          span
	queries       []types.MetricDataQuery
	done          map[string]value
	begun         map[string]bool
	listings      map[string][]points.Listed // by namespace
	longestPeriod int64                      // of the queries
	now           time.Time
	zone          *time.Location // of times in labels

	partial          bool // a node was missing
	truncated        bool // a search has found more than maxSeries metrics
	work, searchWork int64
	totalDepth       int
}

func (s *Service) newEvaluation(ctx context.Context, account string, all []types.MetricDataQuery, w span) *evaluation {
	return &evaluation{
		Service: s, ctx: ctx, account: account, span: w, queries: all, now: s.cfg.Clock(), zone: time.UTC,
		done: map[string]value{}, begun: map[string]bool{}, listings: map[string][]points.Listed{},
		longestPeriod: periodOf(all),
	}
}

// results answers the queries in order. Those with ReturnData false are only for others.
func (e *evaluation) results() ([]types.MetricDataResult, error) {
	out, size := []types.MetricDataResult{}, int64(0)
	for i := range e.queries {
		q := &e.queries[i]
		if q.ReturnData != nil && !*q.ReturnData {
			continue
		}
		v, err := e.query(*q.Id)
		if err != nil {
			return nil, err
		}
		if v.scalar {
			return nil, expressionError(*q.Id, "the result is a scalar but must be a time series: convert it with TIME_SERIES")
		}
		if size += v.size() + resultCost*int64(len(v.series)); size > maxWork { // many queries can return one value
			return nil, tooManyDatapoints()
		}
		for _, x := range v.series {
			out = append(out, resultOf(*q.Id, e.label(q, v, x), x.samples, e.partial))
		}
	}
	return out, nil
}

func expressionError(id, detail string, args ...any) *protocol.Error {
	return bad("ValidationError", "Error in expression '%s': "+detail, append([]any{id}, args...)...)
}

// query evaluates the query of an id.
func (e *evaluation) query(id string) (value, error) {
	if v, ok := e.done[id]; ok {
		return v, nil
	}
	if e.begun[id] {
		return value{}, expressionError(id, "it refers to itself")
	}
	e.begun[id] = true
	for i := range e.queries {
		q := &e.queries[i]
		if *q.Id != id {
			continue
		}
		var v value
		var err error
		if q.MetricStat != nil {
			v, err = e.metric(q.MetricStat)
		} else {
			v, err = e.expression(q)
		}
		e.done[id] = v
		return v, err
	}
	return value{}, expressionError(id, "no query has this ID")
}

// start returns the start of the first period: the request's, rounded down. Older ranges are rounded further if the
// period allows it, so that they are read at a resolution that the store keeps even when it is full.
func (e *evaluation) start(period int64) int64 {
	from := time.Unix(e.span.from, 0)
	start, step := roundStart(from, e.now), int64(60)
	switch age := e.now.Sub(from); {
	case period < 60:
		start, step = e.span.from, period
	case period%3600 == 0 && age > 72*time.Hour:
		step = 3600
	case period%300 == 0 && age > 3*time.Hour:
		step = 300
	}
	return start - start%step
}

func (e *evaluation) metric(m *types.MetricStat) (value, error) {
	period := int64(*m.Period)
	stored := min(e.span.to, e.now.Add(newest).Unix()) - max(e.span.from, e.now.Add(-points.Kept).Unix())
	if err := e.spend(resultCost + max(stored, 0)/period); err != nil {
		return value{}, err
	}
	start := e.start(period)
	samples, partial, err := e.samples(e.ctx, e.account, m, span{start, e.span.to, start})
	if err != nil {
		return value{}, err
	}
	e.partial = e.partial || partial
	return single(series{*m.Metric.MetricName, period, samples, m}), nil
}
