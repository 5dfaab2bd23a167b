package events

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hive/fsm"
)

// NATS servers forward messages to each other without acknowledging them. So after each page, the publisher sends a
// question on the same path, and every serving node answers from its own server. An answer shows that everything before
// the question has arrived there. The publisher does not wait again for a server that did not answer until that server
// does. It then sends again what the server may have missed.

// syncSubject is the subject of the publisher's questions. An answer contains the node and the number of the question.
// Tenants cannot see this subject.
const syncSubject = "hive-sync"

// cohort is the state of the other servers in one session of the publisher.
type cohort struct {
	s       *session
	inbox   string
	answers *nats.Subscription
	seq     uint64             // number of the last question
	asked   map[uint64]cursors // what had been sent before each of the last two questions
	peers   map[fsm.NodeID]*peer
}

type peer struct {
	has    cursors // events that it has certainly received
	behind bool    // it did not answer, so the publisher does not wait for it
	vain   int     // how many times it connected but still did not answer
}

// maxVain is how many times in a row the publisher waits for a server that connects but does not answer.
const maxVain = 5

// turnstile lets other servers connect to this one only between two pages. It reports them to the publisher, which asks
// what they have before it continues. So no server starts to receive in the middle of a page.
type turnstile struct {
	mu   sync.Mutex          // also held while a page is being sent
	came map[fsm.NodeID]bool // servers that connected since the last look
}

func (t *turnstile) pass(id fsm.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.came[id] = true
}

// turned reports whether any server has connected since the last look.
func (t *turnstile) turned() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.came) > 0
}

// passed reports whether a server has connected since the last look.
func (t *turnstile) passed(id fsm.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.came[id]
}

func (t *turnstile) look() map[fsm.NodeID]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer func() { t.came = map[fsm.NodeID]bool{} }()
	return t.came
}

func newCohort(s *session) (*cohort, error) {
	c := &cohort{s: s, inbox: nats.NewInbox(), peers: map[fsm.NodeID]*peer{}, asked: map[uint64]cursors{}}
	var err error
	c.answers, err = s.conn.SubscribeSync(c.inbox)
	return c, err
}

// greet finds out which servers can be reached. It marks the others as behind, because their clients miss what is sent
// now.
func (c *cohort) greet(ctx context.Context) error {
	if err := c.ask(ctx, c.s.sent); err != nil {
		return err
	}
	missing := c.s.others()
	c.meet(missing)
	return c.listen(ctx, func() bool { return len(missing) > 0 }, func(id fsm.NodeID, _ uint64) {
		delete(missing, id)
		if p := c.peers[id]; p != nil {
			p.behind = false
		}
	})
}

// meet adds new servers. They are behind until they answer.
func (c *cohort) meet(alive map[fsm.NodeID]bool) {
	for id := range alive {
		if c.peers[id] == nil {
			c.peers[id] = &peer{has: maps.Clone(c.asked[c.seq]), behind: true}
		}
	}
}

func (c *cohort) ask(ctx context.Context, sent cursors) error {
	c.seq++
	c.asked[c.seq] = maps.Clone(sent)
	delete(c.asked, c.seq-2)
	return c.repeat(ctx)
}

// repeat sends the last question again, because a server that it did not reach may have connected since.
func (c *cohort) repeat(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if err := c.s.conn.PublishRequest(syncSubject, c.inbox, []byte(strconv.FormatUint(c.seq, 10))); err != nil {
		return err
	}
	return c.s.conn.FlushWithContext(ctx)
}

