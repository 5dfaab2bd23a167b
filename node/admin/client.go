package admin

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"syscall"
)

// ErrNotRunning means that the node's daemon does not answer on its socket.
var ErrNotRunning = errors.New("the node's daemon is not running: start it with `hive start`")

// ErrOlder means that the daemon has an older version than the command, and does not know the request.
var ErrOlder = errors.New("the node's daemon is older than this binary: restart it with the installed version")

// Client sends requests to the daemon of one node directory.
type Client struct{ http *http.Client }

// NewClient returns a client for the node in dir.
func NewClient(dir string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", filepath.Join(dir, Socket))
	}
	return &Client{http: &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64}}}
}

// Close closes the connections that are kept for later requests.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Do sends in as JSON and decodes the answer into out. Both may be nil.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	body, err := c.send(ctx, method, path, in)
	if err != nil {
		return err
	}
	defer body.Close()
	if out == nil {
		return nil
	}
	if err := json.NewDecoder(body).Decode(out); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

// ConnectProto is the protocol of the HTTP upgrade to an instance's port.
const ConnectProto = "hive-connect"

// Connect opens a TCP connection to a port of an instance, from any node. The daemon of the node that runs the
// instance dials from within the instance's network. This node's daemon answers 101 and then copies bytes.
func Connect(ctx context.Context, dir, instance string, port int) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", filepath.Join(dir, Socket))
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, ErrNotRunning
	}
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	path := fmt.Sprintf("http://node/v1/instances/%s/connect?port=%d", url.PathEscape(instance), port)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, path, http.NoBody)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", ConnectProto)
	if err := req.Write(conn); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	r := bufio.NewReader(conn)
	resp, err := http.ReadResponse(r, req)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("no response from the daemon: %w", err), conn.Close())
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		var e Error
		err := json.NewDecoder(resp.Body).Decode(&e)
		if err != nil || e.Message == "" {
			e.Message = resp.Status
		}
		return nil, errors.Join(errors.New(e.Message), conn.Close())
	}
	return &upgraded{conn, r}, nil
}

// upgraded is a connection whose first bytes may be buffered already.
type upgraded struct {
	net.Conn
	r *bufio.Reader
}

// Read returns the buffered bytes first.
func (u *upgraded) Read(p []byte) (int, error) { return u.r.Read(p) }

// CloseWrite closes the connection for writing.
func (u *upgraded) CloseWrite() error { return u.Conn.(*net.UnixConn).CloseWrite() }

// Fetch returns the body of an answer, which may be large. A missing file is fs.ErrNotExist.
func (c *Client) Fetch(ctx context.Context, path string) (io.ReadCloser, error) {
	return c.send(ctx, http.MethodGet, path, nil)
}

// Send posts a body as it is.
func (c *Client) Send(ctx context.Context, path string, body io.Reader) error {
	answer, err := c.sendBody(ctx, http.MethodPost, path, body)
	if err != nil {
		return err
	}
	return answer.Close()
}

// Exchange posts a body as it is and decodes the answer into out.
func (c *Client) Exchange(ctx context.Context, path string, body io.Reader, out any) error {
	answer, err := c.sendBody(ctx, http.MethodPost, path, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	return json.NewDecoder(answer).Decode(out)
}

// Change carries out ch and calls progress for each step.
func (c *Client) Change(ctx context.Context, ch Change, progress func(Progress)) error {
	return c.Stream(ctx, http.MethodPost, "/v1/change", ch, progress)
}

// Lines sends a GET request and calls line for each line of the answer. It ends with the answer, with ctx, or when
// line returns an error.
func (c *Client) Lines(ctx context.Context, path string, line func([]byte) error) error {
	body, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		if err := line(lines.Bytes()); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return lines.Err()
}

// maxLine is the longest line of an answer, in bytes.
const maxLine = 1 << 20

// Stream starts a long operation and calls progress for each step.
func (c *Client) Stream(ctx context.Context, method, path string, in any, progress func(Progress)) error {
	body, err := c.send(ctx, method, path, in)
	if err != nil {
		return err
	}
	defer body.Close()
	for dec := json.NewDecoder(body); ; {
		var p Progress
		if err := dec.Decode(&p); err != nil {
			return fmt.Errorf("the daemon stopped before the change was complete: %w", err)
		}
		if p.Error != "" {
			return errors.New(p.Error)
		}
		progress(p)
		if p.Done {
			return nil
		}
	}
}

func (c *Client) send(ctx context.Context, method, path string, in any) (io.ReadCloser, error) {
	var body io.Reader
	if in != nil {
		raw, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(raw)
	}
	return c.sendBody(ctx, method, path, body)
}

func (c *Client) sendBody(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, ErrNotRunning
	}
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	var e Error
	if err := json.NewDecoder(resp.Body).Decode(&e); err != nil || e.Message == "" {
		if resp.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("%s %s: %w", method, path, ErrOlder)
		}
		return nil, fmt.Errorf("%s %s: %s", method, path, resp.Status)
	}
	if resp.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%s: %w", e.Message, fs.ErrNotExist)
	}
	return nil, errors.New(e.Message)
}

// Read returns the answer to a GET request as it is.
func (c *Client) Read(ctx context.Context, path string) ([]byte, error) {
	body, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// Values sends a GET request and calls next for each JSON value of the answer, which next has to decode.
func (c *Client) Values(ctx context.Context, path string, next func(*json.Decoder) error) error {
	body, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer body.Close()
	for dec := json.NewDecoder(body); ; {
		if err := next(dec); errors.Is(err, io.EOF) {
			return ctx.Err()
		} else if err != nil {
			return fmt.Errorf("GET %s: %w", path, err)
		}
	}
}
