package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
)

const (
	pageSize = 256 // notices that are read at once
	// lookForBuckets is how often a leader without notifications to send looks whether any bucket still asks for them.
	lookForBuckets = time.Minute
)

// reader handles the notices of an index group while this node leads it.
type reader struct {
	*Notifier
	group  index.Replica
	cursor fsm.NotifyCursor // as it was recorded last; zero: it is read again
	at     uint64           // place of the last notice that was handled
	lost   uint64           // notices that were removed since the cursor was recorded
	told   time.Time        // when the cursor was recorded
	looked time.Time        // when a bucket last asked for notifications
	warned map[string]bool  // targets that do not exist

	ancestry *ancestry
	// The ancestors have handled everything that precedes the notices up to the log index cleared, at which
	// fsm.InheritedNotices was inherited.
	cleared, inherited uint64
}

func (r *reader) run(ctx context.Context) {
	pause := r.cfg.Timing.Pause
	for ctx.Err() == nil {
		// Without a cursor, no change of an object wakes the leader up.
		var asked <-chan struct{}
		tables := []fsm.AnyTable{fsm.NotifyCursors}
		if r.cursor.Rev != 0 {
			tables = append(tables, fsm.NoticeTable)
		} else {
			asked = r.cfg.Control.Changed(fsm.BucketConfigs)
		}
		changed := r.group.Changed(tables...)
		more, err := r.step(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			r.cursor = fsm.NotifyCursor{}
			if !errors.Is(err, fsm.ErrConflict) {
				r.cfg.Log.Warn("bucket notifications are delayed", "err", err)
				sleep(ctx, pause)
				pause = min(2*pause, r.cfg.Timing.Most)
			}
		case more:
		default:
			pause = r.cfg.Timing.Pause
			r.wait(ctx, changed, asked)
		}
	}
}

// wait returns when there are new notices. Before that it records the cursor, if there is anything to record.
func (r *reader) wait(ctx context.Context, changed, asked <-chan struct{}) {
	var due <-chan time.Time
	if r.at != r.cursor.Place {
		t := time.NewTimer(r.cfg.Timing.Tell)
		defer t.Stop()
		due = t.C
	}
	select {
	case <-changed:
	case <-asked:
	case <-due:
	case <-ctx.Done():
	}
}

// step handles a page of notices. more says that there is another page, or that a cursor has appeared.
func (r *reader) step(ctx context.Context) (more bool, err error) {
	if r.cursor.Rev == 0 {
		if found, err := r.begin(ctx); err != nil || !found {
			return false, err
		}
		return true, nil
	}
	var first uint64
	var page []fsm.Noticed
	err = r.group.View(func(v *fsm.View) error { first, page = fsm.NoticesAfter(v, r.at, pageSize); return nil })
	if err != nil {
		return false, err
	}
	if len(page) == 0 {
		if err := r.record(ctx, nil, ""); err != nil {
			return false, err
		}
		return false, r.rest(ctx)
	}
	if gone := first - r.at - 1; gone > 0 {
		r.lost += gone
		r.cfg.Log.Error("bucket notifications lost: delivery fell too far behind", "changes", gone)
	}
	later, why, err := r.handle(ctx, page)
	if err != nil || ctx.Err() != nil {
		return false, err
	}
	r.at = first + uint64(len(page)) - 1
	return true, r.record(ctx, later, why)
}

// begin reads the cursor, if the group has one. If a bucket asks for notifications but there is none, the request that has configured the
// bucket was interrupted, and begin completes it.
func (r *reader) begin(ctx context.Context) (found bool, err error) {
	if err := r.group.ReadIndex(ctx); err != nil {
		return false, err
	}
	read := func() error {
		return r.group.View(func(v *fsm.View) error { r.cursor, found = fsm.NotifyCursorOf(v); return nil })
	}
	if err := read(); err != nil {
		return false, err
	}
	if !found {
		if asked, err := r.asksAny(ctx); err != nil || !asked {
			return false, err
		}
		if err := r.group.Propose(ctx, &fsm.NeedNotices{Now: r.cfg.Clock().UnixMilli()}); err != nil {
			return false, err
		}
		if err := read(); err != nil {
			return false, err
		}
	}
	r.at, r.lost, r.told, r.looked = r.cursor.Place, 0, r.cfg.Clock(), r.cfg.Clock()
	return found, nil
}

