package vm

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hive/internal/supervise"
	"hive/vm/qemu"
	"hive/vm/qmp"
)

// A line is the serial console of a guest while people are connected to it. QEMU then writes to a socket in place of the ring buffer, and
// the agent passes on what it reads: to the console's file and to everybody who is connected. A slow reader loses output, so that the guest
// never waits for it.
type line struct {
	qemu net.Conn

	mu      sync.Mutex // guards readers
	readers []net.Conn // nil: the line is closed
}

// slowReader is how long one reader may hold up the line.
const slowReader = 50 * time.Millisecond

// lineFile is the name by which QEMU gets the socket.
const lineFile = "hive-line"

// openLine connects a new reader to the guest's serial console.
func (g *guest) openLine(ctx context.Context) (net.Conn, error) {
	g.lining.Lock()
	defer g.lining.Unlock()
	if l := g.onLine(); l != nil {
		if conn, err := l.join(); conn != nil || err != nil {
			return conn, err
		}
	}
	if err := g.drainConsole(ctx); err != nil {
		return nil, err
	}
	ours, theirs, err := pair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() //nolint:errcheck // QEMU has its own descriptor
	if err := g.giveFile(ctx, lineFile, theirs); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	l := &line{qemu: ours, readers: []net.Conn{}}
	conn, err := l.join()
	if err == nil {
		g.setLine(l)
		err = g.changeSerial(ctx, map[string]any{"type": "socket", "data": map[string]any{
			"addr": map[string]any{"type": "fd", "data": map[string]any{"str": lineFile}}, "server": false,
		}})
	}
	if err != nil {
		g.setLine(nil)
		return nil, errors.Join(err, ours.Close())
	}
	g.log.Info("serial console client connected")
	rest := context.WithoutCancel(ctx) // the line may last longer than its first reader
	supervise.Go(g.a.lifetime(), worker, func() {
		defer g.closeLine(rest, l)
		l.carry(g)
	})
	return conn, nil
}

// closeLine gives the serial console back to the ring buffer.
func (g *guest) closeLine(ctx context.Context, l *line) {
	g.lining.Lock()
	defer g.lining.Unlock()
	if g.onLine() != l { // somebody else has opened the next one already
		_ = l.qemu.Close() // QEMU has closed its end
		return
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	err := g.ringSerial(ctx)
	g.setLine(nil)
	if err = errors.Join(err, l.qemu.Close()); err != nil {
		g.log.Debug("cannot resume reading the serial console yet", "err", err) // the next look does it, unless QEMU has ended
	}
	g.log.Info("serial console client disconnected")
}

// ringSerial has QEMU write the serial console to a ring buffer, as it does from its start.
func (g *guest) ringSerial(ctx context.Context) error {
	return g.changeSerial(ctx, map[string]any{"type": "ringbuf", "data": map[string]any{"size": qemu.RingSize}})
}

func (g *guest) changeSerial(ctx context.Context, backend map[string]any) error {
	return g.execute(ctx, "chardev-change", map[string]any{"id": qemu.SerialRing, "backend": backend}, nil)
}

func (g *guest) onLine() *line {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.line
}

func (g *guest) setLine(l *line) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.line = l
}

// join adds a reader. It returns nil if the line has just closed.
func (l *line) join() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.readers == nil {
		return nil, nil
	}
	ours, theirs, err := pair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() //nolint:errcheck // its duplicate is used
	conn, err := net.FileConn(theirs)
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	l.readers = append(l.readers, ours)
	// Unsupervised: it only copies bytes.
	go l.listen(ours)
	return conn, nil
}

// listen passes on what a reader types. The last one who leaves closes the line.
func (l *line) listen(reader net.Conn) {
	buf := make([]byte, 4<<10)
	for {
		n, err := reader.Read(buf)
		if n > 0 {
			if _, err := l.qemu.Write(buf[:n]); err != nil {
				break
			}
		}
		if err != nil {
			break
		}
	}
	reader.Close() //nolint:errcheck // it has left
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers = slices.DeleteFunc(l.readers, func(c net.Conn) bool { return c == reader })
	if len(l.readers) == 0 {
		l.readers = nil
		_ = l.qemu.SetReadDeadline(time.Unix(1, 0)) // ends carry; a closed connection has ended it already
	}
}

// carry passes on what the guest prints, until the line closes or QEMU ends.
func (l *line) carry(g *guest) {
	buf := make([]byte, 32<<10)
	for {
		n, err := l.qemu.Read(buf)
		if n > 0 {
			g.keepPrinted(buf[:n])
			l.tell(buf[:n])
		}
		if err != nil {
			break
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.readers {
		r.Close() //nolint:errcheck // QEMU has ended
	}
	l.readers = nil
}

func (l *line) tell(text []byte) {
	l.mu.Lock()
	readers := slices.Clone(l.readers)
	l.mu.Unlock()
	for _, r := range readers {
		_ = r.SetWriteDeadline(time.Now().Add(slowReader)) // a reader that has left is removed by listen
		_, _ = r.Write(text)                               // what does not fit is lost for this reader
	}
}

// keepPrinted appends to the console's file.
func (g *guest) keepPrinted(text []byte) {
	g.console.Lock()
	defer g.console.Unlock()
	if err := appendConsole(g.file(consoleFile), text); err != nil {
		g.log.Warn("cannot save console output", "err", err)
	}
}

// openScreen connects to the guest's screen, which speaks the protocol of VNC (RFC 6143) without a password.
func (g *guest) openScreen(ctx context.Context) (net.Conn, error) {
	ours, theirs, err := pair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() //nolint:errcheck // QEMU has its own descriptor
	const name = "hive-screen"
	if err := g.giveFile(ctx, name, theirs); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	err = g.execute(ctx, "add_client", map[string]any{"protocol": "vnc", "fdname": name, "skipauth": true}, nil)
	if err == nil {
		return ours, nil
	}
	if refused := (*qmp.Error)(nil); errors.As(err, &refused) {
		err = fmt.Errorf("%w (%s)", ErrNoScreen, refused.Desc)
	}
	return nil, errors.Join(err, ours.Close())
}

func (g *guest) giveFile(ctx context.Context, name string, f *os.File) error {
	mon := g.monitor()
	if mon == nil {
		return ErrNotRunning
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	return mon.GiveFile(ctx, name, f)
}

// pair returns two connected sockets: a connection, and a file for another process.
func pair() (net.Conn, *os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("socketpair: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "ours"), os.NewFile(uintptr(fds[1]), "theirs")
	defer ours.Close() //nolint:errcheck // conn is a duplicate
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return conn, theirs, nil
}
