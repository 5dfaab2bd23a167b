package vm

import (
	"context"
	"time"

	"hive/fsm"
)

const (
	probeEvery = 10 * time.Second
	// A guest fails its status check after so many probes without a reply.
	missesOnline  = 4
	missesBooting = 60 // if it has sent nothing since its boot
)

// statusCheck is what the agent knows of a guest's health. A boot or a reset starts a new one.
type statusCheck struct {
	status runState   // QEMU's
	probed time.Time  // when the last probe began
	result chan probe // nil: no probe is under way
	sent   *uint64    // the packets on the tap before this boot; nil: not known yet
	online bool       // the guest has used its network
	misses int        // consecutive probes without a reply
	passed bool       // the last probe had a reply
}

// probe is a result of Config.Reach.
type probe struct {
	replied bool
	sent    uint64
	err     error
}

func (c *statusCheck) note(p probe) {
	if c.sent == nil {
		c.sent = &p.sent
	}
	if c.misses++; p.replied || !c.online && p.sent > *c.sent {
		c.online, c.misses = true, 0
	}
	c.passed = p.replied
}

// failure returns why the guest fails its status check, or "".
func (c *statusCheck) failure() string {
	switch {
	case c.status.stalled():
		return "QEMU has stopped the guest: " + string(c.status)
	case c.misses >= missesBooting || c.online && c.misses >= missesOnline:
		return "the guest does not respond to ARP requests"
	}
	return ""
}

// checkStatus probes a running guest in the background, and records when it fails or passes its status check.
func (g *guest) checkStatus(ctx context.Context, r record) error {
	c := &g.check
	if r.State != fsm.InstanceRunning {
		return nil
	}
	select {
	case p := <-c.result:
		if c.result = nil; p.err != nil {
			g.log.Debug("the guest cannot be probed", "err", p.err) // says nothing about the guest
		} else {
			c.note(p)
		}
	default:
	}
	// The agent's periodic check may come a little early.
	if g.a.cfg.Reach != nil && c.result == nil && g.since(c.probed) >= probeEvery-time.Second {
		result := make(chan probe, 1)
		c.result, c.probed = result, g.a.cfg.Clock()
		g.a.workers.Go(func() {
			replied, sent, err := g.a.cfg.Reach(g.id)
			result <- probe{replied, sent, err}
		})
	}
	event := fsm.GuestEvent{Message: c.failure(), Time: g.a.now(), Boot: r.Boot}
	switch recorded := r.UnreachableSince() != 0; {
	case event.Message != "" && !recorded:
		event.Code = fsm.GuestUnreachable
	case event.Message == "" && recorded && c.passed:
		event.Code = fsm.GuestReachable
	default:
		return nil
	}
	err := g.propose(ctx, &fsm.RecordGuestEvent{ID: g.id, Event: event})
	if err == nil {
		g.log.Warn("the status check has changed", "event", event.Code, "message", event.Message)
	}
	return err
}
