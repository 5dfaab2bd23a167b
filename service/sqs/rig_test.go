package sqs

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/sqsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/index"
	"hive/index/indextest"
	"hive/internal/seal"
	"hive/service/cloudwatch/points"
	"hive/service/iam/actions"
	"hive/service/kms/keystore"
	"hive/service/servicetest"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// rig permits everything. Package node tests permissions and KMS keys.
type rig struct {
	*ec2test.Rig
	*sdk.Client
	endpoint string
	service  *Service
	sweeper  *sweeper
	index    *indextest.Index
	blobs    servicetest.Blobs
	metrics  map[string]float64 // the latest of each name

	passed, doubted atomic.Int64 // ms; the expiry clock lags by doubted
	lowOnSpace      atomic.Bool
}

func newRig(t *testing.T) *rig {
	return newRigAt(t, func(x *indextest.Index) *index.Router { return x.Router })
}

func newRigAt(t *testing.T, router func(*indextest.Index) *index.Router) *rig {
	t.Parallel()
	r := &rig{Rig: ec2test.New(t), metrics: map[string]float64{}}
	r.Must(&fsm.RaiseLevel{Level: fsm.Level})
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), rand.Reader)
	r.NoError(err)
	env, start := r.Env(), time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	env.Rand, r.index = rand.Reader, indextest.New(t, r.Group)
	env.Clock = func() time.Time { return start.Add(time.Duration(r.passed.Load()) * time.Millisecond) }
	env.ExpiryClock = func() time.Time { return env.Clock().Add(-time.Duration(r.doubted.Load()) * time.Millisecond) }
	env.Keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: env.Clock, Rand: rand.Reader})
	store := messages.New(messages.Config{
		Control: r.Group, Keys: env.Keys, Router: router(r.index), Blobs: &r.blobs, Clock: env.Clock, Rand: rand.Reader, Log: env.Log,
		Room: func([]fsm.NodeID) (int64, bool) { return 16 << 20, r.lowOnSpace.Load() }, Charge: servicetest.NoQuota,
	})
	var watching sync.WaitGroup
	watching.Go(func() { r.NoError(store.Watcher().Run(t.Context())) })
	t.Cleanup(watching.Wait)
	r.service = New(Config{
		Env: env, Messages: store,
		Authorize: func(context.Context, *principal.Caller, string, any) error { return nil },
		MayUseKey: func(context.Context, *principal.Caller, principal.KeyUse) (bool, error) { return true, nil },
		PutMetrics: func(_ context.Context, all []points.Point) error {
			for _, p := range all {
				r.metrics[p.Series.Name] = p.Set.Sum
			}
			return nil
		},
	})
	r.sweeper = &sweeper{Service: r.service}
	server := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{
			API: sqsapi.API(), Handlers: sqsapi.Bind(r.service),
			Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("sqs"),
		}},
	})))
	t.Cleanup(server.Close)
	r.endpoint = server.URL
	r.Client = sdk.New(sdk.Options{
		Region: ec2test.Region, BaseEndpoint: &server.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider("AKIAALICE", "secret", ""),
	})
	return r
}

func (r *rig) wait(d time.Duration) { r.passed.Add(d.Milliseconds()) }

func (r *rig) ok(_ any, err error) {
	r.T.Helper()
	r.NoError(err)
}

// fails expects an error code, without the prefix that some have.
func (r *rig) fails(code string) func(any, error) {
	return func(_ any, err error) {
		r.T.Helper()
		refused, ok := errors.AsType[smithy.APIError](err)
		if !ok || strings.TrimPrefix(refused.ErrorCode(), "AWS.SimpleQueueService.") != code {
			r.T.Errorf("got %v, want %s", err, code)
		}
	}
}

func (r *rig) equal(got, want string) {
	r.T.Helper()
	if got != want {
		r.T.Errorf("got %.200q, want %.200q", got, want)
	}
}

func pairs(all ...string) map[string]string {
	out := map[string]string{}
	for i := 0; i < len(all); i += 2 {
		out[all[i]] = all[i+1]
	}
	return out
}

// testQueue is a client of one queue.
type testQueue struct {
	*rig
	name string
	url  *string
}

func (r *rig) create(name string, attributes ...string) testQueue {
	r.T.Helper()
	if strings.HasSuffix(name, ".fifo") {
		attributes = append(attributes, "FifoQueue", "true", "ContentBasedDeduplication", "true")
	}
	out, err := r.CreateQueue(r.T.Context(), &sdk.CreateQueueInput{QueueName: &name, Attributes: pairs(attributes...)})
	r.NoError(err)
	return testQueue{r, name, out.QueueUrl}
}

func (q testQueue) record() *sqsfsm.Queue {
	x, err := q.service.byName(fsm.AccountID(ec2test.Alice.Account), q.name)
	q.NoError(err)
	return x
}

func (q testQueue) arn() string { return q.service.arn(q.record()) }

// send sends each body. In a FIFO queue, its first letter is its group.
func (q testQueue) send(bodies ...string) {
	q.T.Helper()
	for _, body := range bodies {
		in := &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: &body}
		if group := body[:1]; strings.HasSuffix(q.name, ".fifo") {
			in.MessageGroupId = &group
		}
		q.ok(q.SendMessage(q.T.Context(), in))
	}
}

// expect receives up to most messages, and checks their bodies.
func (q testQueue) expect(most int32, bodies ...string) []types.Message {
	q.T.Helper()
	out, err := q.ReceiveMessage(q.T.Context(), &sdk.ReceiveMessageInput{
		QueueUrl: q.url, MaxNumberOfMessages: most, MessageSystemAttributeNames: []types.MessageSystemAttributeName{"All"},
	})
	q.NoError(err)
	var got []string
	for _, m := range out.Messages {
		got = append(got, *m.Body)
	}
	if strings.Join(got, " ") != strings.Join(bodies, " ") {
		q.T.Fatalf("%s: received %.30q, want %.30q", q.name, got, bodies)
	}
	return out.Messages
}

func (q testQueue) delete(m types.Message) (any, error) {
	return q.DeleteMessage(q.T.Context(), &sdk.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: m.ReceiptHandle})
}

func (q testQueue) hide(m types.Message, seconds int32) (any, error) {
	return q.ChangeMessageVisibility(q.T.Context(), &sdk.ChangeMessageVisibilityInput{
		QueueUrl: q.url, ReceiptHandle: m.ReceiptHandle, VisibilityTimeout: seconds,
	})
}

func (q testQueue) set(attributes ...string) (any, error) {
	return q.SetQueueAttributes(q.T.Context(), &sdk.SetQueueAttributesInput{QueueUrl: q.url, Attributes: pairs(attributes...)})
}

func (q testQueue) attributes() map[string]string {
	q.T.Helper()
	out, err := q.GetQueueAttributes(q.T.Context(), &sdk.GetQueueAttributesInput{
		QueueUrl: q.url, AttributeNames: []types.QueueAttributeName{"All"},
	})
	q.NoError(err)
	return out.Attributes
}

// counts checks "VISIBLE IN-FLIGHT DELAYED".
func (q testQueue) counts(want string) {
	q.T.Helper()
	a := q.attributes()
	q.equal(a[countPrefix]+" "+a[countPrefix+"NotVisible"]+" "+a[countPrefix+"Delayed"], want)
}

func (r *rig) sweep() {
	r.T.Helper()
	r.NoError(r.sweeper.pass(r.T.Context()))
}
