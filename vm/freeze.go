package vm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/vm/qemu"
	"hive/vm/qga"
)

const (
	agentTime  = 5 * time.Second  // for the guest agent's first response, and for a thaw
	freezeTime = 20 * time.Second // for the guest's hooks and flushes, including the wait for other snapshots
	frozenTime = 10 * time.Second // after which the guest is thawed although the snapshot is not taken yet
	thawEvery  = 10 * time.Second // between attempts, so that a silent agent does not occupy the guest's goroutine
)

// AskToFreeze has a node freeze the file systems of a guest until thaw is called, ctx ends or frozenTime has passed.
// It does nothing for a guest without a guest agent. base is the scheme and host of the node's Handler.
func AskToFreeze(ctx context.Context, client *http.Client, base string, id fsm.InstanceID) (thaw func(), err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() {
		if err != nil {
			cancel(nil)
		}
	}()
	defer time.AfterFunc(freezeTime, func() { cancel(context.DeadlineExceeded) }).Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/instance/"+string(id)+"/freeze", http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	// 0.2.0 has no such route, and its guests have no channel for an agent.
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNotFound {
		text, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
		return nil, errors.Join(fmt.Errorf("%s: %s", base, strings.TrimSpace(string(text))), err, resp.Body.Close())
	}
	return func() {
		cancel(nil)
		resp.Body.Close() //nolint:errcheck // only read
	}, nil
}

// handleFreeze sends the response's header when the guest is frozen, and thaws it when the request ends. The loss of
// the requesting daemon therefore thaws it too.
func (a *Agent) handleFreeze(w http.ResponseWriter, r *http.Request) {
	frozen, ended := make(chan struct{}), make(chan error, 1)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	supervise.Go(ctx, worker, func() { ended <- a.freeze(ctx, fsm.InstanceID(r.PathValue("id")), frozen) })
	select {
	case <-ctx.Done():
	case err := <-ended:
		if err != nil {
			refuse(w, err)
		}
	case <-frozen:
		if err := http.NewResponseController(w).Flush(); err != nil {
			a.cfg.Log.Debug("cannot confirm a freeze", "err", err) // the client has gone
			return
		}
		select {
		case <-ctx.Done():
		case <-ended:
		}
	}
}

// freeze freezes a guest that has an agent, closes frozen, and waits until ctx ends. The guest's next step thaws it.
func (a *Agent) freeze(ctx context.Context, id fsm.InstanceID, frozen chan<- struct{}) error {
	g, err := a.running(id)
	if err != nil {
		return err
	}
	if _, open, err := g.agentPort(ctx); !open {
		return err
	}
	select {
	case g.freezes <- struct{}{}:
		defer func() { <-g.freezes }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return a.ask(ctx, id, func(ctx context.Context, g *guest) error {
		if err := g.freeze(ctx); err != nil {
			return err
		}
		close(frozen)
		if pause(ctx, frozenTime); ctx.Err() == nil {
			g.log.Warn("thawing file systems before the snapshot is confirmed; it may be only crash-consistent")
		}
		return nil
	})
}

// agentPort reports whether the guest has the agent's port, and has opened it. It does not wait for the guest.
func (g *guest) agentPort(ctx context.Context) (exists, open bool, err error) {
	var devices []struct {
		Label string `json:"label"`
		Open  bool   `json:"frontend-open"`
	}
	if err := g.execute(ctx, "query-chardev", nil, &devices); err != nil {
		return false, false, err
	}
	for _, d := range devices {
		if d.Label == qemu.AgentChannel {
			return true, d.Open, nil
		}
	}
	return false, false, nil
}

func (g *guest) freeze(ctx context.Context) error {
	if g.st == nil || g.st.Arriving {
		return ErrNotRunning
	}
	dialing, cancel := context.WithTimeout(ctx, agentTime)
	defer cancel()
	agent, err := qga.Dial(dialing, g.agentSocket())
	if err != nil {
		return err
	}
	defer agent.Close() //nolint:errcheck // nothing is buffered
	g.st.Frozen, g.thawFailed = true, time.Time{}
	if err := g.save(); err != nil {
		return err
	}
	freezing, cancel := context.WithTimeout(ctx, freezeTime)
	defer cancel()
	count, err := agent.Freeze(freezing)
	if err == nil {
		g.log.Info("file systems frozen", "count", count)
	}
	return err
}

// thaw thaws a guest that may be frozen. It is repeated, also by later daemons, until the guest agent confirms it.
func (g *guest) thaw(ctx context.Context) error {
	if !g.st.Frozen || time.Since(g.thawFailed) < thawEvery {
		return nil
	}
	if err := g.connect(ctx); err != nil {
		return err
	}
	if _, open, err := g.agentPort(ctx); !open {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, agentTime)
	defer cancel()
	agent, err := qga.Dial(ctx, g.agentSocket())
	if err == nil {
		_, err = agent.Thaw(ctx)
		err = errors.Join(err, agent.Close())
	}
	if err != nil {
		if g.thawFailed.IsZero() {
			g.log.Warn("cannot thaw file systems; will retry", "err", err)
		}
		g.thawFailed = time.Now()
		return nil
	}
	g.log.Info("file systems thawed")
	g.st.Frozen = false
	return g.save()
}
