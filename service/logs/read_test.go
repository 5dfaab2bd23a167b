package logs

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/ec2/ec2test"
	"hive/service/logs/logsfsm"
)

// get follows the tokens of a stream in one direction until one repeats. It returns the messages, oldest first, and that token.
func (r *rig) get(in sdk.GetLogEventsInput) (messages []string, token *string) {
	r.T.Helper()
	for in.LogGroupName = app; ; in.NextToken = token {
		page, err := r.GetLogEvents(r.T.Context(), &in)
		r.NoError(err)
		var found []string
		for _, e := range page.Events {
			found = append(found, *e.Message)
		}
		if aws.ToBool(in.StartFromHead) {
			messages, token = append(messages, found...), page.NextForwardToken
		} else {
			messages, token = append(found, messages...), page.NextBackwardToken
		}
		if *token == aws.ToString(in.NextToken) {
			return messages, token
		}
	}
}

// The batches overlap, have equal times and all classes of duration. Pages end by their size, or after every wave.
func TestEveryQueryReturnsWhatASortedListHas(t *testing.T) {
	r, random, streams := newRig(t), rand.New(rand.NewPCG(1, 2)), []string{"a1", "a2", "b"}
	r.streams(streams...)
	var all []types.InputLogEvent
	for batch := range 60 {
		stream, step := streams[random.IntN(3)], []int64{1, 500, 5_000, 50_000, 500_000, 5_000_000}[batch%6]
		var events []types.InputLogEvent
		for i, ms := 0, -step*(16+random.Int64N(4)); i < 8; i, ms = i+1, ms+step*random.Int64N(3) {
			events = append(events, at(ms, fmt.Sprintf("%s batch%d event%d", stream, batch, i)))
		}
		r.ok(r.put(stream, events...))
		if all = append(all, events...); batch == 30 {
			x, err := r.service.group(ec2test.Alice, app, nil)
			r.NoError(err)
			r.index.Split(logsfsm.LogObject(x.ID))
		}
	}
	slices.SortStableFunc(all, func(a, b types.InputLogEvent) int { return cmp.Compare(*a.Timestamp, *b.Timestamp) })
	for round := range 40 {
		if round == 20 {
			r.service.limits = limits{indexPage: 3, matchFor: time.Minute}
		}
		from := random.IntN(len(all))
		start, end, limit := all[from].Timestamp, all[from+random.IntN(len(all)-from)].Timestamp, aws.Int32(5+random.Int32N(60))
		want := func(prefix, part string, last int64) (messages []string) {
			for _, e := range all {
				if *start <= *e.Timestamp && *e.Timestamp <= last && strings.HasPrefix(*e.Message, prefix) && strings.Contains(*e.Message, part) {
					messages = append(messages, *e.Message)
				}
			}
			return messages
		}
		in := sdk.FilterLogEventsInput{StartTime: start, EndTime: end, Limit: limit}
		r.equal(r.filter(in), want("", "", *end))
		in.StartFromHead, in.LogStreamNamePrefix, in.FilterPattern = aws.Bool(false), aws.String("a"), aws.String("event3")
		newestFirst := r.filter(in)
		slices.Reverse(newestFirst)
		r.equal(newestFirst, want("a", "event3", *end))
		got, _ := r.get(sdk.GetLogEventsInput{LogStreamName: &streams[2], StartTime: start, EndTime: end, Limit: limit, StartFromHead: aws.Bool(round%2 == 0)})
		r.equal(got, want("b", "", *end-1))
	}
}

func TestAQueryReadsOnlyTheBatchesOfItsRange(t *testing.T) {
	r := newRig(t)
	r.streams("a", "b")
	for minute := range int64(300) {
		r.ok(r.put([]string{"a", "b"}[minute%2], at(-minute*60_000, fmt.Sprint(minute)), at(-minute*60_000+5_000, "later")))
	}
	r.equal(r.filter(sdk.FilterLogEventsInput{StartTime: aws.Int64(noon - 100*60_000 + 1), EndTime: aws.Int64(noon - 99*60_000)}), "[later 99]")
	newest, err := r.GetLogEvents(t.Context(), &sdk.GetLogEventsInput{LogGroupName: app, LogStreamName: aws.String("b"), Limit: aws.Int32(2)})
	r.NoError(err)
	r.equal([]any{*newest.Events[0].Message, r.blobs.Reads.Load()}, "[1 3]")
}

func TestATokenFollowsAStreamAndAPageHasOneMiB(t *testing.T) {
	r, large := newRig(t), strings.Repeat("<", 600_000)
	r.streams("a")
	in := sdk.GetLogEventsInput{LogGroupName: app, LogStreamName: aws.String("a")}
	empty, err := r.GetLogEvents(t.Context(), &in)
	r.NoError(err)
	in.StartFromHead, in.NextToken = aws.Bool(true), empty.NextForwardToken
	for _, message := range []string{"1", "2", large} {
		var got []string
		r.ok(r.put("a", at(0, message)))
		got, in.NextToken = r.get(in)
		r.equal(got, []string{message})
	}
	r.ok(r.put("a", at(0, large)))
	page, err := r.FilterLogEvents(t.Context(), &sdk.FilterLogEventsInput{LogGroupName: app})
	r.NoError(err)
	r.equal([]any{len(page.Events), page.NextToken != nil}, "[3 true]")
	for _, in.NextToken = range []*string{aws.String("f/1"), aws.String("x/1/1/1"), aws.String("b/-9223372036854775808/0/0")} {
		r.fails("InvalidParameterException")(r.GetLogEvents(t.Context(), &in))
	}
}

func TestAnIdentifierWithAWildcardIsRefusedInAWSsWords(t *testing.T) {
	const want = `1 validation error detected: Value at 'logGroupIdentifier' failed to satisfy constraint: Member must satisfy regular`
	_, err := newRig(t).DescribeLogStreams(t.Context(), &sdk.DescribeLogStreamsInput{LogGroupIdentifier: new("shop:*")})
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
