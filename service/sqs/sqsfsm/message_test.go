package sqsfsm_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/service/sqs/sqsfsm"
)

// queueModel is a queue as a list, which every step scans.
type queueModel struct {
	t     *testing.T
	group *fsmtest.Group
	r     *rand.Rand
	fifo  bool
	now   int64
	last  uint64
	all   []*sqsfsm.QueuedMessage
}

const modelQueue = sqsfsm.QueueID("queue-1")

func (q *queueModel) propose(cmd fsm.Command, allowed ...error) bool {
	q.t.Helper()
	err := q.group.Propose(q.t.Context(), cmd)
	if err != nil && !slices.ContainsFunc(allowed, func(cause error) bool { return errors.Is(err, cause) }) {
		q.t.Fatalf("%T: %v", cmd, err)
	}
	return err == nil
}

func (q *queueModel) view(fn func(*fsm.View)) {
	q.t.Helper()
	if err := q.group.View(func(v *fsm.View) error { fn(v); return nil }); err != nil {
		q.t.Fatal(err)
	}
}

func (q *queueModel) send() {
	cmd := &sqsfsm.SendMessages{Queue: modelQueue, Now: q.now, LimitMiB: fsm.NoLimit}
	for range 1 + q.r.IntN(4) {
		q.last++
		m := sqsfsm.NewMessage{Message: sqsfsm.Message{ID: sqsfsm.MessageID{byte(q.last)}, Sent: q.now, Size: 3}}
		if q.r.IntN(4) == 0 {
			m.Visible = q.now + 1 + q.r.Int64N(40)
		}
		if q.fifo {
			m.Group, m.Once = fmt.Sprint("g", q.r.IntN(4)), fmt.Sprint(q.last)
		}
		if m.Content.Data = []byte("abc"); q.r.IntN(5) == 0 {
			m.Content.Data, m.Blob = nil, &fsm.NewBlob{Ref: fsm.BlobRef{ID: fsm.BlobID{byte(q.last), byte(q.last >> 8)}, Size: 3}}
		}
		cmd.Messages, q.all = append(cmd.Messages, m), append(q.all, &sqsfsm.QueuedMessage{Message: m.Message, Seq: q.last})
	}
	q.propose(cmd)
}

// available returns what SQS's rules let a consumer receive.
func (q *queueModel) available() (seqs []uint64) {
	locked := map[string]bool{}
	for _, m := range q.all {
		locked[m.Group] = locked[m.Group] || q.fifo && m.Receipt != 0 && m.Hidden(q.now)
	}
	for _, m := range q.all {
		if m.Hidden(q.now) {
			locked[m.Group] = q.fifo
		} else if !locked[m.Group] {
			seqs = append(seqs, m.Seq)
		}
	}
	return seqs
}

func (q *queueModel) receive() {
	cmd := &sqsfsm.ReceiveMessages{
		Queue: modelQueue, Most: 1 + q.r.IntN(10), Now: q.now, Until: q.now + q.r.Int64N(30), Receipt: q.r.Uint64() | 1,
	}
	available := q.available()
	q.propose(cmd, fsm.ErrNotFound)
	var taken []sqsfsm.QueuedMessage
	q.view(func(v *fsm.View) { taken = sqsfsm.ReceivedMessages(v, modelQueue, cmd.Until, cmd.Receipt) })
	if len(taken) != min(cmd.Most, len(available)) {
		q.t.Fatalf("received %d of %v, asked for %d", len(taken), available, cmd.Most)
	}
	for _, got := range taken {
		i := slices.IndexFunc(q.all, func(m *sqsfsm.QueuedMessage) bool { return m.Seq == got.Seq })
		overtaken := func(m *sqsfsm.QueuedMessage) bool { return q.fifo && m.Group == got.Group && m.Receipt != cmd.Receipt }
		if !slices.Contains(available, got.Seq) || got.Receives != q.all[i].Receives+1 || slices.ContainsFunc(q.all[:i], overtaken) {
			q.t.Fatalf("received %+v, and %v are available", got, available)
		}
		q.all[i].Message = got.Message
	}
}

// touch deletes a received message or changes its visibility.
func (q *queueModel) touch() {
	received := slices.DeleteFunc(slices.Clone(q.all), func(m *sqsfsm.QueuedMessage) bool { return m.Receipt == 0 })
	if len(received) == 0 {
		return
	}
	m := received[q.r.IntN(len(received))]
	if q.r.IntN(3) > 0 {
		q.propose(&sqsfsm.DeleteMessages{Queue: modelQueue, Messages: []sqsfsm.MessageHandle{m.Handle()}, Now: q.now})
		q.all = slices.DeleteFunc(q.all, func(other *sqsfsm.QueuedMessage) bool { return other == m })
		return
	}
	change := sqsfsm.VisibilityChange{MessageHandle: m.Handle(), Receipt: m.Receipt, Until: q.now + q.r.Int64N(30)}
	if m.Hidden(q.now) && q.propose(&sqsfsm.HideMessages{Queue: modelQueue, Changes: []sqsfsm.VisibilityChange{change}}) {
		m.Visible = change.Until
	}
}

func TestQueuesDeliverWhatTheRulesAllowAndLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		q := &queueModel{t: t, group: fsmtest.New(t, fsm.Index), r: rand.New(rand.NewPCG(seed, 1)), fifo: seed%2 == 0, now: 1e12}
		for range 600 {
			q.now += q.r.Int64N(3)
			[]func(){q.send, q.receive, q.receive, q.touch, q.touch, q.touch, q.touch}[q.r.IntN(7)]()
			q.view(func(v *fsm.View) {
				if b := sqsfsm.BacklogOf(v, modelQueue); b.Count != int64(len(q.all)) || b.Bytes != 3*b.Count {
					t.Fatalf("seed %d: %+v for %d messages", seed, b, len(q.all))
				}
			})
		}
		for q.propose(&sqsfsm.ExpireMessages{Queue: modelQueue, Now: q.now, All: true}, fsm.ErrNotFound) {
		}
		q.view(func(v *fsm.View) {
			garbage := 0
			fsm.GarbageFrom(v, fsm.BlobID{}, func(fsm.Garbage) bool { garbage++; return true })
			if left, any := fsm.FirstStored(v); any || garbage == 0 {
				t.Errorf("seed %d: a record of %q is left, and %d blobs are garbage", seed, left, garbage)
			}
		})
	}
}

func TestAMessageThatAWrongClockHasHiddenComesBack(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * 3600_000
	q := &queueModel{t: t, group: fsmtest.New(t, fsm.Index), r: rand.New(rand.NewPCG(1, 1)), now: 1e12}
	q.send()
	q.propose(&sqsfsm.ReceiveMessages{Queue: modelQueue, Most: 10, Now: q.now + year, Until: q.now + year + 30_000, Receipt: 1})
	q.view(func(v *fsm.View) {
		if due := sqsfsm.DueLanes(v, modelQueue, q.now, 10); len(due) != len(q.all) {
			t.Errorf("%d of %d are due", len(due), len(q.all))
		}
	})
}
