package node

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

// hold keeps this node's changes back while a backup reads the states of all groups. It ends by itself, so a node that asked for it and is
// lost stops nobody.
type hold struct {
	until atomic.Pointer[chan struct{}] // nil or closed: nothing is held

	mu   sync.Mutex // guards stop
	stop func()
}

// holdFor is how long changes wait at most.
const holdFor = time.Second

func (h *hold) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stop != nil {
		h.stop()
	}
	until := make(chan struct{})
	h.stop = sync.OnceFunc(func() { close(until) })
	h.until.Store(&until)
	time.AfterFunc(holdFor, h.stop)
}

func (h *hold) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stop != nil {
		h.stop()
	}
	h.stop = nil
	h.until.Store(nil)
}

// wait returns once nothing is held.
func (h *hold) wait() {
	if until := h.until.Load(); until != nil {
		<-*until
	}
}

// admitEntry lets a log entry pass once no backup holds it back, if all members can read it.
func (n *Node) admitEntry(entry []byte) error {
	n.held.wait()
	return n.readable(entry)
}

// holdAll has all living members keep their changes back, and returns what releases them. A member that does not do so, because it is of an
// older version or does not answer, is no failure: the states are compared anyway.
func (n *Node) holdAll(ctx context.Context) (release func()) {
	n.tellHold(ctx, http.MethodPost)
	return func() { n.tellHold(context.WithoutCancel(ctx), http.MethodDelete) }
}

func (n *Node) tellHold(ctx context.Context, method string) {
	ctx, cancel := context.WithTimeout(ctx, holdFor)
	defer cancel()
	var others []fsm.NodeID
	err := n.control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if id != n.cfg.Node && n.alive(id) {
				others = append(others, id)
			}
		}
		return nil
	})
	if err != nil {
		n.log.Debug("members for a backup", "err", err)
	}
	if method == http.MethodPost {
		n.held.begin()
	} else {
		n.held.end()
	}
	var work supervise.WaitGroup
	for _, id := range others {
		work.Go(func() {
			if err := n.askHold(ctx, method, id); err != nil {
				n.log.Info("a member does not wait for the backup", "node", id, "err", err)
			}
		})
	}
	work.Wait()
}

func (n *Node) askHold(ctx context.Context, method string, to fsm.NodeID) error {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+string(to)+"/hold", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := n.port.Client().Do(req)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s", resp.Status)
	}
	return errors.Join(err, resp.Body.Close())
}

// serveHold begins or ends a hold for another member.
func (n *Node) serveHold(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		n.held.begin()
	} else {
		n.held.end()
	}
	w.WriteHeader(http.StatusOK)
}
