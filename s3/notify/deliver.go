package notify

import (
	"context"
	"errors"
	"hash/fnv"
	"strings"
	"sync"

	"hive/fsm"
	"hive/internal/supervise"
)

const (
	lanes     = 16  // messages that are on their way to a target at the same time
	maxReason = 300 // bytes
)

var (
	// errRefused means that the target has answered, but does not accept the message.
	errRefused = errors.New("the target rejected the message")
	errLate    = errors.New("the target did not respond in time")
)

// fate is what has become of a message.
type fate uint8

const (
	untried fate = iota // or not known
	taken
	refused
)

// delivery is an attempt to send messages to a target.
type delivery struct {
	*Notifier
	to       sender
	messages []message
	fates    []fate
	giveUp   context.CancelFunc

	mu             sync.Mutex // guards what is below
	first          error
	taken, refused int
	down           bool // the target does not answer, or accepts nothing
}

// deliver sends messages to a target. Those of the same object are sent in order, and none of them after one that was not taken. If the target
// does not answer or accepts nothing, deliver gives up early.
func (n *Notifier) deliver(ctx context.Context, target fsm.NotificationTarget, messages []message) *delivery {
	d := &delivery{Notifier: n, messages: messages, fates: make([]fate, len(messages))}
	if d.to, d.first = n.senders.to(target); d.first != nil {
		d.down = true
		return d
	}
	ctx, d.giveUp = context.WithCancel(ctx)
	defer d.giveUp()
	var all supervise.WaitGroup
	for _, lane := range spread(messages) {
		all.Go(func() { d.run(ctx, lane) })
	}
	all.Wait()
	return d
}

// run sends the messages with the given positions, one after the other.
func (d *delivery) run(ctx context.Context, lane []int) {
	held := map[string]bool{}
	for _, i := range lane {
		m := &d.messages[i]
		if held[m.order] {
			continue
		}
		if ctx.Err() != nil {
			d.note(context.Cause(ctx))
			return
		}
		err := supervise.Guard(ctx, worker, func() error { return d.send(ctx, m) })
		d.note(err)
		switch {
		case err == nil:
			d.fates[i] = taken
		case errors.Is(err, errRefused):
			d.fates[i] = refused
			held[m.order] = true
		default:
			return
		}
	}
}

func (d *delivery) send(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeoutCause(ctx, d.cfg.Timing.Send, errLate)
	defer cancel()
	err := d.to.send(ctx, m)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// note counts the outcome of a message, and ends the delivery if the target is down.
func (d *delivery) note(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		d.taken++
		return
	case errors.Is(err, errRefused):
		d.refused++
		d.down = d.down || d.taken == 0 && d.refused >= lanes
	default:
		d.down = true
	}
	if d.first == nil {
		d.first = err
	}
	if d.down {
		d.giveUp()
	}
}

// spread distributes messages so that those of the same object stay together and in order. It returns their positions.
func spread(messages []message) [][]int {
	out := make([][]int, min(lanes, len(messages)))
	for i := range messages {
		h := fnv.New32a()
		h.Write([]byte(messages[i].order)) // never fails
		lane := int(h.Sum32() % uint32(len(out)))
		out[lane] = append(out[lane], i)
	}
	return out
}

// reason returns the text of an error for a record.
func reason(err error) string {
	text := strings.ToValidUTF8(err.Error(), "?")
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "")
	}
	return text
}
