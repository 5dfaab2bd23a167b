package ebs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/carry"
)

// relay is a guest's socket for a multi-attach volume. It carries the guest's connection to the hub of whichever node owns the volume, and
// closes it when the owner changes. The client then connects again and repeats its unanswered requests, as after a restart of the daemon.
type relay struct {
	m        *Manager
	seat     seat
	path     string
	listener *net.UnixListener
	stop     context.CancelFunc
	work     sync.WaitGroup

	mu     sync.Mutex // guards what follows
	hangUp func()     // ends the client's connection; nil before the first one
	told   int64      // the size that the client knows; 0 while it waits for the hub
}

// relays are those of a node.
type relays struct {
	mu  sync.Mutex
	all map[attachment]*relay // nil once the manager has ended
}

// reconnectPause is how long a relay waits before it asks the same owner again.
const reconnectPause = 200 * time.Millisecond

// attachShared serves a multi-attach volume to a guest on this node. It returns once the owner has the volume open, because QEMU stands still
// while it waits for a disk's first connection. The socket stays if the owner does not answer.
func (m *Manager) attachShared(ctx context.Context, a attachment) (Export, error) {
	x, err := m.record(ctx, a.Volume)
	if err != nil {
		return Export{}, err
	}
	x, ok := x.Under(a.Generation)
	if !ok {
		return Export{}, fmt.Errorf("volume %s has no attachment of generation %d: %w", a.Volume, a.Generation, ErrNotOwner)
	}
	r, err := m.relayFor(a, x.Attachment.Instance)
	if err != nil {
		return Export{}, fmt.Errorf("export of %s: %w", a.Volume, err)
	}
	size, err := m.askHub(ctx, hello{r.seat, wantSize})
	if err != nil {
		return Export{}, err
	}
	r.renew(size)
	return Export{Socket: r.path, Name: string(a.Volume), Size: size}, nil
}

// detachShared removes a guest's socket. When it returns, the guest's writes that were still on their way have arrived, or never will.
func (m *Manager) detachShared(ctx context.Context, a attachment) error {
	m.relays.mu.Lock()
	r := m.relays.all[a]
	delete(m.relays.all, a)
	m.relays.mu.Unlock()
	if r != nil {
		r.end()
	}
	if _, err := m.askHub(ctx, hello{seat{a, m.cfg.Node}, wantEnd}); !errors.Is(err, ErrNotOwner) {
		return err
	}
	return nil // the records fence the guest
}

// askHub sends a hello that needs no connection afterwards, and returns the volume's size.
func (m *Manager) askHub(ctx context.Context, h hello) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTime)
	defer cancel()
	conn, w, err := m.findHub(ctx, h)
	if err != nil {
		return 0, fmt.Errorf("volume %s: %w", h.Volume, err)
	}
	return w.Size, conn.Close()
}

// findHub greets the owner of a volume until it gets a welcome. It returns ErrNotOwner when the guest has the volume no more.
func (m *Manager) findHub(ctx context.Context, h hello) (net.Conn, welcome, error) {
	for {
		var owner fsm.NodeID
		err := m.cfg.Control.View(func(v *fsm.View) error {
			x, _ := fsm.Volumes.Get(v, h.Volume)
			if owner = x.Owner; rightOf(v, h.seat, x.Generation) == noRight {
				return fmt.Errorf("its attachment of generation %d has ended: %w", h.Generation, ErrNotOwner)
			}
			return nil
		})
		if err != nil {
			return nil, welcome{}, err
		}
		same, cancel := m.while(ctx, h.Volume, func(x fsm.Volume) bool { return x.Owner == owner })
		conn, w, err := m.greet(same, owner, h)
		if err != nil {
			select {
			case <-same.Done():
			case <-time.After(reconnectPause):
			}
		}
		cancel()
		if err == nil || ctx.Err() != nil {
			return conn, w, err
		}
	}
}

// while returns a context that ends when a volume's record no longer fulfils a condition.
func (m *Manager) while(ctx context.Context, id fsm.VolumeID, holds func(fsm.Volume) bool) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ctx.Err() == nil {
			changed, ok := m.cfg.Control.Changed(fsm.Volumes), false
			err := m.cfg.Control.View(func(v *fsm.View) error {
				x, there := fsm.Volumes.Get(v, id)
				ok = there && holds(x)
				return nil
			})
			if err != nil || !ok {
				cancel()
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() { cancel(); watcher.Wait() }
}

// relayFor returns the relay of an attachment, and starts it if needed.
func (m *Manager) relayFor(a attachment, instance fsm.InstanceID) (*relay, error) {
	m.relays.mu.Lock()
	defer m.relays.mu.Unlock()
	if m.relays.all == nil {
		return nil, ErrClosed
	}
	if r := m.relays.all[a]; r != nil {
		return r, nil
	}
	user := 0
	if m.cfg.User != nil {
		user = m.cfg.User(instance)
	}
	path := filepath.Join(m.cfg.RunDir, string(a.Volume)+"-"+strconv.FormatUint(a.Generation, 36)+".nbd")
	l, err := listenAt(path, user)
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(m.life)
	r := &relay{m: m, seat: seat{a, m.cfg.Node}, path: path, listener: l, stop: stop}
	m.relays.all[a] = r
	r.work.Go(func() { r.accept(life) })
	return r, nil
}

func (rs *relays) close() {
	rs.mu.Lock()
	all := rs.all
	rs.all = nil
	rs.mu.Unlock()
	for _, r := range all {
		r.end()
	}
}

func (r *relay) end() {
	r.stop()
	r.listener.Close() //nolint:errcheck // it only accepts
	r.work.Wait()
	if err := os.Remove(r.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		r.m.cfg.Log.Warn("cannot remove socket", "volume", r.seat.Volume, "cause", err)
	}
}

// accept serves one client at a time. A new connection replaces the former one, as at the hub.
func (r *relay) accept(ctx context.Context) {
	for ctx.Err() == nil {
		client, err := r.listener.Accept()
		if err != nil { // it is closed, or the process is short of files
			select {
			case <-ctx.Done():
			case <-time.After(reconnectPause):
			}
			continue
		}
		life, cancel := context.WithCancel(ctx)
		hangUp := func() {
			cancel()
			client.Close() //nolint:errcheck // at once: after renew, no request may get an answer on this connection
		}
		r.mu.Lock()
		if r.hangUp != nil {
			r.hangUp()
		}
		r.hangUp, r.told = hangUp, 0
		r.mu.Unlock()
		r.work.Go(func() {
			defer hangUp()
			r.carry(life, client)
		})
	}
}

// carry connects a client to the hub. The client waits for as long as there is none: QEMU would pause for up to 16 s after a refusal.
func (r *relay) carry(ctx context.Context, client net.Conn) {
	server, w, err := r.m.findHub(ctx, hello{r.seat, wantNBD})
	if err != nil {
		return
	}
	defer server.Close() //nolint:errcheck // as above
	r.mu.Lock()
	if ctx.Err() == nil {
		r.told = w.Size
	}
	r.mu.Unlock()
	// An owner that is lost closes no connection.
	same, cancel := r.m.while(ctx, r.seat.Volume, func(x fsm.Volume) bool { return x.Generation <= w.Generation })
	defer cancel()
	defer context.AfterFunc(same, func() {
		client.Close() //nolint:errcheck // ends the copying
		server.Close() //nolint:errcheck // as above
	})()
	carry.Both(client, client, server)
}

// renew ends a connection that knows a smaller size, because only a new one tells the client the present size.
func (r *relay) renew(size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.told != 0 && r.told < size {
		r.hangUp()
	}
}
