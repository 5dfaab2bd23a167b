package sns

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	sqssdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/snsapi"
	"hive/awsd/api/sqsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/index/indextest"
	"hive/internal/mailer"
	"hive/internal/seal"
	"hive/service"
	"hive/service/iam/actions"
	"hive/service/kms/keystore"
	"hive/service/servicetest"
	"hive/service/sns/snsfsm"
	"hive/service/sqs"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// rig permits everything, and delivers only when a test says so. Package node tests permissions and the dispatcher.
type rig struct {
	*ec2test.Rig
	*sdk.Client
	service *Service
	queues  *sqssdk.Client
	mail    mailer.Server

	passed           atomic.Int64 // ms
	queuesDown, full atomic.Bool
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{Rig: ec2test.New(t)}
	r.Must(&fsm.RaiseLevel{Level: fsm.Level})
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), rand.Reader)
	r.NoError(err)
	env, start := r.Env(), time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	env.Clock = func() time.Time { return start.Add(time.Duration(r.passed.Load()) * time.Millisecond) }
	env.ExpiryClock, env.Rand, env.Sealer = env.Clock, rand.Reader, box
	env.Keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: env.Clock, Rand: rand.Reader})
	store := messages.New(messages.Config{
		Control: r.Group, Keys: env.Keys, Router: indextest.New(t, r.Group).Router, Clock: env.Clock, Rand: rand.Reader,
		Log: env.Log, Room: func([]fsm.NodeID) (int64, bool) { return 0, r.full.Load() }, Charge: servicetest.NoQuota,
	})
	queues := sqsapi.Bind(sqs.New(sqs.Config{Env: env, Messages: store}))
	var server *httptest.Server
	r.service = New(Config{
		Env: env, Messages: store, SQS: service.Client{Handlers: queues, Authorize: r.reachQueues}, Dial: dialLoopback,
		Endpoint: func() string { return server.URL },
		Mail:     &mailer.Mailer{Server: func() (mailer.Server, error) { return r.mail, nil }},
	})
	needs := actions.New(ec2test.Region, r.Group.View, permissions, sqs.New(sqs.Config{}).Definition().Permissions)
	server = httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{
			{API: snsapi.API(), Handlers: snsapi.Bind(r.service), Access: needs.Access("sns"), Pages: r.service},
			{API: sqsapi.API(), Handlers: queues, Access: needs.Access("sqs")},
		},
	})))
	t.Cleanup(server.Close)
	cfg := aws.Config{
		Region: ec2test.Region, BaseEndpoint: &server.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider("AKIAALICE", "secret", ""),
	}
	r.Client, r.queues = sdk.NewFromConfig(cfg), sqssdk.NewFromConfig(cfg)
	return r
}

func (r *rig) reachQueues(context.Context, *principal.Caller, string, any) error {
	if r.queuesDown.Load() {
		return protocol.InDoubt()
	}
	return nil
}

// dialLoopback reaches only the servers of the tests.
func dialLoopback(ctx context.Context, _ fsm.AccountID, host string, port uint16) (net.Conn, error) {
	if host != "127.0.0.1" {
		return nil, os.ErrPermission
	}
	return new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprint(host, ":", port))
}

// deliverAfter lets time pass, and does all work that is then due.
func (r *rig) deliverAfter(d time.Duration) {
	r.T.Helper()
	r.passed.Add(d.Milliseconds())
	r.drain(snsfsm.TopicPrefix, r.service.fanOut)
	r.drain(snsfsm.SubscriptionPrefix, r.service.deliverDue)
}

func (r *rig) drain(prefix string, handle func(context.Context, sqsfsm.QueueID) (bool, error)) {
	r.T.Helper()
	all, err := r.service.cfg.Messages.Survey(r.T.Context(), prefix)
	r.NoError(err)
	for _, stats := range all {
		for more := true; more; r.NoError(err) {
			more, err = handle(r.T.Context(), stats.Queue)
		}
	}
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
		r.T.Errorf("got %.300v, want %.300v", got, want)
	}
}

func pairs(all ...string) map[string]string {
	out := map[string]string{}
	for i := 0; i < len(all); i += 2 {
		out[all[i]] = all[i+1]
	}
	return out
}

func (r *rig) topic(name string, attributes ...string) *string {
	r.T.Helper()
	if strings.HasSuffix(name, ".fifo") {
		attributes = append(attributes, "FifoTopic", "true", "ContentBasedDeduplication", "true")
	}
	out, err := r.CreateTopic(r.T.Context(), &sdk.CreateTopicInput{Name: &name, Attributes: pairs(attributes...)})
	r.NoError(err)
	return out.TopicArn
}

func (r *rig) queue(name string) (arn string) {
	r.T.Helper()
	in := &sqssdk.CreateQueueInput{QueueName: &name, Attributes: pairs("FifoQueue", fmt.Sprint(strings.HasSuffix(name, ".fifo")))}
	r.ok(r.queues.CreateQueue(r.T.Context(), in))
	return sqsfsm.QueueARN(ec2test.Region, ec2test.AliceID, name)
}

func (r *rig) subscribe(topic *string, protocol, endpoint string, attributes ...string) (*sdk.SubscribeOutput, error) {
	return r.Subscribe(r.T.Context(), &sdk.SubscribeInput{
		TopicArn: topic, Protocol: &protocol, Endpoint: &endpoint, Attributes: pairs(attributes...), ReturnSubscriptionArn: true,
	})
}

func (r *rig) publish(topic *string, bodies ...string) {
	r.T.Helper()
	for _, body := range bodies {
		in := &sdk.PublishInput{TopicArn: topic, Message: &body}
		if strings.HasSuffix(*topic, ".fifo") {
			in.MessageGroupId = aws.String("g")
		}
		r.ok(r.Publish(r.T.Context(), in))
	}
}

// take receives and deletes the messages of a queue.
func (r *rig) take(queue string) []sqstypes.Message {
	r.T.Helper()
	out, err := r.queues.ReceiveMessage(r.T.Context(), &sqssdk.ReceiveMessageInput{
		QueueUrl: &queue, MaxNumberOfMessages: 10, MessageAttributeNames: []string{"All"},
	})
	r.NoError(err)
	for _, m := range out.Messages {
		r.ok(r.queues.DeleteMessage(r.T.Context(), &sqssdk.DeleteMessageInput{QueueUrl: &queue, ReceiptHandle: m.ReceiptHandle}))
	}
	return out.Messages
}

func (r *rig) expect(queue string, bodies ...string) {
	r.T.Helper()
	var got []string
	for _, m := range r.take(queue) {
		got = append(got, *m.Body)
	}
	r.equal(got, bodies)
}

// open follows a link without a signature, and returns the status.
func (r *rig) open(link string) int {
	r.T.Helper()
	answer, err := http.Get(link)
	r.NoError(err)
	r.NoError(answer.Body.Close())
	return answer.StatusCode
}
