package cloudwatch

import ()

// Limits of one request or one evaluation of an alarm.
const (
	maxWork       = 20 * maxDatapoints // samples that are read or computed; as many can be returned
	maxSeries     = 500                // in one array
	maxDepth      = 2000               // of recursion through all queries; a stack overflow cannot be recovered from
	maxSearchWork = 20_000_000         // comparisons of search terms with names

	seriesCost = 8                    // the memory of an empty series, in samples
	resultCost = 200                  // that of an empty result with a long label
	listCost   = maxSearchWork / 1000 // of asking all nodes for the metrics of a namespace
)

func tooManyDatapoints() error {
	return invalid("The collection MetricDataQueries must have fewer data points: " +
		"specify a shorter time range or a longer Period.")
}

func tooManySeries() error {
	return invalid("The collection MetricDataQueries must not have an array of more than %d time series.", maxSeries)
}

// spend charges for samples. Callers do so before they read or allocate them.
func (e *evaluation) spend(samples int64) error {
	if samples > maxWork-e.work {
		return tooManyDatapoints()
	}
	e.work += samples
	return e.ctx.Err()
}

// size is the cost of one pass over a value.
func (v value) size() int64 {
	size := int64(1)
	for _, x := range v.series {
		size += seriesCost + int64(len(x.samples))
	}
	return size
}

// periods returns the number of periods in the request's time range, but at most one more than can be paid for.
func (e *evaluation) periods(period int64) int64 {
	return min(max(e.span.to-e.start(period)+period-1, 0)/period, maxWork+1)
}
