package ebs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"hive/fsm"
	"hive/internal/carry"
)

// forward serves a volume that another node has open, at the socket where this node will serve it. QEMU needs the volume from its start, also when
// it is to take over a guest that still runs elsewhere.
type forward struct {
	listener *net.UnixListener
	stop     context.CancelFunc
	work     sync.WaitGroup
}

// socketOf returns the path of a volume's socket.
func (m *Manager) socketOf(id fsm.VolumeID) string {
	return filepath.Join(m.cfg.RunDir, string(id)+".nbd")
}

// Forward serves a volume through connections to the export of the node that has it open, until Attach or Detach. dial opens one such connection.
// Attach then has clients connect again, to the volume itself.
func (m *Manager) Forward(ctx context.Context, id fsm.VolumeID, dial func(context.Context) (net.Conn, error)) (Export, error) {
	if err := m.wait(ctx); err != nil {
		return Export{}, err
	}
	if !validID(string(id), "vol-") {
		return Export{}, fmt.Errorf("volume %q: %w", id, ErrInvalid)
	}
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return Export{}, err
	}
	defer unlock()
	if o := m.find(id); o != nil && !o.leaving {
		return Export{}, fmt.Errorf("volume %s is open on this node: %w", id, ErrInvalid)
	}
	m.unforward(id)
	l, err := m.listen(id)
	if err != nil {
		return Export{}, err
	}
	life, stop := context.WithCancel(m.life)
	f := &forward{listener: l, stop: stop}
	m.mu.Lock()
	m.forwards[id] = f
	m.mu.Unlock()
	f.work.Go(func() { f.serve(life, dial) })
	return Export{Socket: m.socketOf(id), Name: string(id)}, nil
}

// listen makes a volume's socket. Only root can open it, and the user of the instance that has the volume. The path stays when the listener is
// closed, because it may be another's by then.
func (m *Manager) listen(id fsm.VolumeID) (*net.UnixListener, error) {
	user, err := m.userOf(id)
	if err != nil {
		return nil, fmt.Errorf("export of %s: %w", id, err)
	}
	l, err := listenAt(m.socketOf(id), user)
	if err != nil {
		return nil, fmt.Errorf("export of %s: %w", id, err)
	}
	return l, nil
}

func listenAt(path string, user int) (*net.UnixListener, error) {
	fresh := path + "~" // it gets its place when its owner is set, so no client is turned away
	if err := os.Remove(fresh); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: fresh, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	err = os.Chmod(fresh, 0o600)
	if err == nil && user != 0 {
		// A container may lack the user. Then no instance runs as it.
		if err = os.Chown(fresh, user, user); errors.Is(err, syscall.EINVAL) {
			err = nil
		}
	}
	if err == nil {
		err = os.Rename(fresh, path)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// userOf returns the user of the instance that has a volume; 0 if none has it.
func (m *Manager) userOf(id fsm.VolumeID) (user int, err error) {
	if m.cfg.User == nil {
		return 0, nil
	}
	err = m.cfg.Control.View(func(v *fsm.View) error {
		if x, ok := fsm.Volumes.Get(v, id); ok && x.Attachment != nil {
			user = m.cfg.User(x.Attachment.Instance)
		}
		return nil
	})
	return user, err
}

// unforward ends the forwarding of a volume, if there is any. The caller holds the volume's lock.
func (m *Manager) unforward(id fsm.VolumeID) {
	m.mu.Lock()
	f := m.forwards[id]
	delete(m.forwards, id)
	m.mu.Unlock()
	if f != nil {
		f.end()
	}
}

func (f *forward) end() {
	f.stop()
	f.listener.Close() //nolint:errcheck // it only accepts
	f.work.Wait()
}

func (f *forward) serve(ctx context.Context, dial func(context.Context) (net.Conn, error)) {
	for {
		client, err := f.listener.Accept()
		if err != nil {
			return // it is closed
		}
		f.work.Go(func() {
			defer client.Close() //nolint:errcheck // the client connects again
			server, err := dial(ctx)
			if err != nil {
				return
			}
			defer server.Close() //nolint:errcheck // as above
			stop := context.AfterFunc(ctx, func() {
				client.Close() //nolint:errcheck // ends the copying
				server.Close() //nolint:errcheck // as above
			})
			defer stop()
			carry.Both(client, client, server)
		})
	}
}
