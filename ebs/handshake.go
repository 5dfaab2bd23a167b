package ebs

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"hive/fsm"
)

// A connection from a relay to a hub begins with a hello and a welcome. Each has this layout:
//
//	length of the rest (2 bytes, big endian) | JSON
//
// After a hello for NBD and a welcome without a refusal, the connection carries the NBD protocol.

// What a relay asks of a hub.
const (
	wantNBD  = "nbd"  // serve the guest on this connection, and end its earlier one
	wantSize = "size" // only open the volume
	wantEnd  = "end"  // end the guest's connection
)

// attachment names a guest's use of a multi-attach volume.
type attachment struct {
	Volume     fsm.VolumeID `json:"volume"`
	Generation uint64       `json:"generation"` // of the attachment
}

// seat is an attachment on a node. While a guest moves, it has one on each of two nodes.
type seat struct {
	attachment
	Node fsm.NodeID `json:"node"`
}

type hello struct {
	seat
	Want string `json:"want"`
}

type welcome struct {
	Refusal    string `json:"refusal,omitempty"`
	Generation uint64 `json:"generation,omitempty"` // of the volume
	Size       int64  `json:"size,omitempty"`       // bytes
}

// helloTime limits the exchange of hello and welcome. A volume that takes longer to open goes on opening, and the relay asks again.
const helloTime = 5 * time.Second

func sendMessage(to io.Writer, message any) error {
	text, err := json.Marshal(message)
	if err != nil {
		return err
	}
	_, err = to.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(text))), text...))
	return err
}

func readMessage(from io.Reader, message any) error {
	var length [2]byte
	if _, err := io.ReadFull(from, length[:]); err != nil {
		return err
	}
	text := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(from, text); err != nil {
		return err
	}
	return json.Unmarshal(text, message)
}

// greet connects to a volume's owner, which may be this node, and exchanges hello and welcome.
func (m *Manager) greet(ctx context.Context, owner fsm.NodeID, h hello) (net.Conn, welcome, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTime)
	defer cancel()
	var w welcome
	conn, err := m.dialHub(ctx, owner)
	if err != nil {
		return nil, w, fmt.Errorf("%w: node %s: %w", ErrUnavailable, owner, err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // it ends the exchange
	if err = sendMessage(conn, h); err == nil {
		err = readMessage(conn, &w)
	}
	switch {
	case !stop():
		return nil, w, fmt.Errorf("%w: node %s: %w", ErrUnavailable, owner, ctx.Err())
	case err == nil && w.Refusal != "":
		err = errors.New(w.Refusal)
	case err == nil:
		return conn, w, nil
	}
	return nil, w, errors.Join(fmt.Errorf("%w: node %s: %w", ErrUnavailable, owner, err), conn.Close())
}

func (m *Manager) dialHub(ctx context.Context, owner fsm.NodeID) (net.Conn, error) {
	if owner != m.cfg.Node {
		return m.cfg.Dial(ctx, owner, HubProto)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended {
		return nil, ErrClosed
	}
	near, far := net.Pipe()
	m.work.Go(func() { m.serveRelay(m.life, far) })
	return near, nil
}

// ServeHubs gives guests on other nodes access to the multi-attach volumes that this node owns, until ctx ends. It checks no permissions: the
// listener must admit only nodes of the cluster.
func (m *Manager) ServeHubs(ctx context.Context, l net.Listener) error {
	var all sync.WaitGroup
	defer all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { l.Close() }) //nolint:errcheck // it only accepts
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil && err != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("connections to multi-attach volumes: %w", err)
		}
		all.Go(func() { m.serveRelay(ctx, conn) })
	}
}

// serveRelay answers a relay's hello, and serves its guest.
func (m *Manager) serveRelay(ctx context.Context, conn net.Conn) {
	hangUp := sync.OnceFunc(func() { conn.Close() }) //nolint:errcheck // the relay connects again
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	var h hello
	silent := time.AfterFunc(helloTime, hangUp)
	if err := readMessage(conn, &h); !silent.Stop() || err != nil {
		return
	}
	s, w, err := m.answer(ctx, h, hangUp)
	if err != nil {
		w = welcome{Refusal: fmt.Sprintf("%.1000s", err)}
	}
	err = sendMessage(conn, w)
	if s == nil {
		return
	}
	defer s.hub.leave(s)
	if err == nil {
		s.serve(conn)
	}
}

// answer does what a hello asks for. It returns a session if the connection is to carry NBD.
func (m *Manager) answer(ctx context.Context, h hello, hangUp func()) (*session, welcome, error) {
	if err := m.wait(ctx); err != nil {
		return nil, welcome{}, err
	}
	switch h.Want {
	case wantEnd:
		if hub := m.hubOf(h.Volume); hub != nil {
			hub.vacate(h.seat)
		}
		return nil, welcome{}, nil
	case wantNBD, wantSize:
	default:
		return nil, welcome{}, fmt.Errorf("request %q: %w", h.Want, ErrInvalid)
	}
	hub, err := m.host(ctx, h.Volume)
	if err != nil {
		return nil, welcome{}, err
	}
	w := welcome{Generation: hub.v.generation, Size: hub.v.size.Load()}
	if h.Want == wantSize {
		return nil, w, nil
	}
	s, err := hub.join(h.seat, hangUp)
	return s, w, err
}