// asksAny reports whether any bucket asks for notifications.
func (r *reader) asksAny(ctx context.Context) (asks bool, err error) {
	if err := r.cfg.Control.ReadIndex(ctx); err != nil {
		return false, err
	}
	err = r.cfg.Control.View(func(v *fsm.View) error {
		for key := range fsm.BucketConfigs.From(v, "") {
			if _, operation, _ := key.Split(); operation == Operation {
				asks = true
				break
			}
		}
		return nil
	})
	return asks, err
}

// record proposes the cursor, at once if messages have to wait, and otherwise now and then.
func (r *reader) record(ctx context.Context, later []fsm.Postponed, why string) error {
	now := r.cfg.Clock()
	if len(later) == 0 && (r.at == r.cursor.Place || now.Sub(r.told) < r.cfg.Timing.Tell) {
		return nil
	}
	cmd := &fsm.HandleNotices{From: r.cursor.Place, To: r.at, Lost: r.lost, Now: now.UnixMilli(), Later: later, Why: why}
	if err := r.group.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("record delivery progress: %w", err)
	}
	r.told, r.lost = now, 0
	return r.group.View(func(v *fsm.View) error { r.cursor, _ = fsm.NotifyCursorOf(v); return nil })
}

// rest removes the cursor if no bucket asks for notifications any more.
func (r *reader) rest(ctx context.Context) error {
	if now := r.cfg.Clock(); now.Sub(r.looked) < lookForBuckets {
		return nil
	}
	r.looked = r.cfg.Clock()
	var rev uint64 // read before the configurations: see fsm.NeedNotices
	if err := r.group.View(func(v *fsm.View) error { c, _ := fsm.NotifyCursorOf(v); rev = c.Rev; return nil }); err != nil {
		return err
	}
	if asked, err := r.asksAny(ctx); err != nil || asked {
		return err
	}
	err := r.group.Propose(ctx, &fsm.ForgetNotices{Rev: rev})
	r.cursor = fsm.NotifyCursor{}
	return err
}

// handle sends the messages that buckets ask for, and returns those that have to wait.
func (r *reader) handle(ctx context.Context, page []fsm.Noticed) (later []fsm.Postponed, why string, err error) {
	work, err := r.asked(ctx, page)
	if err != nil || len(work) == 0 {
		return nil, "", err
	}
	r.looked = r.cfg.Clock()
	earlier, err := r.awaitAncestors(ctx, page[len(page)-1].Index)
	if err != nil {
		return nil, "", err
	}
	waiting := map[string]bool{}
	if err := r.group.View(func(v *fsm.View) error {
		for name, todo := range work {
			b, _ := fsm.NotifyBacklogs.Get(v, name)
			waiting[name] = b.Waiting > 0 ||
				slices.ContainsFunc(todo.messages, func(m message) bool { return earlier.has(name, m.order) })
		}
		return nil
	}); err != nil {
		return nil, "", err
	}
	short, cancel := context.WithTimeoutCause(ctx, r.cfg.Timing.Page, errLate)
	defer cancel()
	var mu sync.Mutex // guards later and why
	var all supervise.WaitGroup
	for _, name := range slices.Sorted(maps.Keys(work)) {
		all.Go(func() {
			todo := work[name]
			d := &delivery{fates: make([]fate, len(todo.messages))}
			if !waiting[name] { // newer messages must not overtake those that wait
				d = r.deliver(short, todo.target, todo.messages)
			}
			mu.Lock()
			defer mu.Unlock()
			for i, m := range todo.messages {
				if d.fates[i] != taken {
					later = append(later, fsm.Postponed{Target: name, Order: m.order, Body: m.body})
				}
			}
			if d.first != nil && ctx.Err() == nil {
				why = reason(d.first)
				r.cfg.Log.Warn("notification target is not accepting messages; queuing them", "target", name, "err", d.first)
			}
		})
	}
	all.Wait()
	return later, why, ctx.Err()
}

