package raftnode

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// status is what became of a proposal, as the leader knows. The numbers cross between nodes.
type status uint8

const (
	isRecorded  status = 1 // in the log and applied on the leader; the command may have been refused
	isRefused   status = 2 // certainly not in the log: try the leader of the moment
	isUnknown   status = 3
	isInvalid   status = 4 // certainly not in the log: the leader cannot decode it
	isForgotten status = 5 // sent again so late that the leader does not know any more
)

// verdict is a leader's answer to a proposal.
type verdict struct {
	status   status
	index    uint64
	code     uint8  // of fsm.Error; 0 when the command was recorded without refusal
	resource string // of fsm.Error, or why the proposal is invalid
}

func (v verdict) refusal() error {
	if v.code == 0 {
		return nil
	}
	return fsm.DecodeError(v.code, v.resource)
}

// outgoing is a proposal on its way to the log, and its verdict once done is closed.
type outgoing struct {
	id      proposalID
	entry   []byte
	done    chan struct{}
	verdict verdict
}

func newOutgoing(id proposalID, entry []byte) *outgoing {
	return &outgoing{id: id, entry: entry, done: make(chan struct{})}
}

func (o *outgoing) settle(v verdict) {
	o.verdict = v
	close(o.done)
}

// remember is how long the leader of a term knows which proposals it has accepted: longer than anyone
// sends one again (resendFor).
const remember = 10 * time.Second

// inbox is where the leader accepts proposals: each once in its term, however often it is sent.
type inbox struct {
	raft  *raft.Raft
	disk  *disk
	class fsm.Class
	// leads is told the term before anything is appended in it.
	leads func(term uint64)

	mu     sync.Mutex // guards what is below
	term   uint64
	young  map[proposalID]*outgoing
	old    map[proposalID]*outgoing
	turned time.Time         // when young became old
	floors map[uint64]uint64 // run of a node -> highest number that was forgotten

	queue     []queued // for the next round
	recorders int      // goroutines that have a round under way
	recorded  uint64   // the term in which the last of them began: a new term waits for nothing of an old one
}

// queued is a proposal and the term for which it was accepted.
type queued struct {
	*outgoing
	term uint64
}

// accept takes proposals for term and sees to their verdicts. It answers what to wait for, in their order:
// for one that was accepted before, the earlier.
func (b *inbox) accept(term uint64, items []*outgoing) []*outgoing {
	now, leads := leadingTerm(b.raft)
	if !leads || now != term || b.disk.trouble() != nil {
		for _, o := range items {
			o.settle(verdict{status: isRefused})
		}
		return items
	}
	b.leads(term)
	out, fresh := b.take(term, items)
	b.enqueue(term, fresh)
	return out
}

// enqueue has proposals recorded after those that are under way. One that this version cannot decode would stop every node.
func (b *inbox) enqueue(term uint64, items []*outgoing) {
	valid := make([]queued, 0, len(items))
	for _, o := range items {
		if _, err := fsm.DecodeCommand(b.class, o.entry); err != nil {
			o.settle(verdict{status: isInvalid, resource: err.Error()})
		} else {
			valid = append(valid, queued{o, term})
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, valid...)
	if len(b.queue) > 0 && (b.recorders == 0 || b.recorded != term) || len(b.queue) >= maxBatch {
		b.recorders, b.recorded = b.recorders+1, term
		go b.record(b.dequeueLocked()) // ends with leadership, or with raft
	}
}

// dequeueLocked takes all that waits.
func (b *inbox) dequeueLocked() []queued {
	all := b.queue
	b.queue = nil
	return all
}

func (b *inbox) take(term uint64, items []*outgoing) (out, fresh []*outgoing) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term != b.term || b.young == nil {
		b.term, b.turned = term, time.Now()
		b.young, b.old = make(map[proposalID]*outgoing), make(map[proposalID]*outgoing)
		b.floors = make(map[uint64]uint64)
	}
	if time.Since(b.turned) > remember {
		b.turn()
	}
	for _, o := range items {
		have, ok := b.young[o.id]
		if !ok {
			have, ok = b.old[o.id]
		}
		switch {
		case ok:
			o = have
		case o.id.number <= b.floors[o.id.run]:
			o.settle(verdict{status: isForgotten})
		default:
			b.young[o.id] = o
			fresh = append(fresh, o)
		}
		out = append(out, o)
	}
	return out, fresh
}

func (b *inbox) turn() {
	for id := range b.old {
		b.floors[id.run] = max(b.floors[id.run], id.number)
	}
	b.old, b.young, b.turned = b.young, make(map[proposalID]*outgoing), time.Now()
}

// record appends proposals to the log, and then those that have come meanwhile. A round costs syncs, messages and a transaction on
// every node, whether it has one entry or many. So the next round begins when this one is applied, or when it is full.
func (b *inbox) record(round []queued) {
	for len(round) > 0 {
		futures := make([]raft.ApplyFuture, len(round))
		for i, q := range round {
			futures[i] = b.raft.ApplyLog(raft.Log{Data: q.entry, Extensions: encodeTag(q.id, q.term)}, 0)
		}
		for i, q := range round {
			q.settle(verdictOf(futures[i]))
			q.entry = nil // remembered by its id alone
		}
		b.mu.Lock()
		if round = b.dequeueLocked(); len(round) == 0 {
			b.recorders--
		}
		b.mu.Unlock()
	}
}

func verdictOf(f raft.ApplyFuture) verdict {
	err := f.Error()
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return verdict{status: isRefused} // raft answers these before it appends
	}
	if err != nil {
		return verdict{status: isUnknown}
	}
	answer, _ := f.Response().(error)
	refusal := (*fsm.Error)(nil)
	switch {
	case answer == nil:
		return verdict{status: isRecorded, index: f.Index()}
	case errors.As(answer, &refusal):
		v := verdict{status: isRecorded, index: f.Index()}
		v.code, v.resource = refusal.Encode()
		return v
	case errors.Is(answer, errVoid):
		return verdict{status: isRefused}
	default: // the machine has stopped
		return verdict{status: isUnknown}
	}
}
