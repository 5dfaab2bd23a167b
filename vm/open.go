package vm

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"hive/fsm"
)

// Ways into an instance that do not need its network.
const (
	Serial = "serial" // the serial console, as it is typed and printed
	Screen = "screen" // the screen, by the protocol of VNC
)

// Reasons why an instance cannot be opened.
var (
	ErrNotRunning = errors.New("the instance is not running")
	ErrNoScreen   = errors.New("the instance has no screen: if an earlier version started it, stop and start it to add one")
)

// Open connects to an instance's serial console or screen, or to what another node needs in order to get it. Errors: ErrNotHere, ErrNotRunning,
// ErrNoScreen.
func (a *Agent) Open(ctx context.Context, id fsm.InstanceID, what string) (net.Conn, error) {
	if what == arrivalWay {
		var conn net.Conn
		err := a.ask(ctx, id, func(ctx context.Context, g *guest) (err error) { conn, err = g.receive(ctx); return err })
		return conn, err
	}
	if strings.HasPrefix(what, volumeWay) {
		return a.openVolume(ctx, id, fsm.VolumeID(what))
	}
	g, err := a.running(id)
	switch {
	case err != nil:
		return nil, err
	case what == Serial:
		return g.openLine(ctx)
	case what == Screen:
		return g.openScreen(ctx)
	}
	return nil, fmt.Errorf("unknown console %q: expected %s or %s", what, Serial, Screen)
}

// running returns a guest that runs on this node.
func (a *Agent) running(id fsm.InstanceID) (*guest, error) {
	a.mu.Lock()
	g := a.guests[id]
	a.mu.Unlock()
	switch {
	case g == nil:
		return nil, fmt.Errorf("%s: %w", id, ErrNotHere)
	case g.monitor() == nil:
		return nil, fmt.Errorf("%s: %w", id, ErrNotRunning)
	}
	return g, nil
}
