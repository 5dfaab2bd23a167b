package vm

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"hive/fsm"
	"hive/vm/qmp"
)

const (
	startTime   = 30 * time.Second // for a new QEMU's greeting; it sets up the guest's memory first, which takes long on a busy host
	connectTime = 5 * time.Second  // for the greeting of a running QEMU
	commandTime = 10 * time.Second // for the answer to a command
)

// monitor returns the connection to QEMU, or nil.
func (g *guest) monitor() *qmp.Conn {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mon
}

// connect connects to QEMU's monitor unless it is connected.
func (g *guest) connect(ctx context.Context) error { return g.connectIn(ctx, connectTime) }

func (g *guest) connectIn(ctx context.Context, limit time.Duration) error {
	if mon := g.monitor(); mon != nil {
		if mon.Err() == nil {
			return nil
		}
		g.hangUp()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	mon, err := qmp.Dial(ctx, g.socket())
	if err != nil {
		return fmt.Errorf("QMP: %w", err)
	}
	g.mu.Lock()
	g.mon = mon
	g.mu.Unlock()
	return nil
}

// hangUp closes the connection to QEMU's monitor, if there is one.
func (g *guest) hangUp() {
	g.mu.Lock()
	mon := g.mon
	g.mon = nil
	g.mu.Unlock()
	if mon != nil {
		_ = mon.Close() // the connection is abandoned in any case
	}
}

// execute runs a QMP command with a timeout.
func (g *guest) execute(ctx context.Context, command string, args, result any) error {
	mon := g.monitor()
	if mon == nil {
		return fmt.Errorf("%s: %w", command, qmp.ErrClosed)
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	return mon.Execute(ctx, command, args, result)
}

// heard records the events of QEMU that matter to the owner. Any other event only causes a check of the guest.
func (g *guest) heard(ctx context.Context, e qmp.Event) {
	var data struct {
		Device    string `json:"device"`
		Node      string `json:"node-name"`
		Operation string `json:"operation"`
		Reason    string `json:"reason"`
	}
	if len(e.Data) > 0 {
		if err := json.Unmarshal(e.Data, &data); err != nil {
			g.log.Warn("cannot parse QEMU event", "event", e.Name, "err", err)
			return
		}
	}
	switch e.Name {
	case "DEVICE_DELETED":
		g.dropLeftOver(ctx, data.Device)
	case "RESET":
		g.check = statusCheck{}
	case "GUEST_PANICKED":
		g.record(ctx, e, "guest kernel panicked")
	case "BLOCK_IO_ERROR":
		volume := data.Node
		if i := strings.LastIndexByte(volume, '-'); i > len("vol-") {
			volume = volume[:i] // the device's name without the generation
		}
		g.record(ctx, e, fmt.Sprintf("%s of %s failed: %s", data.Operation, volume, data.Reason))
	}
}

// record proposes that the cluster records an event of the guest.
func (g *guest) record(ctx context.Context, e qmp.Event, message string) {
	if !g.fresh(e.Name + message) {
		return
	}
	g.log.Warn("guest event", "event", e.Name, "message", message)
	err := g.propose(ctx, &fsm.RecordGuestEvent{ID: g.id, Event: fsm.GuestEvent{
		Code: e.Name, Message: message, Time: e.Time.UnixMilli(), Boot: g.st.Boot,
	}})
	if err != nil {
		g.log.Warn("guest event was not recorded", "event", e.Name, "err", err)
	}
}

// eventEvery limits how often the same event is recorded. A bad disk can cause thousands a second.
const eventEvery = time.Minute

func (g *guest) fresh(event string) bool {
	now := g.a.cfg.Clock()
	if last, ok := g.seen[event]; ok && now.Sub(last) < eventEvery {
		return false
	}
	if g.seen == nil || len(g.seen) > 100 {
		g.seen = map[string]time.Time{}
	}
	g.seen[event] = now
	return true
}
