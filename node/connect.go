package node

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
)

// protoConnect is the ALPN of connections between nodes to an instance. The client sends a line with the instance and
// the way into it: a port, vm.Serial or vm.Screen. The node that runs the instance answers with a line: "ok" or an error message. After "ok"
// the connection carries the instance's bytes.
const protoConnect = "hive-connect"

// connectTimeout is the time limit for the other node's answer.
const connectTimeout = 20 * time.Second

// maxConnectLine is the longest line of the exchange, in bytes.
const maxConnectLine = 1 << 10

// connect opens a connection to a port of an instance through the node that runs it.
func (n *Node) connect(ctx context.Context, i fsm.Instance, port int) (net.Conn, error) {
	return n.reach(ctx, i, strconv.Itoa(port))
}

// reach opens a connection to an instance through the node that runs it. way is a port, vm.Serial or vm.Screen.
func (n *Node) reach(ctx context.Context, i fsm.Instance, way string) (net.Conn, error) {
	if i.Node == n.cfg.Node {
		return n.guests.enter(ctx, i.ID, way)
	}
	return agents{n}.Open(ctx, i.Node, i.ID, way)
}

// agents reaches the agents of other nodes.
type agents struct{ *Node }

// Client asks them by HTTP.
func (n agents) Client() *http.Client { return n.port.Client() }

// Open enters an instance on another node, or what is to become one there.
func (n agents) Open(ctx context.Context, node fsm.NodeID, id fsm.InstanceID, way string) (net.Conn, error) {
	conn, err := n.port.Dial(ctx, node, protoConnect)
	if err != nil {
		return nil, fmt.Errorf("node %s, for %s: %w", node, id, err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if _, err := fmt.Fprintf(conn, "%s %s\n", id, way); err != nil {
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
	return "", errors.New("connection to the instance's node: its answer is too long")
}

// runConnect serves other nodes' connections to instances on this node.
func (n *Node) runConnect(ctx context.Context) error {
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	stop := context.AfterFunc(ctx, func() { n.guests.connects.Close() })
	defer stop()
	for {
		conn, err := n.guests.connects.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("connections to instances: %w", err)
		}
		work.Go(func() {
			defer supervise.Recover(ctx, "instance-connect")
			defer conn.Close()
			stop := context.AfterFunc(ctx, func() { conn.Close() })
			defer stop()
			n.answerConnect(ctx, conn)
		})
	}
}

func (n *Node) answerConnect(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	line, err := readLine(conn)
	if err != nil {
		return
	}
	var id fsm.InstanceID
	var way string
	if _, err := fmt.Sscanf(line, "%s %s", &id, &way); err != nil {
		return
	}
	guest, err := n.guests.enter(ctx, id, way)
	if err != nil {
		fmt.Fprintf(conn, "%s\n", strings.ReplaceAll(err.Error(), "\n", "; ")) // the client may be gone
		return
	}
	defer guest.Close()
	if _, err := io.WriteString(conn, "ok\n"); err != nil || !stop() {
		return
	}
	carry.Both(conn, bufio.NewReaderSize(conn, 32<<10), guest)
}
