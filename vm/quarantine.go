package vm

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
)

// worker is the name under which the supervisor reports panics.
const worker = "vm-agent"

var errQuarantined = errors.New("the instance is quarantined on its node: see `hive status`")

// unlessQuarantined calls handle, or waits briefly if the instance is quarantined. Its guest keeps running meanwhile.
// Any change of the instance's record releases it, so a guest that belongs to another node is still fenced.
func (g *guest) unlessQuarantined(ctx context.Context, handle func()) {
	current := fsm.Instances.Revision(g.a.cfg.Control, g.id)
	rev, err := current()
	if err != nil {
		g.complain(err)
	}
	if supervise.Do(ctx, supervise.Record("instance", g.id, rev, current), handle) {
		return
	}
	// The panic may have left these inconsistent. The next step adopts the guest from its files, as a new daemon does.
	g.release()
	g.st, g.proc, g.tpm, g.open = nil, nil, nil, false
	g.set("")
	select {
	case o := <-g.errands:
		o.done <- errQuarantined
	case <-g.wake:
	case <-time.After(retry):
	case <-ctx.Done():
	}
}
