package notify

import (
	"context"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
)

const (
	batchSize = 128   // waiting messages that are sent before their removal is proposed
	maxHeld   = 1_000 // objects that are held back, before the others wait too
)

// keepEmptying works on the backlogs of an index group, each by itself.
func (n *Notifier) keepEmptying(ctx context.Context, g index.Replica, older *ancestry) {
	var mu sync.Mutex // guards busy
	busy := map[string]bool{}
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	for ctx.Err() == nil {
		changed := g.Changed(fsm.NotifyBacklogs)
		names, err := waiting(g)
		if err != nil {
			n.cfg.Log.Warn("cannot read queued notifications", "err", err)
			sleep(ctx, n.cfg.Timing.Pause)
			continue
		}
		mu.Lock()
		for _, name := range names {
			if busy[name] {
				continue
			}
			busy[name] = true
			b := &backlog{Notifier: n, group: g, ancestry: older, name: name, held: map[string]hold{}}
			work.Go(func() {
				b.empty(ctx, func() bool { // under the lock, so that no new message is overlooked
					mu.Lock()
					defer mu.Unlock()
					busy[name] = b.waits()
					return !busy[name]
				})
			})
		}
		mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// waiting returns the names of the targets with a backlog.
func waiting(g index.Replica) (names []string, err error) {
	err = g.View(func(v *fsm.View) error {
		for name, b := range fsm.NotifyBacklogs.From(v, "") {
			if b.Waiting > 0 {
				names = append(names, name)
			}
		}
		return nil
	})
	return names, err
}

// backlog sends the messages that wait for a target.
type backlog struct {
	*Notifier
	group    index.Replica
	ancestry *ancestry
	name     string
	held     map[string]hold // objects whose next message the target has refused
}

// hold keeps the messages of an object back for a while, so that the others are not kept waiting by them.
type hold struct {
	until time.Time
	pause time.Duration
}

// waits reports whether messages wait for the target, or whether that is not known.
func (b *backlog) waits() (waits bool) {
	err := b.group.View(func(v *fsm.View) error {
		x, _ := fsm.NotifyBacklogs.Get(v, b.name)
		waits = x.Waiting > 0
		return nil
	})
	return waits || err != nil
}

// empty works until done returns true or ctx ends.
func (b *backlog) empty(ctx context.Context, done func() bool) {
	pause := b.cfg.Timing.Pause
	for ctx.Err() == nil {
		news := b.group.Changed(fsm.NotifyBacklogs)
		x, err := b.read(ctx)
		down := false
		if err == nil {
			down, err = b.settle(ctx, x)
		}
		switch {
		case ctx.Err() != nil:
		case err != nil || down:
			if err != nil {
				b.cfg.Log.Warn("cannot deliver queued notifications; will retry", "target", b.name, "err", err)
			}
			b.rest(ctx, pause, nil)
			pause = min(2*pause, b.cfg.Timing.Most)
		case done():
			return
		case len(x.messages)+len(x.old) == 0: // all that wait are held back
			b.rest(ctx, b.cfg.Timing.Pause, news)
		default:
			pause = b.cfg.Timing.Pause
		}
	}
}

// rest waits, but no longer than until there is news or the target has changed: an operator may have corrected its address.
func (b *backlog) rest(ctx context.Context, pause time.Duration, news <-chan struct{}) {
	t := time.NewTimer(pause)
	defer t.Stop()
	select {
	case <-t.C:
	case <-news:
	case <-b.cfg.Control.Changed(fsm.NotificationTargets):
	case <-ctx.Done():
	}
}

// batch is a part of a backlog.
type batch struct {
	target   fsm.NotificationTarget
	exists   bool // the target exists
	numbers  []uint64
	messages []message
	old      []uint64 // messages that have waited too long
	why      string   // as it is recorded
}

// read returns the next messages to send.
func (b *backlog) read(ctx context.Context) (x batch, err error) {
	if err := b.cfg.Control.View(func(v *fsm.View) error {
		x.target, x.exists = b.targetNamed(v, b.name)
		return nil
	}); err != nil {
		return x, err
	}
	var known fsm.NotifyBacklog
	var inherited uint64
	if err := b.group.View(func(v *fsm.View) error {
		known, _ = fsm.NotifyBacklogs.Get(v, b.name)
		x.why, inherited = known.Why, fsm.InheritedNotices(v)
		return nil
	}); err != nil {
		return x, err
	}
	// The reader has awaited the ancestors before it postponed a message. So their backlogs have all undelivered
	// predecessors of the messages below known.Next.
	earlier, _, err := b.ancestry.check(ctx, inherited)
	if err != nil {
		return x, err
	}
	now := b.cfg.Clock()
	err = b.group.View(func(v *fsm.View) error {
		for number, m := range fsm.WaitingFor(v, b.name) {
			held, is := b.held[m.Order]
			if number >= known.Next || len(x.messages)+len(x.old) == batchSize || !is && len(b.held) >= maxHeld {
				break
			}
			switch {
			case !x.exists || now.Sub(time.UnixMilli(m.At)) > b.cfg.Timing.Keep:
				x.old = append(x.old, number)
				delete(b.held, m.Order)
			case now.Before(held.until), earlier.has(b.name, m.Order):
			default:
				x.numbers, x.messages = append(x.numbers, number), append(x.messages, message{m.Order, m.Body})
			}
		}
		return nil
	})
	return x, err
}

// settle sends a batch and removes what was taken. down says that the target does not answer, or accepts nothing.
func (b *backlog) settle(ctx context.Context, x batch) (down bool, err error) {
	cmd := &fsm.SettleMessages{Target: b.name, Drop: x.old, Why: x.why, Now: b.cfg.Clock().UnixMilli(), Forget: !x.exists}
	if len(x.messages) > 0 {
		d := b.deliver(ctx, x.target, x.messages)
		down, cmd.Why = d.down, ""
		if d.first != nil {
			cmd.Why = reason(d.first)
		}
		for i, m := range x.messages {
			switch d.fates[i] {
			case taken:
				cmd.Taken = append(cmd.Taken, x.numbers[i])
				delete(b.held, m.order)
			case refused:
				pause := min(max(2*b.held[m.order].pause, b.cfg.Timing.Pause), b.cfg.Timing.Most)
				b.held[m.order] = hold{b.cfg.Clock().Add(pause), pause}
			default:
			}
		}
	}
	if len(cmd.Drop) > 0 {
		b.cfg.Log.Error("notifications dropped: the target did not accept them in time or no longer exists", "target", b.name, "messages", len(cmd.Drop))
	}
	if len(cmd.Taken)+len(cmd.Drop) == 0 && cmd.Why == x.why || ctx.Err() != nil && len(cmd.Taken) == 0 {
		return down, nil
	}
	// What the target has taken is recorded even if this node has just ceased to lead.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.cfg.Timing.Send)
	defer cancel()
	return down, b.group.Propose(ctx, cmd)
}
