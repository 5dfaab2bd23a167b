package sns

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/budget"
	"hive/internal/fair"
	"hive/internal/match"
	"hive/service/sns/snsfsm"
)

// AWS's limits on filter policies.
const (
	maxFilterSize         = 256 << 10
	maxFilterKeys         = 5
	maxFilterCombinations = 150
	maxFilterWildcards    = 100
	maxFiltersOfTopic     = 200
)

// filter is a compiled filter policy.
type filter struct {
	rule    *match.Rule // nil passes everything
	dialect match.Dialect
}

// filterOf applies no limits, because a stored policy may be older than they are.
func filterOf(x *snsfsm.Subscription) (f filter, err error) {
	if f.dialect = match.SNSAttributes; x.Attributes["FilterPolicyScope"] == scopeBody {
		f.dialect = match.SNSBody
	}
	if text := x.Attributes["FilterPolicy"]; text != "" {
		f.rule, err = match.Compile(text, f.dialect)
	}
	return f, err
}

// checkFilter checks a subscription's new filter policy.
func checkFilter(x *snsfsm.Subscription) error {
	if len(x.Attributes["FilterPolicy"]) > maxFilterSize {
		return invalid("FilterPolicy", "it must be a JSON object of at most 256 KiB.")
	}
	f, err := filterOf(x)
	if err != nil {
		return invalid("FilterPolicy", err.Error()+".")
	} else if f.rule == nil {
		return nil
	}
	switch keys, combinations := f.rule.Complexity(); {
	case keys > maxFilterKeys:
		return invalid("FilterPolicy", "it can have at most 5 keys.")
	case combinations > maxFilterCombinations:
		return invalid("FilterPolicy", "it can have at most 150 combinations of values.")
	case f.rule.Wildcards > maxFilterWildcards:
		return invalid("FilterPolicy", "it can have at most 100 wildcards.")
	}
	return nil
}

// checkFilterCount refuses a subscription that would add a filter policy to a topic that has too many.
func checkFilterCount(v *fsm.View, x *snsfsm.Subscription) error {
	filters := func(x snsfsm.Subscription) bool { return x.Attributes["FilterPolicy"] != "" }
	if old, _ := snsfsm.Subscriptions.Get(v, x.Key()); filters(old) || !filters(*x) {
		return nil
	}
	topic, count := snsfsm.Topic{Account: x.Account, Name: x.Topic}, 0
	for _, other := range topic.Subscriptions(v) {
		if filters(other) {
			count++
		}
		if count == maxFiltersOfTopic {
			return protocol.Errorf(http.StatusForbidden, "FilterPolicyLimitExceeded",
				"A topic can have %d filter policies. Remove one, or use another topic.", maxFiltersOfTopic)
		}
	}
	return nil
}

func (f filter) passes(meter *budget.Meter, m pending) bool {
	switch {
	case f.rule == nil:
		return true
	case f.dialect == match.SNSBody:
		return meter.Spend(len(m.Message)) && m.body() != nil && f.rule.Match(meter, m.body())
	}
	return f.rule.Match(meter, m.attributes())
}

// filtered returns the messages that pass a subscriber's filter policy.
func (s *Service) filtered(ctx context.Context, to *subscriber, all []pending) (wanted []pending, err error) {
	if to.filterSize == 0 {
		return all, nil
	}
	err = s.filtering.Run(fair.WithTenant(ctx, string(to.Account)), workFor, func(meter *budget.Meter) error {
		f, err := s.loadFilter(meter, to)
		if err == nil {
			wanted = slices.DeleteFunc(slices.Clone(all), func(m pending) bool { return !f.passes(meter, m) })
		}
		return err
	})
	return wanted, err
}

// loadFilter returns a subscriber's filter policy or a newer one. It fails if the subscription has ended.
func (s *Service) loadFilter(meter *budget.Meter, to *subscriber) (filter, error) {
	key := fmt.Sprint(to.ID, "/", to.Rev)
	if f, ok := s.filters.Get(string(to.Account), key); ok || !meter.Spend(16*to.filterSize) {
		return f, meter.Err()
	}
	var x snsfsm.Subscription
	err := s.cfg.Control.View(func(v *fsm.View) error {
		var ok bool
		if x, ok = snsfsm.Subscriptions.Get(v, to.Key()); !ok {
			return errNoSubscription
		}
		return nil
	})
	if err != nil {
		return filter{}, err
	}
	f, err := filterOf(&x)
	if f.rule != nil {
		s.filters.Put(string(to.Account), key, f, f.rule.Bytes)
	}
	return f, err
}
