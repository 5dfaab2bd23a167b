package ebs

import (
	"context"
	"fmt"
	"sync"

	"hive/fsm"
)

// hub serves a multi-attach volume that this node owns to all of its guests, and fences those that have it no more.
type hub struct {
	v    *volume
	life context.Context
	stop context.CancelFunc
	done chan struct{} // closed when all sessions have ended

	mu       sync.Mutex      // guards what follows; held while the last writes of a fenced session end
	changed  <-chan struct{} // closed when the sessions' rights must be read again; nil: at once
	sessions map[seat]*session
}

// right is what a seat may do.
type right int

const (
	noRight right = iota
	// mayRead is for a node to which the guest is moving, and for one that counts as absent. Writes wait.
	mayRead
	mayWrite
)

// rightOf returns what a seat may do with a volume that is open under a generation.
func rightOf(v *fsm.View, s seat, generation uint64) right {
	x, ok := fsm.AttachedUnder(v, s.Volume, s.Generation)
	if !ok || !x.Multi || x.Generation != generation {
		return noRight
	}
	switch i, _ := fsm.Instances.Get(v, x.Attachment.Instance); {
	case !i.Runs():
		return noRight
	case i.Node != s.Node || !fsm.IsPresent(v, s.Node):
		return mayRead
	}
	return mayWrite
}

// newHub serves a volume until it is closed or the volume fails.
func (m *Manager) newHub(v *volume) *hub {
	h := &hub{v: v, done: make(chan struct{}), sessions: map[seat]*session{}}
	h.life, h.stop = context.WithCancel(m.life)
	m.work.Go(h.run)
	return h
}

// run ends sessions that lose their right while no guest asks for anything.
func (h *hub) run() {
	defer close(h.done)
	for h.life.Err() == nil {
		h.mu.Lock()
		changed := h.fenceLocked()
		h.mu.Unlock()
		select {
		case <-changed:
		case <-h.v.dead:
			h.stop()
		case <-h.life.Done():
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.sessions {
		h.endLocked(s)
	}
}

// close ends all sessions. No write of theirs reaches the volume afterwards.
func (h *hub) close() {
	h.stop()
	<-h.done
}

// fenceLocked brings the rights of the sessions up to this node's state, and ends each session that has lost one. Every request calls it first.
// So no guest gets an answer between a change of the state and the last write of a guest that the change has fenced. The returned channel is
// closed at the next change.
func (h *hub) fenceLocked() <-chan struct{} {
	if h.changed != nil {
		select {
		case <-h.changed:
		default:
			return h.changed
		}
	}
	control := h.v.cfg.Control
	h.changed = control.Changed(fsm.Volumes, fsm.Instances, fsm.Members, fsm.HostLeases)
	now := map[seat]right{}
	err := control.View(func(v *fsm.View) error {
		for at := range h.sessions {
			now[at] = rightOf(v, at, h.v.generation)
		}
		return nil
	})
	if err != nil {
		h.v.slog.Warn("cannot read attachments; instances must reconnect", "cause", err)
		clear(now)
	}
	for at, s := range h.sessions {
		if now[at] < s.right {
			h.endLocked(s)
		} else {
			s.right = now[at]
		}
	}
	return h.changed
}

// rightNow returns a session's right, and a channel that is closed when it may have changed.
func (h *hub) rightNow(s *session) (right, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	changed := h.fenceLocked()
	return s.right, changed
}

// join begins a session. It ends the seat's earlier one first: the guest repeats its unanswered writes and then sends newer ones, which a
// write from the old connection must not overwrite.
func (h *hub) join(at seat, hangUp func()) (*session, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.life.Err() != nil {
		return nil, ErrClosed
	}
	if old := h.sessions[at]; old != nil {
		h.endLocked(old)
	}
	s := &session{device: device{h.v}, hub: h, seat: at, hangUp: hangUp, right: mayRead}
	s.life, s.stop = context.WithCancel(context.WithoutCancel(h.life)) // the hub ends it, after its connection
	h.sessions[at], h.changed = s, nil
	if h.fenceLocked(); s.right == noRight {
		return nil, fmt.Errorf("volume %s at generation %d: %w", at.Volume, at.Generation, ErrNotOwner)
	}
	return s, nil
}

// vacate ends the session at a seat, if there is one.
func (h *hub) vacate(at seat) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.sessions[at]; s != nil {
		h.endLocked(s)
	}
}

// leave ends a session whose connection has ended.
func (h *hub) leave(s *session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sessions[s.seat] == s {
		h.endLocked(s)
	}
}

func (h *hub) endLocked(s *session) {
	delete(h.sessions, s.seat)
	s.right = noRight
	s.end()
}
