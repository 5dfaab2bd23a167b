package logs

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/logsapi"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/index/indextest"
	"hive/internal/seal"
	"hive/service/cloudwatch/points"
	"hive/service/iam/actions"
	"hive/service/kms/keystore"
	"hive/service/logs/logsfsm"
	"hive/service/servicetest"
)

// rig has the log group "app", and permits everything. Package node tests permissions and KMS keys.
type rig struct {
	*ec2test.Rig
	*sdk.Client
	service *Service
	index   *indextest.Index
	blobs   servicetest.Blobs
	points  []points.Point

	passed, doubted atomic.Int64 // ms; the expiry clock lags by doubted
}

var app = aws.String("app")

// noon is when the rig's clock starts, in Unix ms.
var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC).UnixMilli()

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{Rig: ec2test.New(t)}
	r.Must(&fsm.RaiseLevel{Level: fsm.Level})
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), rand.Reader)
	r.NoError(err)
	env := r.Env()
	env.Rand, r.index = rand.Reader, indextest.New(t, r.Group)
	env.Clock = func() time.Time { return time.UnixMilli(noon + r.passed.Load()) }
	env.ExpiryClock = func() time.Time { return time.UnixMilli(noon + r.passed.Load() - r.doubted.Load()) }
	env.Keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: env.Clock, Rand: rand.Reader})
	r.service = New(Config{
		Env: env, Router: r.index.Elsewhere(), Blobs: &r.blobs, Charge: servicetest.NoQuota,
		PutMetrics: func(_ context.Context, all []points.Point) error { r.points = append(r.points, all...); return nil },
	})
	server := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{
			API: logsapi.API(), Handlers: logsapi.Bind(r.service), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("logs"),
		}},
	})))
	t.Cleanup(server.Close)
	r.Client = sdk.New(sdk.Options{
		Region: ec2test.Region, BaseEndpoint: &server.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider("AKIAALICE", "secret", ""),
	})
	r.ok(r.CreateLogGroup(t.Context(), &sdk.CreateLogGroupInput{LogGroupName: app}))
	return r
}

func (r *rig) ok(_ any, err error) {
	r.T.Helper()
	r.NoError(err)
}

func (r *rig) fails(code string) func(any, error) {
	return func(_ any, err error) {
		r.T.Helper()
		if refused, ok := errors.AsType[smithy.APIError](err); !ok || refused.ErrorCode() != code {
			r.T.Errorf("got %v, want %s", err, code)
		}
	}
}

func (r *rig) equal(got, want any) {
	r.T.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.T.Errorf("got %.500s,\nwant %.500s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (r *rig) streams(names ...string) {
	r.T.Helper()
	for _, name := range names {
		r.ok(r.CreateLogStream(r.T.Context(), &sdk.CreateLogStreamInput{LogGroupName: app, LogStreamName: &name}))
	}
}

// at returns an event some ms after noon.
func at(ms int64, message string) types.InputLogEvent {
	return types.InputLogEvent{Timestamp: aws.Int64(noon + ms), Message: &message}
}

func (r *rig) put(stream string, events ...types.InputLogEvent) (*sdk.PutLogEventsOutput, error) {
	return r.PutLogEvents(r.T.Context(), &sdk.PutLogEventsInput{LogGroupName: app, LogStreamName: &stream, LogEvents: events})
}

// filter returns the messages of all pages.
func (r *rig) filter(in sdk.FilterLogEventsInput) (messages []string) {
	r.T.Helper()
	in.LogGroupName = app
	for pages := sdk.NewFilterLogEventsPaginator(r.Client, &in); pages.HasMorePages(); {
		page, err := pages.NextPage(r.T.Context())
		r.NoError(err)
		for _, e := range page.Events {
			messages = append(messages, *e.Message)
		}
	}
	return messages
}

// stored returns how many blobs the index has, and of how many log groups it has records.
func (r *rig) stored() (blobs, groups int) {
	r.T.Helper()
	r.NoError(r.index.State(fsm.IndexGroupID(0)).View(func(v *fsm.View) error {
		for range fsm.KeyedBlobsFrom(v, "") {
			blobs++
		}
		for range logsfsm.LogGroupsAfter(v, "") {
			groups++
		}
		return nil
	}))
	return blobs, groups
}
