package logs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sort"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/service"
	"hive/service/cloudwatch/points"
	"hive/service/logs/logsfsm"
)

// AWS's limits, in bytes and ms.
const (
	maxBatchSize  = 1 << 20
	eventOverhead = 26
	maxAge        = 14 * day
	maxAhead      = 2 * 3_600_000
)

// PutLogEvents stores a batch of events, except those whose time is out of range.
func (s *Service) PutLogEvents(ctx context.Context, c *principal.Caller, in *sdk.PutLogEventsInput) (*sdk.PutLogEventsOutput, error) {
	x, err := s.group(c, in.LogGroupName, nil)
	if err != nil {
		return nil, err
	}
	events, err := readEvents(in.LogEvents)
	if err != nil {
		return nil, err
	}
	out := &sdk.PutLogEventsOutput{NextSequenceToken: aws.String(sequenceToken)}
	if events, out.RejectedLogEventsInfo = s.inRange(&x, events); len(events) == 0 {
		return out, s.checkStream(ctx, &x, *in.LogStreamName)
	}
	if events[len(events)-1].Time-events[0].Time > logsfsm.MaxLogBatchTime {
		return nil, invalid("The batch of log events in a single PutLogEvents request cannot span more than 24 hours.")
	}
	if err := s.store(ctx, &x, *in.LogStreamName, events); err != nil {
		return nil, translate(err)
	}
	size := 0
	for _, e := range events {
		size += len(e.Message)
	}
	s.counts.Add(points.Counter{Account: c.Account, Resource: x.Name, Name: "IncomingLogEvents", Unit: "None"}, len(events))
	s.counts.Add(points.Counter{Account: c.Account, Resource: x.Name, Name: "IncomingBytes", Unit: "Bytes"}, size)
	if err := s.applyFilters(ctx, &x, events); err != nil { // an error would make the client repeat the stored events
		s.cfg.Log.WarnContext(ctx, "cannot store the values of metric filters", "group", x.ID, "err", err)
	}
	return out, nil
}

func readEvents(given []types.InputLogEvent) ([]event, error) {
	events, size := make([]event, len(given)), 0
	for i, e := range given {
		if events[i] = (event{Time: *e.Timestamp, Message: *e.Message}); !utf8.ValidString(*e.Message) {
			return nil, invalid("A log event must be UTF-8.")
		}
		if size += len(events[i].Message) + eventOverhead; i > 0 && events[i].Time < events[i-1].Time {
			return nil, invalid("Log events in a single PutLogEvents request must be in chronological order.")
		}
	}
	if size > maxBatchSize {
		return nil, invalid("Upload too large: %d bytes exceeds limit of %d", size, maxBatchSize)
	}
	return events, nil
}

// inRange returns the events that a group accepts, and the indexes at which the others end and begin.
func (s *Service) inRange(x *logsfsm.LogGroup, events []event) ([]event, *types.RejectedLogEventsInfo) {
	before := func(ms int64) int { return sort.Search(len(events), func(i int) bool { return events[i].Time >= ms }) }
	old, expired, ahead := before(max(s.now()-maxAge, 1)), before(s.retainedFrom(x)), before(s.now()+maxAhead+1)
	if old+expired == 0 && ahead == len(events) {
		return events, nil
	}
	rejected := &types.RejectedLogEventsInfo{}
	if old > 0 {
		rejected.TooOldLogEventEndIndex = aws.Int32(int32(old))
	}
	if expired > 0 {
		rejected.ExpiredLogEventEndIndex = aws.Int32(int32(expired))
	}
	if ahead < len(events) {
		rejected.TooNewLogEventStartIndex = aws.Int32(int32(ahead))
	}
	return events[min(max(old, expired), ahead):ahead], rejected
}

// store writes the blob of a batch and then its index entry.
func (s *Service) store(ctx context.Context, x *logsfsm.LogGroup, stream string, events []event) error {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	blob, err := s.encode(ctx, x, stream, events)
	if err != nil {
		return err
	}
	cmd := &logsfsm.PutLogBatch{Group: x.ID, Stream: stream, First: events[0].Time, Last: events[len(events)-1].Time, Now: s.now()}
	if err := s.cfg.Control.View(func(v *fsm.View) error { cmd.LimitMiB = fsm.QuotaOf(v, x.Account, logsfsm.QuotaLogMiB); return nil }); err != nil {
		return err
	}
	// Agents repeat a refused request, so it must not write a blob first.
	err = s.cfg.Router.Do(ctx, logsfsm.LogObject(x.ID), func(g index.Group) error {
		if _, local := g.Local(); local && g.Peek(ctx, cmd.Check) == nil {
			return nil
		}
		return g.Read(ctx, cmd.Check)
	})
	if err == nil {
		err = s.cfg.Charge(ctx, x.Account, int64(len(blob)))
	}
	if err != nil {
		return err
	}
	placement := fmt.Sprint(x.ID, "/", stream, "/", cmd.Now)
	if cmd.Blob.Ref, cmd.Blob.Owed, err = s.cfg.Blobs.Write(ctx, placement, bytes.NewReader(blob), int64(len(blob))); err != nil {
		return err
	}
	if err = s.propose(ctx, x.ID, cmd); errors.Is(err, fsm.ErrLimit) || errors.Is(err, fsm.ErrNotFound) {
		service.DiscardBlobs(ctx, s.cfg.Blobs, s.cfg.Log, cmd)
	}
	return err
}
