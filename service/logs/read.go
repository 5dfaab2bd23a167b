package logs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/logs/logsfsm"
)

// endOfTime is above every timestamp, and far from an overflow.
const endOfTime = 1 << 60

// A token is a direction, and the position beyond which the next page begins.
const (
	tokenFormat = "%c/%d/%d/%d"
	forward     = 'f'
	backward    = 'b'
)

func tokenOf(direction rune, p logsfsm.LogPosition) string {
	return fmt.Sprintf(tokenFormat, direction, p.Time, p.Batch, p.Index)
}

// resume continues a scan at a token.
func (s *scan) resume(token string) error {
	var direction rune
	var p logsfsm.LogPosition
	_, err := fmt.Sscanf(token, tokenFormat, &direction, &p.Time, &p.Batch, &p.Index)
	if err != nil || tokenOf(direction, p) != token || direction != forward && direction != backward || p.Time < 0 || p.Time > endOfTime {
		return s.steps.Service.BadPage
	}
	s.Backward = direction == backward
	s.after = s.Orient(p)
	return nil
}

func (s *Service) newScan(x *logsfsm.LogGroup, start, end *int64, limit *int32) *scan {
	r := logsfsm.LogRange{Start: min(aws.ToInt64(start), endOfTime), End: endOfTime}
	if end != nil {
		r.End = min(*end, endOfTime)
	}
	return &scan{Service: s, LogRange: r, group: x, after: logsfsm.LogStart, most: cmp.Or(int(aws.ToInt32(limit)), maxEvents)}
}

// GetLogEvents returns a page of one stream's events. At the end of the stream, it returns the token that it was given.
func (s *Service) GetLogEvents(ctx context.Context, c *principal.Caller, in *sdk.GetLogEventsInput) (*sdk.GetLogEventsOutput, error) {
	x, err := s.group(c, in.LogGroupName, in.LogGroupIdentifier)
	if err != nil {
		return nil, err
	}
	q := s.newScan(&x, in.StartTime, in.EndTime, in.Limit)
	q.Streams, q.Backward, q.End = []string{*in.LogStreamName}, !aws.ToBool(in.StartFromHead), q.End-1
	if in.NextToken != nil {
		err = q.resume(*in.NextToken)
	}
	if err == nil {
		err = q.run(ctx)
	}
	if err != nil {
		return nil, translate(err)
	}
	first, last := q.edges()
	if q.Backward {
		first, last = last, first
		slices.Reverse(q.page)
	}
	return &sdk.GetLogEventsOutput{
		NextForwardToken: aws.String(tokenOf(forward, last)), NextBackwardToken: aws.String(tokenOf(backward, first)),
		Events: operation.Each(q.page, func(e found) types.OutputLogEvent {
			return types.OutputLogEvent{Timestamp: &e.Time, Message: &e.Message, IngestionTime: &e.batch.Ingested}
		}),
	}, nil
}

// edges returns the positions from which to read against the scan's direction, and along it.
func (s *scan) edges() (against, along logsfsm.LogPosition) {
	if s.after != logsfsm.LogStart {
		against, along = s.after, s.after
		against.Index++
	}
	if n := len(s.page); n > 0 {
		against, along = s.page[0].at, s.page[n-1].at
	}
	if s.end != nil {
		along = *s.end
	}
	return s.Orient(against), s.Orient(along)
}

// FilterLogEvents returns a page of the matching events of a group's streams, in the order of their time.
func (s *Service) FilterLogEvents(
	ctx context.Context, c *principal.Caller, in *sdk.FilterLogEventsInput,
) (*sdk.FilterLogEventsOutput, error) {
	if len(in.LogStreamNames) > 0 && in.LogStreamNamePrefix != nil {
		return nil, invalid("logStreamNames and logStreamNamePrefix cannot be used together.")
	}
	x, err := s.group(c, in.LogGroupName, in.LogGroupIdentifier)
	if err != nil {
		return nil, err
	}
	q := s.newScan(&x, in.StartTime, in.EndTime, in.Limit)
	q.Streams, q.Prefix, q.Backward = in.LogStreamNames, aws.ToString(in.LogStreamNamePrefix), in.StartFromHead != nil && !*in.StartFromHead
	if in.FilterPattern != nil {
		q.filter, err = parsePattern(*in.FilterPattern)
	}
	if err == nil && in.NextToken != nil {
		err = q.resume(*in.NextToken)
	}
	if err == nil {
		err = q.run(ctx)
	}
	if err != nil && !errors.Is(err, fsm.ErrNotFound) { // a stream that does not exist has no events
		return nil, translate(err)
	}
	out := &sdk.FilterLogEventsOutput{Events: operation.Each(q.page, q.filteredOut), SearchedLogStreams: []types.SearchedLogStream{}}
	if q.end != nil && q.Backward {
		out.NextToken = aws.String(tokenOf(backward, q.Orient(*q.end)))
	} else if q.end != nil {
		out.NextToken = aws.String(tokenOf(forward, *q.end))
	}
	return out, nil
}

func (s *scan) filteredOut(e found) types.FilteredLogEvent {
	at := s.Orient(e.at)
	return types.FilteredLogEvent{
		EventId: aws.String(fmt.Sprintf("%020d%020d%016d", at.Time, at.Batch, at.Index)), LogStreamName: &e.batch.Stream,
		Timestamp: &e.Time, Message: &e.Message, IngestionTime: &e.batch.Ingested,
	}
}
