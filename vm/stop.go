package vm

import (
	"context"
	"time"

	"hive/fsm"
)

// ending is the progress of a guest's shutdown.
type ending struct {
	button time.Time // first press of the power button; zero: not pressed
	press  time.Time // last press
	quit   time.Time // when QEMU was told to quit; zero: not yet
}

const (
	pressAgain = 5 * time.Second  // a guest that was still booting may have missed the first press
	quitTime   = 10 * time.Second // for QEMU's last flush, before it is killed
)

// stop presses the power button and ends QEMU if the guest has not shut down in time.
func (g *guest) stop(ctx context.Context, r record) (time.Duration, error) {
	limit := g.a.cfg.StopTimeout
	if r.State == fsm.InstanceShuttingDown {
		limit = g.a.cfg.TerminateTimeout
	}
	return g.stopWithin(ctx, r, limit)
}

func (g *guest) stopWithin(ctx context.Context, r record, limit time.Duration) (time.Duration, error) {
	if r.Force || !g.ending.quit.IsZero() {
		return g.pull(ctx)
	}
	status, err := g.observe(ctx)
	switch {
	case ctx.Err() != nil: // the daemon is stopping, which says nothing about QEMU
		return 0, context.Cause(ctx)
	case err != nil:
		g.log.Warn("QEMU is not responding; forcing power-off", "err", err)
		return g.pull(ctx)
	case status == off || status == wasReset || status.stalled():
		return g.pull(ctx)
	}
	if !g.ending.button.IsZero() && g.since(g.ending.button) >= limit {
		g.log.Info("the guest did not shut down in time; forcing power-off", "limit", limit)
		return g.pull(ctx)
	}
	g.set("is stopping: the guest has until " + g.deadline(limit).Format(time.TimeOnly) + " to power off")
	if err := g.pressButton(ctx); err != nil {
		return 0, err
	}
	return g.untilPress(limit), nil
}

// untilPress returns the time until the button is pressed again or the limit is reached.
func (g *guest) untilPress(limit time.Duration) time.Duration {
	return min(limit-g.since(g.ending.button), pressAgain-g.since(g.ending.press)) + time.Millisecond
}

func (g *guest) deadline(limit time.Duration) time.Time {
	if g.ending.button.IsZero() {
		return g.a.cfg.Clock().Add(limit)
	}
	return g.ending.button.Add(limit)
}

// pressButton presses the power button, at most once every few seconds.
func (g *guest) pressButton(ctx context.Context) error {
	now := g.a.cfg.Clock()
	if !g.ending.press.IsZero() && now.Sub(g.ending.press) < pressAgain {
		return nil
	}
	if !g.st.Pressed {
		g.st.Pressed = true
		if err := g.save(); err != nil {
			g.complain(err) // a full disk must not keep guests from shutting down
		}
	}
	if err := g.execute(ctx, "system_powerdown", nil, nil); err != nil {
		return err
	}
	g.ending.press = now
	if g.ending.button.IsZero() {
		g.ending.button = now
	}
	return nil
}

// pull tells QEMU to quit, which flushes its buffers. It kills QEMU if that takes too long.
func (g *guest) pull(ctx context.Context) (time.Duration, error) {
	now := g.a.cfg.Clock()
	if g.ending.quit.IsZero() {
		g.ending.quit = now
		g.set("is stopping: waiting for QEMU to exit")
		g.keepConsole(ctx)
		if err := g.connect(ctx); err != nil {
			return soon, g.kill(ctx)
		}
		if err := g.execute(ctx, "quit", nil, nil); err != nil && !g.proc.Gone() {
			g.log.Debug("QEMU did not respond to quit", "err", err) // usual: QEMU ends at once
		}
		return quitTime, nil
	}
	if now.Sub(g.ending.quit) >= quitTime {
		g.log.Warn("QEMU did not exit in time; killing it")
		return soon, g.kill(ctx)
	}
	return quitTime - now.Sub(g.ending.quit) + time.Millisecond, nil
}

// reboot lets the guest shut down and resets it in the same process. A guest that does not shut down in time is reset
// anyway.
func (g *guest) reboot(ctx context.Context, r record, status runState) (time.Duration, error) {
	late := !g.ending.button.IsZero() && g.since(g.ending.button) >= g.a.cfg.StopTimeout
	if status == executing && !late {
		g.set("is rebooting: the guest has until " + g.deadline(g.a.cfg.StopTimeout).Format(time.TimeOnly) + " to shut down")
		if err := g.pressButton(ctx); err != nil {
			return 0, err
		}
		return g.untilPress(g.a.cfg.StopTimeout), nil
	}
	if err := g.takeSnapshots(ctx); err != nil {
		return 0, err
	}
	if err := g.execute(ctx, "system_reset", nil, nil); err != nil {
		return 0, err
	}
	if err := g.execute(ctx, "cont", nil, nil); err != nil { // a reset resumes no guest that stands still
		return 0, err
	}
	g.log.Info("instance rebooted", "gracefully", status == off)
	g.st.Reboots, g.st.Off, g.st.Pressed, g.ending = r.Reboots, false, false, ending{}
	g.set("")
	return soon, g.save()
}
