// Package notify delivers S3's event notifications: messages about changes of objects, to the targets that the buckets' configurations name.
// The leader of each index group reads the group's notices (fsm.Notice) and sends what buckets ask for. No request waits for it.
//
// It never decides whether a configuration is valid, and it sends only to targets that an operator has added, and to
// the queues and topics of a bucket's owner.
package notify

import (
	"context"
	"log/slog"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
)

// Operation sets the notifications of a bucket, and is the name of its configuration (see fsm.BucketConfig).
const Operation = "PutBucketNotificationConfiguration"

// Control is the control group.
type Control interface {
	View(fn func(*fsm.View) error) error
	ReadIndex(ctx context.Context) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Config holds the dependencies of a Notifier.
type Config struct {
	Region  string
	Control Control
	Router  *index.Router
	// Rules returns what a bucket's configuration asks for.
	Rules func(fsm.BucketConfig) ([]Rule, error)
	// Open decrypts a secret of a target.
	Open  func(sealed []byte, context string) ([]byte, error)
	Send  SendFunc
	Clock func() time.Time
	Log   *slog.Logger

	Timing Timing
}

// Timing has defaults for fields that are zero.
type Timing struct {
	Page  time.Duration // how long targets have for the messages of a page, before these wait while others go on; 2 s
	Send  time.Duration // how long a target has for one message; 10 s
	Tell  time.Duration // how long a cursor stays behind what was sent; 1 s
	Pause time.Duration // the first pause after a failure; 1 s
	Most  time.Duration // the longest pause; 1 min
	Keep  time.Duration // how long a message waits before it is dropped; 3 days
}

func (t *Timing) fill() {
	for _, f := range []struct {
		at *time.Duration
		by time.Duration
	}{
		{&t.Page, 2 * time.Second}, {&t.Send, 10 * time.Second}, {&t.Tell, time.Second},
		{&t.Pause, time.Second}, {&t.Most, time.Minute}, {&t.Keep, 72 * time.Hour},
	} {
		if *f.at == 0 {
			*f.at = f.by
		}
	}
}

// Notifier delivers notifications from one node.
type Notifier struct {
	cfg     Config
	senders senders
}

// New returns a Notifier. Nothing starts before Run.
func New(cfg Config) *Notifier {
	cfg.Timing.fill()
	return &Notifier{cfg: cfg, senders: newSenders(cfg)}
}

// Run works for the index groups that this node leads until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	defer n.senders.close()
	return n.cfg.Router.RunOnReplicas(ctx, func(ctx context.Context, g index.Replica) error {
		n.follow(ctx, g)
		return nil
	})
}

// worker is the name under which the supervisor reports panics.
const worker = "s3-notifications"

// follow works for a group whenever this node leads it.
func (n *Notifier) follow(ctx context.Context, g index.Replica) {
	for ctx.Err() == nil {
		changed := g.LeaderChanged()
		term, end := context.WithCancel(ctx)
		var work supervise.WaitGroup
		if g.IsLeader() {
			older := &ancestry{Notifier: n, group: g.ID()}
			read := func(ctx context.Context) {
				(&reader{Notifier: n, group: g, ancestry: older, warned: map[string]bool{}}).run(ctx)
			}
			retry := func(ctx context.Context) { n.keepEmptying(ctx, g, older) }
			work.Go(func() { supervise.Loop(term, worker, read) })
			work.Go(func() { supervise.Loop(term, worker, retry) })
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
		end()
		work.Wait()
	}
}

// sleep waits until d has passed or ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// Test sends a test message to a target and returns why the target has not taken it, if so.
func (n *Notifier) Test(ctx context.Context, target fsm.NotificationTarget) error {
	body, err := TestEvent(n.cfg.Clock(), "", "")
	if err != nil {
		return err
	}
	return n.Send(ctx, target, body)
}

// Send sends one message to a target and returns why the target has not taken it, if so.
func (n *Notifier) Send(ctx context.Context, target fsm.NotificationTarget, body []byte) error {
	return n.deliver(ctx, target, []message{{body: body}}).first
}
