package cloudtrail

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/api/s3api"
	"hive/awsd/protocol"
	"hive/fsm"
)

// change is what a handler proposes for a call.
func (r *rig) change(ctx context.Context, t *testing.T, name string) {
	t.Helper()
	user := fsm.User{Account: account, ID: fsm.EntityID("AIDA" + strings.ToUpper(name)), Name: name, Path: "/"}
	if err := r.group.Propose(ctx, &fsm.CreateUser{User: user}); err != nil {
		t.Fatal(err)
	}
}

func (r *rig) open(t *testing.T) (out []fsm.AuditEvent) {
	t.Helper()
	if err := r.View(func(v *fsm.View) error { out = fsm.OpenCalls(v, ""); return nil }); err != nil {
		t.Fatal(err)
	}
	return out
}

// A node that is killed between a change and its event loses neither: the next run of it tells what is known of the call.
func TestAChangeWhoseNodeDiedBeforeItAnsweredIsOnTheTrail(t *testing.T) {
	r := newRig(t)
	ctx, _ := r.Begin(t.Context(), createUser("bob"))
	r.change(ctx, t, "bob")
	if got := r.open(t); len(got) != 1 || got[0].Name != "CreateUser" {
		t.Fatalf("open calls %+v", got)
	}
	if err := r.abandoned(t.Context()); err != nil { // the call may yet be answered
		t.Fatal(err)
	}
	r.Record(t.Context(), createUser("carol")) // whatever was queued before it is recorded
	if got := r.events(t, alice, &cloudtrail.LookupEventsInput{}); len(got) != 1 {
		t.Fatalf("%d events while the call is under way, want carol's", len(got))
	}

	next := New(r.cfg)
	for range 2 { // looking again before the first is recorded does no harm
		if err := next.abandoned(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	next.flush(t.Context())
	got := r.events(t, alice, &cloudtrail.LookupEventsInput{})
	if len(got) != 2 {
		t.Fatalf("%d events", len(got))
	}
	for _, want := range []string{`"requestParameters":{"userName":"bob"}`, `"answer":"unknown"`, `"responseElements":null`, `"requestID":"req-1"`} {
		if text := *got[0].CloudTrailEvent; !strings.Contains(text, want) {
			t.Errorf("no %s in %s", want, text)
		}
	}
	if got := r.open(t); len(got) != 0 {
		t.Errorf("still open: %+v", got)
	}
}

func TestTheLeaderTellsOfTheCallsOfANodeThatIsLost(t *testing.T) {
	r := newRig(t)
	ctx, _ := r.Begin(t.Context(), createUser("bob"))
	r.change(ctx, t, "bob")
	cfg := r.cfg
	cfg.Node = "n-b"
	look := func(leads bool, later time.Duration) int {
		cfg.Leader = func() bool { return leads }
		cfg.Clock = func() time.Time { return r.cfg.Clock().Add(later) }
		other := New(cfg)
		if err := other.abandoned(t.Context()); err != nil {
			t.Fatal(err)
		}
		return len(other.take())
	}
	if now, follower, leader := look(true, 0), look(false, time.Hour), look(true, time.Hour); now != 0 || follower != 0 || leader != 1 {
		t.Errorf("%d are told at once, %d by a follower, %d by the leader after an hour", now, follower, leader)
	}
}

func TestAnAnsweredCallIsOnTheTrailOnce(t *testing.T) {
	r := newRig(t)
	call := createUser("bob")
	ctx, end := r.Begin(t.Context(), call)
	r.change(ctx, t, "bob")
	end()
	got := r.events(t, alice, &cloudtrail.LookupEventsInput{})
	if err := New(r.cfg).abandoned(t.Context()); err != nil {
		t.Fatal(err)
	}
	if open := r.open(t); len(open) != 0 || len(got) != 1 ||
		!strings.Contains(*got[0].CloudTrailEvent, `"responseElements":{"user":{"userName":"bob"}}`) {
		t.Errorf("open %+v, events %+v", open, got)
	}
}

// What is done to objects is not on the trail, but its events tell who asked; what reads has no origin to pay for.
func TestTheOriginOfWhatIsNotOnTheTrail(t *testing.T) {
	r := newRig(t)
	ctx, _ := r.Begin(t.Context(), &protocol.Call{Service: s3api.API().Service, Op: "PutObject", Caller: alice, Input: &s3.PutObjectInput{}})
	if o := fsm.OriginOf(ctx); o == nil || *o != (fsm.Origin{Request: "req-1", Op: "PutObject", Account: account, IP: "192.0.2.7"}) {
		t.Errorf("%+v", o)
	}
	ctx, _ = r.Begin(t.Context(), &protocol.Call{Service: s3api.API().Service, Op: "GetObject", Caller: alice, Input: &s3.GetObjectInput{}})
	if o := fsm.OriginOf(ctx); o != nil {
		t.Errorf("a read has the origin %+v", o)
	}
}

// The change has its event with it: the answer waits for nothing more, and whoever reads the trail waits instead.
func TestTheReaderWaitsForTheWholeEventAndNotTheAnswer(t *testing.T) {
	r := newRig(t)
	for i := range 20 {
		name := fmt.Sprint("user", i)
		ctx, end := r.Begin(t.Context(), createUser(name))
		r.change(ctx, t, name)
		r.down.Lock()
		answered := make(chan struct{})
		go func() { end(); close(answered) }()
		select {
		case <-answered:
		case <-time.After(patience / 2):
			t.Error("the answer waits for the control group")
		}
		r.down.Unlock()
		if got := r.events(t, alice, &cloudtrail.LookupEventsInput{}); len(got) != i+1 || !strings.Contains(*got[0].CloudTrailEvent, `"responseElements":{"user":`) {
			t.Fatalf("%d events after %d changes", len(got), i+1)
		}
	}
}

func TestAnswersWaitWhenTooManyEventsDo(t *testing.T) {
	r := newRig(t)
	call := createUser("bob")
	ctx, end := r.Begin(t.Context(), call)
	r.change(ctx, t, "bob")
	r.down.Lock()
	refused := createUser("x")
	refused.Err = protocol.Errorf(403, "AccessDenied", "no")
	for range maxQueue/2 + maxBatch { // of which one batch is on its way
		r.Record(t.Context(), refused)
	}
	answered := make(chan struct{})
	go func() { end(); close(answered) }()
	select {
	case <-answered:
		t.Error("answered while the queue fills")
	case <-time.After(100 * time.Millisecond):
	}
	r.down.Unlock()
	<-answered
}
