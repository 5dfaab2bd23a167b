package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// event is the part of a message that these tests read.
type event struct {
	EventName, Event string
	Records          []struct {
		EventName string
		S3        struct {
			ConfigurationID string
			Bucket          struct{ Name string }
			Object          struct {
				Key, ETag, VersionID, Sequencer string
				Size                            *int64
			}
		}
	}
}

// hook is a webhook that can go away and come back at the same address.
type hook struct {
	t    *testing.T
	addr string
	srv  *httptest.Server

	mu     sync.Mutex // guards what is below
	got    []event
	tokens []string
	refuse func(event) bool
}

func newHook(t *testing.T) *hook {
	h := &hook{t: t, addr: "127.0.0.1:0"}
	h.start()
	t.Cleanup(func() { h.srv.Close() })
	return h
}

func (h *hook) start() {
	h.t.Helper()
	l, err := net.Listen("tcp", h.addr)
	if err != nil {
		h.t.Fatal(err)
	}
	h.addr = l.Addr().String()
	h.srv = httptest.NewUnstartedServer(h)
	h.srv.Listener.Close()
	h.srv.Listener = l
	h.srv.Start()
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	raw, err := io.ReadAll(r.Body)
	var e event
	if err == nil {
		err = json.Unmarshal(raw, &e)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err != nil:
		h.t.Errorf("message %s: %v", raw, err)
	case h.refuse != nil && h.refuse(e):
		w.WriteHeader(http.StatusInternalServerError)
	default:
		h.got = append(h.got, e)
		h.tokens = append(h.tokens, r.Header.Get("Authorization"))
	}
}

// names returns "event key" of the messages without repetitions, in the order of their first arrival.
func (h *hook) names() (out []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range h.got {
		name := e.Event
		for _, r := range e.Records {
			key, err := url.QueryUnescape(r.S3.Object.Key)
			if err != nil {
				h.t.Error(err)
			}
			name = r.EventName + " " + key
		}
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

// wait returns once exactly these messages have arrived.
func (h *hook) wait(want ...string) {
	h.t.Helper()
	testcluster.Eventually(h.t, fmt.Sprintf("%d messages", len(want)), func() error {
		if got := h.names(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func s3client(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) *s3.Client {
	t.Helper()
	file, err := os.ReadFile(c.Init.Credentials)
	if err != nil {
		t.Fatal(err)
	}
	_, secret, _ := strings.Cut(string(file), "aws_secret_access_key = ")
	secret, _, _ = strings.Cut(secret, "\n")
	return s3.New(s3.Options{
		Region: testcluster.Region, BaseEndpoint: aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort)), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(c.Init.AccessKey, secret, ""),
	})
}

func addTarget(t *testing.T, n *testcluster.Node, in admin.NotificationTarget) (made admin.NotificationTarget) {
	t.Helper()
	if err := n.Admin.Do(t.Context(), "POST", "/v1/notification-targets", in, &made); err != nil {
		t.Fatal(err)
	}
	return made
}

func put(t *testing.T, c *s3.Client, bucket string, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(key)}); err != nil {
			t.Fatal(err)
		}
	}
}

// leader returns a node that leads the index group.
func leader(t *testing.T, c *testcluster.Cluster) (n *testcluster.Node) {
	t.Helper()
	testcluster.Eventually(t, "a leader of the index", func() error {
		for _, n = range c.Nodes {
			if s, err := n.Status(); err == nil && slices.ContainsFunc(s.Groups, func(g admin.Group) bool { return g.Group == "index-0" && g.State == "Leader" }) {
				return nil
			}
		}
		return fmt.Errorf("no node leads")
	})
	return n
}

func TestNotificationsArriveThoughTheLeaderAndTheWebhookGoAway(t *testing.T) {
	t.Parallel()
	c, h := testcluster.Start(t, 3), newHook(t)
	first := c.Nodes[0]
	addTarget(t, first, admin.NotificationTarget{Name: "hook", Kind: fsm.TargetWebhook, URL: "http://" + h.addr + "/x", Token: "secret"})
	cli, bucket := s3client(t, c, first), "photos"
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if _, err := cli.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &bucket, CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: testcluster.Region}}); err != nil {
		t.Fatal(err)
	}
	put(t, cli, bucket, "before.jpg")
	var accounts []admin.Account
	if err := first.Admin.Do(ctx, "GET", "/v1/accounts", nil, &accounts); err != nil {
		t.Fatal(err)
	}
	arn := "arn:aws:sqs:" + testcluster.Region + ":" + string(accounts[0].ID) + ":hook"
	_, err := cli.PutBucketNotificationConfiguration(ctx, &s3.PutBucketNotificationConfigurationInput{Bucket: &bucket, NotificationConfiguration: &types.NotificationConfiguration{
		QueueConfigurations: []types.QueueConfiguration{{
			QueueArn: &arn, Events: []types.Event{"s3:ObjectCreated:*", "s3:ObjectRemoved:*"}, Id: aws.String("jpg"),
			Filter: &types.NotificationConfigurationFilter{Key: &types.S3KeyFilter{FilterRules: []types.FilterRule{{Name: "suffix", Value: aws.String(".jpg")}}}},
		}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	put(t, cli, bucket, "a b/ü.jpg", "text.txt")
	want := []string{"s3:TestEvent", "ObjectCreated:Put a b/ü.jpg"}
	h.wait(want...)
	if h.tokens[0] != "Bearer secret" || *h.got[1].Records[0].S3.Object.Size != int64(len("a b/ü.jpg")) {
		t.Errorf("%q %+v", h.tokens, h.got[1])
	}

	h.srv.Close()
	put(t, cli, bucket, "1.jpg", "2.jpg", "3.jpg")
	var told []admin.NotificationTarget
	testcluster.Eventually(t, "messages that wait", func() error {
		if err := first.Admin.Do(ctx, "GET", "/v1/notification-targets", nil, &told); err != nil || told[0].Waiting != 3 || told[0].Problem == "" {
			return fmt.Errorf("%+v, %w", told, err)
		}
		return nil
	})
	c.AwaitVoters(t)
	gone := leader(t, c)
	gone.Stop()
	if gone == first {
		cli = s3client(t, c, c.Nodes[1])
	}
	h.start()
	put(t, cli, bucket, "4.jpg")
	if _, err := cli.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: aws.String("4.jpg")}); err != nil {
		t.Fatal(err)
	}
	for _, n := range []string{"1", "2", "3", "4"} {
		want = append(want, "ObjectCreated:Put "+n+".jpg")
	}
	h.wait(append(want, "ObjectRemoved:Delete 4.jpg")...)
	got := h.names()
	if slices.Index(got, "ObjectCreated:Put 4.jpg") > slices.Index(got, "ObjectRemoved:Delete 4.jpg") {
		t.Errorf("the messages about one object are out of order: %q", got)
	}
	gone.Start()
	gone.WaitServing()
}