// awaitAncestors waits until the ancestors have handled the notices that precede this group's up to a log index, and
// returns what they have postponed. One wait covers all present notices, so a running split does not limit the rate.
func (r *reader) awaitAncestors(ctx context.Context, upTo uint64) (undelivered, error) {
	cleared, inherited := r.cleared, r.inherited
	if upTo > cleared {
		err := r.group.View(func(v *fsm.View) error { cleared, inherited = v.Index(), fsm.InheritedNotices(v); return nil })
		if err != nil {
			return nil, err
		}
	}
	for ctx.Err() == nil {
		earlier, handled, err := r.ancestry.check(ctx, inherited)
		if err != nil {
			return nil, err
		}
		if handled {
			r.cleared, r.inherited = cleared, inherited
			return earlier, nil
		}
		sleep(ctx, r.cfg.Timing.Tell/2)
	}
	return nil, ctx.Err()
}

// errand is what a page has for one target.
type errand struct {
	target   fsm.NotificationTarget
	messages []message
}

// asked returns the messages that buckets ask for, by the name of their target.
func (r *reader) asked(ctx context.Context, page []fsm.Noticed) (map[string]*errand, error) {
	out, rules := map[string]*errand{}, map[string][]Rule{}
	return out, r.cfg.Control.View(func(v *fsm.View) error {
		for i := range page {
			n := &page[i]
			event, name := eventOf(n), n.Detail["bucket.name"]
			if event == "" || name == "" {
				continue
			}
			known, ok := rules[name]
			if !ok {
				known = r.rulesOf(ctx, v, n.Account, fsm.BucketName(name))
				rules[name] = known
			}
			for j := range known {
				// A message that panics is dropped, because a retry would block the notifications of all buckets.
				err := supervise.Guard(ctx, worker, func() error { return r.add(v, out, n, event, &known[j]) })
				if _, panicked := errors.AsType[*supervise.Panic](err); err != nil && !panicked {
					return err
				}
			}
		}
		return nil
	})
}

// rulesOf returns the rules of a bucket that an account owns.
func (r *reader) rulesOf(ctx context.Context, v *fsm.View, owner fsm.AccountID, name fsm.BucketName) []Rule {
	key := fsm.NewBucketConfigKey(name, Operation, "")
	config, ok := fsm.BucketConfigs.Get(v, key)
	if !ok || config.Owner != owner { // the bucket was created again by another account
		return nil
	}
	var rules []Rule
	var err error
	current := fsm.BucketConfigs.Revision(r.cfg.Control, key)
	supervise.Do(ctx, supervise.Record("notifications of bucket", name, config.Rev, current), func() {
		rules, err = r.cfg.Rules(config)
	})
	if err != nil {
		r.cfg.Log.Error("cannot read bucket notification configuration", "bucket", name, "err", err)
	}
	return rules
}

// add adds the message about a change for a rule, if the rule asks for it and its target may be used.
func (r *reader) add(v *fsm.View, to map[string]*errand, n *fsm.Noticed, event string, rule *Rule) error {
	if !rule.Wants(event, n.Detail["object.key"]) {
		return nil
	}
	target, ok := r.targetNamed(v, rule.ARN)
	if !ok {
		target, ok = r.targetNamed(v, rule.Target)
	}
	if !ok || target.Account != "" && target.Account != n.Account {
		if !r.warned[rule.Target] {
			r.warned[rule.Target] = true
			r.cfg.Log.Warn("notifications dropped: the target does not exist", "bucket", n.Detail["bucket.name"], "target", rule.Target)
		}
		return nil
	}
	m, err := render(r.cfg.Region, n, event, rule)
	if err != nil {
		return err
	}
	if to[target.Name] == nil {
		to[target.Name] = &errand{target: target}
	}
	to[target.Name].messages = append(to[target.Name].messages, m)
	return nil
}
