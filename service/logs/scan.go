package logs

import (
	"context"
	"math"
	"slices"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/budget"
	"hive/internal/supervise"
	"hive/service/logs/logsfsm"
	"hive/service/logs/pattern"
)

// limits bound the work of one page.
type limits struct {
	indexPage int           // batches that one read of the index examines
	readFor   time.Duration // after which a page ends as soon as it has made progress
	matchFor  time.Duration // for which patterns can run on one batch
}

var usualLimits = limits{indexPage: 256, readFor: 2 * time.Second, matchFor: 5 * time.Second}

const (
	maxEvents = 10_000
	// maxWave is how many batches a page reads at once. It starts with fewer, because one batch can fill it.
	maxWave = 8
)

// found is an event of a page.
type found struct {
	event
	at    logsfsm.LogPosition // oriented
	batch *logsfsm.LogBatch
}

// scan merges the batches of a range into one page of events. All of its positions are oriented.
type scan struct {
	*Service
	logsfsm.LogRange
	group  *logsfsm.LogGroup
	after  logsfsm.LogPosition // the page begins above it
	filter *pattern.Pattern    // may be nil
	most   int

	page []found              // the first events among those that have been read
	end  *logsfsm.LogPosition // once it is set, the page has all events up to it and no others
}

type batchesRequest struct {
	Range logsfsm.LogRange
	After logsfsm.LogPosition
	Most  int
}

var batchesQuery = index.NewQuery("logs.batches", func(v *fsm.View, req batchesRequest) (logsfsm.LogBatchPage, error) {
	return req.Range.Batches(v, req.After, req.Most)
})

// run fills the page. It leaves end nil if the range has no further events.
func (s *scan) run(ctx context.Context) error {
	s.Group, s.Start = s.group.ID, max(s.Start, s.retainedFrom(s.group))
	if at := s.Orient(s.after).Time; s.Backward {
		s.End = min(s.End, at)
	} else {
		s.Start = max(s.Start, at)
	}
	began, wave := time.Now(), 1
	for listed := (logsfsm.LogBatchPage{More: true, Next: logsfsm.LogStart}); listed.More; {
		var err error
		if listed, err = ask(ctx, s.Service, s.Group, batchesQuery, batchesRequest{s.LogRange, listed.Next, s.limits.indexPage}); err != nil {
			return err
		}
		for rest := listed.Batches; len(rest) > 0; wave = min(2*wave, maxWave) {
			if s.endsBefore(s.Reach(&rest[0].LogBatch), began) {
				return nil
			}
			n := min(wave, len(rest))
			if err := s.read(ctx, rest[:n]); err != nil {
				return err
			}
			rest = rest[n:]
		}
		if listed.More && s.endsBefore(listed.Next, began) {
			return nil
		}
	}
	return nil
}

// endsBefore reports whether the page is complete, given that no unread batch has an event at or below reach.
func (s *scan) endsBefore(reach logsfsm.LogPosition, began time.Time) bool {
	if s.end != nil && s.end.Compare(reach) <= 0 {
		return true
	}
	if time.Since(began) < s.limits.readFor || reach.Compare(s.after) <= 0 {
		return false
	}
	s.end = &reach
	s.page = slices.DeleteFunc(s.page, s.isBeyond)
	return true
}

func (s *scan) isBeyond(e found) bool { return s.end != nil && e.at.Compare(*s.end) > 0 }

func (s *scan) read(ctx context.Context, batches []logsfsm.StoredLogBatch) error {
	matches, reads := make([][]found, len(batches)), supervise.NewGroup()
	for i := range batches {
		b := &batches[i]
		if s.Backward && s.isBeyond(found{at: s.Orient(logsfsm.LogPosition{Time: b.Last, Batch: math.MaxInt64})}) {
			continue // its Reach is only that of its class
		}
		reads.Go(func() error {
			events, err := s.load(ctx, s.group, b)
			if err != nil {
				return err
			}
			return s.evaluate(ctx, s.group.Account, func(m *budget.Meter) error {
				matches[i] = s.matching(m, &b.LogBatch, events)
				return nil
			})
		})
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	s.page = append(s.page, slices.Concat(matches...)...)
	slices.SortFunc(s.page, func(a, b found) int { return a.at.Compare(b.at) })
	size := 0
	for i, e := range s.page {
		if size += len(e.Message) + eventOverhead; i+1 == s.most || i+1 < len(s.page) && size+len(s.page[i+1].Message)+eventOverhead > maxBatchSize {
			s.page, s.end = slices.Delete(s.page, i+1, len(s.page)), &e.at
			break
		}
	}
	return nil
}

func (s *scan) matching(m *budget.Meter, b *logsfsm.LogBatch, events []event) (all []found) {
	for i, e := range events {
		x := found{e, s.Orient(logsfsm.LogPosition{Time: e.Time, Batch: int64(b.Number), Index: int64(i)}), b}
		if e.Time < s.Start || e.Time > s.End || x.at.Compare(s.after) <= 0 || s.isBeyond(x) {
			continue
		}
		if s.filter != nil {
			if _, ok := s.filter.Match(pattern.NewEvent(m, e.Message)); !ok {
				continue
			}
		}
		all = append(all, x)
	}
	return all
}
