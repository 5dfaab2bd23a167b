// Package tunnel connects to an instance's ports and consoles through the node that runs it.
package tunnel

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/carry"
	"hive/internal/supervise"
	"hive/node/peer"
)

// Config has the dependencies of Tunnels.
type Config struct {
	Node  fsm.NodeID
	Port  *peer.Port
	Local func(ctx context.Context, id fsm.InstanceID, endpoint string) (net.Conn, error) // to an instance on this node
}

// Tunnels opens and serves connections to instances. It implements vm.Peers.
type Tunnels struct {
	cfg      Config
	listener net.Listener
}

// New returns a new Tunnels.
func New(cfg Config) *Tunnels { return &Tunnels{cfg: cfg, listener: cfg.Port.Stream(protoConnect)} }

// protoConnect is the ALPN of connections between nodes to an instance. The client sends a line with the instance and
// the way into it: a port, vm.Serial or vm.Screen. The node that runs the instance answers with a line: "ok" or an
// error message. After "ok" the connection carries the instance's bytes.
const protoConnect = "hive-connect"

// Timeout is the time limit for the other node's answer.
const Timeout = 20 * time.Second

// maxConnectLine is the longest line of the exchange, in bytes.
const maxConnectLine = 1 << 10

// DialPort opens a connection to a port of an instance through the node that runs it.
func (t *Tunnels) DialPort(ctx context.Context, i fsm.Instance, port int) (net.Conn, error) {
	return t.Dial(ctx, i, strconv.Itoa(port))
}

// Dial opens a connection to an instance through the node that runs it. way is a port, vm.Serial or vm.Screen.
func (t *Tunnels) Dial(ctx context.Context, i fsm.Instance, endpoint string) (net.Conn, error) {
	if i.Node == t.cfg.Node {
		return t.cfg.Local(ctx, i.ID, endpoint)
	}
	return t.Open(ctx, i.Node, i.ID, endpoint)
}

// Client asks them by HTTP.
func (t *Tunnels) Client() *http.Client { return t.cfg.Port.Client() }

// Open enters an instance on another node, or what is to become one there.
func (t *Tunnels) Open(ctx context.Context, node fsm.NodeID, id fsm.InstanceID, endpoint string) (net.Conn, error) {
	conn, err := t.cfg.Port.Dial(ctx, node, protoConnect)
	if err != nil {
		return nil, fmt.Errorf("node %s, for %s: %w", node, id, err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if _, err := fmt.Fprintf(conn, "%s %s\n", id, endpoint); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	// The line is read byte by byte, because the bytes after it belong to the caller.
	line, err := readLine(conn)
	if err == nil && line != "ok" {
		err = errors.New(line)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func readLine(r io.Reader) (string, error) {
	var line []byte
	for len(line) < maxConnectLine {
		var b [1]byte
		if _, err := io.ReadFull(r, b[:]); err != nil {
			return "", fmt.Errorf("connection to the instance's node: %w", err)
		}
		if b[0] == '\n' {
			return string(line), nil
		}
		line = append(line, b[0])
	}
	return "", errors.New("connection to the instance's node: its response is too long")
}

// Run serves other nodes' connections to instances on this node.
func (t *Tunnels) Run(ctx context.Context) error {
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	stop := context.AfterFunc(ctx, func() { t.listener.Close() })
	defer stop()
	for {
		conn, err := t.listener.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("connections to instances: %w", err)
		}
		work.Go(func() {
			defer supervise.Recover(ctx, "instance-connect")
			defer conn.Close()
			t.serve(ctx, conn)
		})
	}
}

func (t *Tunnels) serve(ctx context.Context, conn net.Conn) {
	handshake, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	stop := context.AfterFunc(handshake, func() { conn.Close() })
	defer stop()
	line, err := readLine(conn)
	if err != nil {
		return
	}
	var id fsm.InstanceID
	var endpoint string
	if _, err := fmt.Sscanf(line, "%s %s", &id, &endpoint); err != nil {
		return
	}
	guest, err := t.cfg.Local(handshake, id, endpoint)
	if err != nil {
		fmt.Fprintf(conn, "%s\n", strings.ReplaceAll(err.Error(), "\n", "; ")) // the client may be gone
		return
	}
	defer guest.Close()
	if _, err := io.WriteString(conn, "ok\n"); err != nil || !stop() {
		return
	}
	// After the client has closed its side, only the guest's is read, and a guest that has halted never closes that.
	defer context.AfterFunc(ctx, func() { conn.Close(); guest.Close() })()
	carry.Both(conn, bufio.NewReaderSize(conn, 32<<10), guest)
}
