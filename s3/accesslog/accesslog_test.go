package accesslog

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/fsm/fsmtest"
)

const account = "123456789012"

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func TestALineHasTheFieldsOfAWS(t *testing.T) {
	id := fsm.AccountID(account).Canonical()
	get := protocol.Served{
		Began: noon, Took: 70 * time.Millisecond, First: 10 * time.Millisecond, ID: "3E57427F33A59F07", Op: "GetObject", Bucket: "b", Key: "a b/ü.jpg",
		Method: "GET", URI: `/b/a%20b/%C3%BC.jpg?versionId=v1`, Proto: "HTTP/1.1", Host: "s3.example:9000", Version: "v1", Status: 200, Sent: 5, Size: 7, Cipher: "TLS_AES_128_GCM_SHA256",
		Caller: principal.Caller{
			Account: account, ARN: "arn:aws:iam::123456789012:user/alice", SourceIP: "192.0.2.3", TLS: "1.3", UserAgent: "aws \"cli\"\n",
			Signing: principal.Signing{Place: "REST-HEADER", Version: "AWS4-HMAC-SHA256"},
		},
	}
	denied := protocol.Served{Began: noon, Op: "GetBucketLogging", Bucket: "b", Method: "GET", URI: "/b?logging", Proto: "HTTP/1.1", Status: 403, Code: "AccessDenied", Sent: 243, Size: -1, Caller: principal.Caller{Anonymous: true}}
	for _, c := range []struct {
		s    protocol.Served
		want string
	}{
		{get, id + ` b [01/Mar/2026:12:00:00 +0000] 192.0.2.3 arn:aws:iam::123456789012:user/alice 3E57427F33A59F07 REST.GET.OBJECT a+b/%C3%BC.jpg ` +
			`"GET /b/a%20b/%C3%BC.jpg?versionId=v1 HTTP/1.1" 200 - 5 7 70 10 "-" "aws %22cli%22%0A" v1 3E57427F33A59F07 SigV4 TLS_AES_128_GCM_SHA256 AuthHeader s3.example:9000 TLSv1.3 - -`},
		{denied, id + ` b [01/Mar/2026:12:00:00 +0000] - - - REST.GET.LOGGING_STATUS - "GET /b?logging HTTP/1.1" 403 AccessDenied 243 - 1 1 "-" "-" - - - - - - - - -`},
	} {
		if got := line(account, &c.s); got != c.want+"\n" {
			t.Errorf("got  %swant %s", got, c.want)
		}
	}
}

