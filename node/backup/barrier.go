package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
)

// Barrier blocks this node's proposals while a backup takes its snapshot. It expires, so the loss of the requesting
// node blocks nobody. The zero value is open.
type Barrier struct {
	until atomic.Pointer[chan struct{}] // nil or closed: nothing is held

	mu   sync.Mutex // guards stop
	stop func()
}

// barrierTimeout is how long changes wait at most.
const barrierTimeout = time.Second

func (b *Barrier) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stop != nil {
		b.stop()
	}
	until := make(chan struct{})
	b.stop = sync.OnceFunc(func() { close(until) })
	b.until.Store(&until)
	time.AfterFunc(barrierTimeout, b.stop)
}

func (b *Barrier) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stop != nil {
		b.stop()
	}
	b.stop = nil
	b.until.Store(nil)
}

// Wait returns once nothing is held.
func (b *Barrier) Wait() {
	if until := b.until.Load(); until != nil {
		<-*until
	}
}

// raiseBarriers blocks proposals on all live members. An older or unreachable member is no failure, because the states
// are compared anyway.
func (m *Manager) raiseBarriers(ctx context.Context) (release func()) {
	m.broadcastBarrier(ctx, http.MethodPost)
	return func() { m.broadcastBarrier(context.WithoutCancel(ctx), http.MethodDelete) }
}

func (m *Manager) broadcastBarrier(ctx context.Context, method string) {
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	var others []fsm.NodeID
	err := m.cfg.Control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if id != m.cfg.Node && m.cfg.Alive(id) {
				others = append(others, id)
			}
		}
		return nil
	})
	if err != nil {
		m.cfg.Log.Debug("cannot list members for a backup", "err", err)
	}
	if method == http.MethodPost {
		m.cfg.Barrier.begin()
	} else {
		m.cfg.Barrier.end()
	}
	var work supervise.WaitGroup
	for _, id := range others {
		work.Go(func() {
			if err := m.sendBarrier(ctx, method, id); err != nil {
				m.cfg.Log.Info("cannot place a backup hold on a member", "node", id, "err", err)
			}
		})
	}
	work.Wait()
}

func (m *Manager) sendBarrier(ctx context.Context, method string, to fsm.NodeID) error {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+string(to)+"/hold", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := m.cfg.Client.Do(req)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s", resp.Status)
	}
	return errors.Join(err, resp.Body.Close())
}

// serveBarrier raises or lowers the barrier for another member.
func (m *Manager) serveBarrier(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		m.cfg.Barrier.begin()
	} else {
		m.cfg.Barrier.end()
	}
	w.WriteHeader(http.StatusOK)
}
