package logs

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/service/logs/logsfsm"
)

const maxStreams = 1_000_000

// sequenceToken is for older clients, which pass it on. As in AWS, it is not checked.
const sequenceToken = "00000000000000000000000000000000000000000000000000000001"

// CreateLogStream adds a stream to a group.
func (s *Service) CreateLogStream(
	ctx context.Context, c *principal.Caller, in *sdk.CreateLogStreamInput,
) (*sdk.CreateLogStreamOutput, error) {
	x, err := s.group(c, in.LogGroupName, nil)
	if err == nil {
		err = s.propose(ctx, x.ID, &logsfsm.CreateLogStream{Group: x.ID, Name: *in.LogStreamName, Now: s.now(), Limit: maxStreams})
	}
	return &sdk.CreateLogStreamOutput{}, translate(err)
}

// DeleteLogStream deletes a stream with its events.
func (s *Service) DeleteLogStream(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteLogStreamInput,
) (*sdk.DeleteLogStreamOutput, error) {
	x, err := s.group(c, in.LogGroupName, nil)
	if err = cmp.Or(err, checkUnprotected(&x)); err == nil {
		err = s.propose(ctx, x.ID, &logsfsm.DeleteLogStream{Group: x.ID, Name: *in.LogStreamName})
	}
	if err == nil {
		s.sweepBriefly(ctx, &x)
	}
	return &sdk.DeleteLogStreamOutput{}, translate(err)
}

var streamsQuery = index.NewQuery("logs.streams", func(v *fsm.View, l logsfsm.LogStreamListing) ([]logsfsm.LogStream, error) {
	return l.Read(v)
})

func (s *Service) checkStream(ctx context.Context, x *logsfsm.LogGroup, name string) error {
	first, err := ask(ctx, s, x.ID, streamsQuery, logsfsm.LogStreamListing{Group: x.ID, Prefix: name, Most: 1})
	if err == nil && (len(first) == 0 || first[0].Name != name) {
		return errNoStream
	}
	return translate(err)
}

// DescribeLogStreams lists the streams of a group by name, or by their last events.
func (s *Service) DescribeLogStreams(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeLogStreamsInput,
) (*sdk.DescribeLogStreamsOutput, error) {
	byTime := in.OrderBy == types.OrderByLastEventTime
	if byTime && in.LogStreamNamePrefix != nil {
		return nil, invalid("Cannot order by LastEventTime with a logStreamNamePrefix.")
	}
	x, err := s.group(c, in.LogGroupName, in.LogGroupIdentifier)
	if err != nil {
		return nil, err
	}
	page, err := s.steps.Page(in.NextToken, in.Limit, pageSize)
	if err != nil {
		return nil, err
	}
	all, err := ask(ctx, s, x.ID, streamsQuery, logsfsm.LogStreamListing{
		Group: x.ID, Prefix: aws.ToString(in.LogStreamNamePrefix), ByTime: byTime, Descending: aws.ToBool(in.Descending),
		After: page.After, Most: page.Max + 1,
	})
	all, next := operation.Cut(operation.Page{Max: page.Max}, all, func(x logsfsm.LogStream) string { return x.Order(byTime) })
	return &sdk.DescribeLogStreamsOutput{NextToken: next, LogStreams: operation.Each(all, func(stream logsfsm.LogStream) types.LogStream {
		out := types.LogStream{
			LogStreamName: &stream.Name, Arn: aws.String(s.arn(&x) + ":log-stream:" + stream.Name), CreationTime: &stream.Created,
		}
		if stream.Ingested != 0 {
			out.FirstEventTimestamp, out.LastEventTimestamp, out.LastIngestionTime = &stream.First, &stream.Last, &stream.Ingested
			out.UploadSequenceToken = aws.String(sequenceToken)
		}
		return out
	})}, translate(err)
}