func TestLinesHideTheSecretsOfPresignedURLs(t *testing.T) {
	for uri, want := range map[string]string{
		"/b/k?X-Amz-Expires=60&X-Amz-Signature=c0ffee&X-Amz-Security-Token=t0ken": "/b/k?X-Amz-Expires=60&X-Amz-Signature=HIDDEN&X-Amz-Security-Token=HIDDEN",
		"/b/k?AWSAccessKeyId=A&Signature=c0%3D&Expires=1":                         "/b/k?AWSAccessKeyId=A&Signature=HIDDEN&Expires=1",
		"/b/signature=x": "/b/signature=x",
	} {
		if got := masked(uri); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestOperationsHaveTheNamesOfAWS(t *testing.T) {
	for want, s := range map[string]protocol.Served{
		"REST.GET.VERSIONING":           {Method: "GET", Op: "GetBucketVersioning"},
		"REST.PUT.OBJECT_TAGGING":       {Method: "PUT", Op: "PutObjectTagging"},
		"REST.GET.LIFECYCLE":            {Method: "GET", Op: "GetBucketLifecycleConfiguration"},
		"REST.COPY.PART":                {Method: "PUT", Op: "UploadPartCopy"},
		"REST.POST.MULTI_OBJECT_DELETE": {Method: "POST", Op: "DeleteObjects"},
		"REST.GET.PUBLIC_ACCESS_BLOCK":  {Method: "GET", Op: "GetPublicAccessBlock"},
		"REST.GET.OBJECT":               {Method: "GET", Key: "k"},
		"REST.HEAD.BUCKET":              {Method: "HEAD"},
		"WEBSITE.GET.OBJECT":            {Method: "GET", Site: true, Op: "GetObject"},
	} {
		if got := operation(&s); got != want {
			t.Errorf("%s %s: %s, want %s", s.Method, s.Op, got, want)
		}
	}
}

// rig is a Writer whose deliveries the test answers.
type rig struct {
	*Writer
	control   *fsmtest.Group
	delivered chan Batch
	answers   chan error
}

func start(t *testing.T, target Target, every time.Duration) *rig {
	t.Helper()
	r := &rig{control: fsmtest.New(t, fsm.Control), delivered: make(chan Batch), answers: make(chan error)}
	r.Writer = New(Config{
		Region: "eu-west-1", Control: r.control, Every: every, Clock: func() time.Time { return noon }, Rand: rand.Reader, Log: slog.New(slog.DiscardHandler),
		Read: func(fsm.BucketConfig) (Target, error) { return target, nil },
		Deliver: func(_ context.Context, b Batch) error {
			r.delivered <- b
			return <-r.answers
		},
	})
	if err := r.control.Propose(t.Context(), &fsm.CreateAccount{Account: fsm.Account{ID: account}}); err != nil {
		t.Fatal(err)
	}
	if err := r.control.Propose(t.Context(), &fsm.CreateBucket{Name: "b", Owner: account}); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rig) run(t *testing.T) (end func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	return func() {
		t.Helper()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// log sets a configuration of the bucket and waits until the Writer knows it.
func (r *rig) log(t *testing.T) {
	t.Helper()
	var cmd fsm.Command
	if err := r.control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.BucketConfigs.Save(d, fsm.NewBucketConfigKey("b", Operation, ""), fsm.BucketConfig{Owner: account})
		cmd = d.Command()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := r.control.Propose(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
	for !r.Wants("b") {
		if t.Context().Err() != nil {
			t.Fatal("the log does not begin")
		}
		time.Sleep(time.Millisecond)
	}
}

func request(key string) protocol.Served {
	return protocol.Served{Began: noon.Add(-24 * time.Hour), Bucket: "b", Key: key, Method: "GET"}
}

func TestLinesAreDeliveredAndTriedAgain(t *testing.T) {
	r := start(t, Target{Owner: account, Bucket: "logs", Prefix: "log/"}, 10*time.Millisecond)
	end := r.run(t)
	r.Note(request("too-early"))
	r.log(t)
	r.Note(request("one"))
	if b := <-r.delivered; b.Source != "b" || b.Target != "logs" || b.Owner != account || strings.Count(string(b.Text), "\n") != 1 || !strings.Contains(string(b.Text), " one ") ||
		!regexp.MustCompile(`^log/2026-03-01-12-00-00-[0-9A-F]{16}$`).MatchString(b.Key) {
		t.Errorf("delivered %+v", b)
	}
	r.Note(request("two"))
	r.answers <- errors.New("no quorum")
	if b := <-r.delivered; !strings.Contains(string(b.Text), " one ") || !strings.Contains(string(b.Text), " two ") || strings.Index(string(b.Text), " one ") > strings.Index(string(b.Text), " two ") {
		t.Errorf("delivered again %s", b.Text)
	}
	r.Note(request("three"))
	r.answers <- ErrRefused
	if b := <-r.delivered; strings.Contains(string(b.Text), " two ") || !strings.Contains(string(b.Text), " three ") {
		t.Errorf("after a refusal came %s", b.Text)
	}
	r.answers <- nil
	end()
}

func TestFullLogsAndTheLastLinesAreDeliveredAtOnce(t *testing.T) {
	r := start(t, Target{Owner: account, Bucket: "logs", Prefix: "p-", Partitioned: true, ByEvent: true}, time.Hour)
	end := r.run(t)
	r.log(t)
	long := strings.Repeat("k", 1000)
	for range fullAt / 1000 {
		r.Note(request(long))
	}
	b := <-r.delivered
	if len(b.Text) < fullAt || !regexp.MustCompile(`^p-123456789012/eu-west-1/b/2026/02/28/2026-02-28-00-00-00-[0-9A-F]{16}$`).MatchString(b.Key) {
		t.Errorf("delivered %d bytes as %s", len(b.Text), b.Key)
	}
	r.answers <- nil
	r.Note(request("last"))
	go func() {
		if b := <-r.delivered; !strings.Contains(string(b.Text), " last ") {
			t.Errorf("the last delivery is %s", b.Text)
		}
		r.answers <- nil
	}()
	end()
}

func TestWaitingLinesHaveALimit(t *testing.T) {
	w := New(Config{})
	p := pile{source: "b"}
	w.keep(p, []byte("oldest\n"+strings.Repeat("x", maxKept)+"\nlast\n"))
	if got := w.open[p].String(); got != "last\n" {
		t.Errorf("%d bytes are kept", len(got))
	}
}