// confirm returns once all reachable servers have received what was sent. again has the cursors from which to send
// again, for servers that are back.
func (c *cohort) confirm(ctx context.Context, sent cursors) (again cursors, err error) {
	alive, came := c.s.others(), c.s.turnstile.look()
	maps.Copy(alive, came) // a server connects before gossip reports it alive
	maps.DeleteFunc(c.peers, func(id fsm.NodeID, _ *peer) bool { return !alive[id] })
	c.meet(alive)
	if err := c.ask(ctx, sent); err != nil {
		return nil, err
	}
	waiting := map[fsm.NodeID]bool{}
	for id, p := range c.peers {
		if came[id] && p.vain < maxVain || !p.behind {
			waiting[id] = true
		}
		p.behind = p.behind || came[id] // messages that were sent before its new connection may be lost
	}
	err = c.listen(ctx, func() bool { return len(waiting) > 0 }, func(id fsm.NodeID, seq uint64) {
		p := c.peers[id]
		has, recent := c.asked[seq]
		switch {
		case p == nil || !recent || came[id] && seq != c.seq:
		case p.behind: // any answer shows that the server can be reached again
			p.behind, p.vain = false, 0
			delete(waiting, id)
			again = lower(again, p.has)
			c.s.cfg.Log.Info("NATS server is reachable; sending missed events", "node", id)
		case seq == c.seq:
			if !c.s.turnstile.passed(id) { // otherwise it may have received the question but not the messages before it
				p.has = has
			}
			delete(waiting, id)
		}
	})
	for id := range waiting {
		p := c.peers[id]
		p.behind = true
		if came[id] {
			p.vain++
		}
		c.s.cfg.Log.Warn("NATS server is not responding; missed events will be sent when it recovers", "node", id)
	}
	return again, err
}

// repeats is how many times a question is sent within the time for its answers.
const repeats = 40

// listen passes answers to heard until more returns false or the time is over. It always processes the answers that
// have arrived already.
func (c *cohort) listen(ctx context.Context, more func() bool, heard func(fsm.NodeID, uint64)) error {
	deadline := time.Now().Add(c.s.cfg.Timing.Sync)
	for {
		wait := time.Nanosecond
		if more() {
			wait = max(wait, min(time.Until(deadline), c.s.cfg.Timing.Sync/repeats))
		}
		m, err := c.answers.NextMsg(wait)
		if errors.Is(err, nats.ErrTimeout) {
			if !more() || !time.Now().Before(deadline) {
				return nil
			}
			err = c.repeat(ctx)
			if err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		node, text, ok := strings.Cut(string(m.Data), " ")
		seq, err := strconv.ParseUint(text, 10, 64)
		if !ok || err != nil || fsm.NodeID(node) == c.s.cfg.Node {
			continue
		}
		heard(fsm.NodeID(node), seq)
	}
}

func (c *cohort) someBehind() bool {
	for _, p := range c.peers {
		if p.behind {
			return true
		}
	}
	return false
}

// floor returns the cursors up to which all servers have certainly received everything.
func (c *cohort) floor(sent cursors) cursors {
	out := maps.Clone(sent)
	for _, p := range c.peers {
		if p.behind {
			out = lower(out, p.has)
		}
	}
	return out
}

// lower returns the lower of two cursors for each Raft group. nil is higher than any cursor. If one of them lacks a
// group, nothing of that group was sent.
func lower(a, b cursors) cursors {
	if a == nil {
		return maps.Clone(b)
	}
	out := cursors{}
	for id, at := range a {
		out[id] = min(at, b[id])
	}
	for id := range b {
		out[id] = min(a[id], b[id])
	}
	return out
}

// keepAnswering answers the publisher's questions, on whatever node it runs, from this node's server.
func (b *Bridge) keepAnswering(ctx context.Context) {
	for ctx.Err() == nil {
		if err := b.answer(ctx); err != nil && ctx.Err() == nil {
			b.cfg.Log.Debug("NATS: cannot subscribe to publisher requests", "err", err)
		}
		b.pause(ctx)
	}
}

func (b *Bridge) answer(ctx context.Context) error {
	conn, closed, err := b.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Subscribe(syncSubject, func(m *nats.Msg) {
		if err := m.Respond(fmt.Appendf(nil, "%s %s", b.cfg.Node, m.Data)); err != nil {
			b.cfg.Log.Debug("NATS: cannot reply to the publisher", "err", err)
		}
	})
	if err != nil {
		return err
	}
	select {
	case <-closed:
		return errClosed
	case <-ctx.Done():
		return nil
	}
}
