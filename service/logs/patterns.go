package logs

import (
	"context"
	"errors"

	"hive/fsm"
	"hive/internal/budget"
	"hive/internal/fair"
	"hive/service/logs/logsfsm"
	"hive/service/logs/pattern"
)

// maxRegexpFilters is AWS's limit on a group's metric filters that have regular expressions.
const maxRegexpFilters = 5

// parsePattern reads the pattern of a request.
func parsePattern(text string) (*pattern.Pattern, error) {
	p, err := pattern.Parse(text)
	switch {
	case err != nil:
		return nil, invalid("Invalid filter pattern: %v.", err)
	case p.RegexpSize > budget.MaxRegexpSize:
		return nil, errCostly
	}
	return p, nil
}

var errCostly = invalid("Invalid filter pattern: it is too complex. Use fewer conditions and smaller repetition counts.")

// maxCheapSize is the size of regular expressions that count as cheap on any input.
const maxCheapSize = 256

// checkPrice refuses to try a pattern on messages if it may take much longer than reading them.
func checkPrice(p *pattern.Pattern, messages []string) error {
	bytes := 0
	for _, message := range messages {
		bytes += len(message)
	}
	if (p.RegexpSize-maxCheapSize)*bytes > 1<<24 {
		return errCostly
	}
	return nil
}

// storedPattern applies no limits, because a filter may be older than they are.
func (s *Service) storedPattern(account fsm.AccountID, text string) (*pattern.Pattern, error) {
	if p, ok := s.patterns.Get(string(account), text); ok {
		return p, nil
	}
	p, err := pattern.Parse(text)
	if err == nil {
		s.patterns.Put(string(account), text, p, 32*len(text)+budget.BytesPerSize*p.RegexpSize)
	}
	return p, err
}

// checkRegexpCount refuses a filter that would add regular expressions to a group that has too many.
func (s *Service) checkRegexpCount(x *logsfsm.LogGroup, f *logsfsm.MetricFilter) error {
	if p, err := s.storedPattern(x.Account, f.Pattern); err != nil || p.RegexpSize == 0 {
		return err
	}
	count := 0
	for _, other := range x.Filters {
		if p, err := s.storedPattern(x.Account, other.Pattern); err != nil || p.RegexpSize > 0 && other.Name == f.Name {
			return err
		} else if p.RegexpSize > 0 {
			count++
		}
	}
	if count >= maxRegexpFilters {
		return bad("LimitExceededException",
			"Resource limit exceeded. A log group can have %d metric filters with regular expressions.", maxRegexpFilters)
	}
	return nil
}

// evaluate runs an account's patterns on one batch of events.
func (s *Service) evaluate(ctx context.Context, account fsm.AccountID, work func(*budget.Meter) error) error {
	err := s.cores.Run(fair.WithTenant(ctx, string(account)), s.limits.matchFor, work)
	if errors.Is(err, budget.ErrExceeded) {
		return errCostly
	}
	return err
}
