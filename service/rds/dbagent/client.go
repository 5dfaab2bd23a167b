package dbagent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// Limits of a call. The client does not trust the guest, in which a tenant's queries run.
const (
	MaxLogPortion = 1 << 20
	maxMessage    = 1 << 20
	callTimeout   = 10 * time.Second
)

// Client calls one agent.
type Client struct {
	Dial  func(ctx context.Context) (net.Conn, error) // connects to Port in the guest
	Token string
}

// Status returns the observed state.
func (c Client) Status(ctx context.Context) (out Status, err error) {
	return out, c.get(ctx, "/v1/status", &out)
}

// Apply sets the desired state. Status shows when it is reached.
func (c Client) Apply(ctx context.Context, spec Spec) error { return c.put(ctx, "/v1/spec", spec) }

// Logs lists the log files.
func (c Client) Logs(ctx context.Context) (out Logs, err error) {
	return out, c.get(ctx, "/v1/logs", &out)
}

// ReadLog returns up to size bytes of a log file, and no more than MaxLogPortion.
func (c Client) ReadLog(ctx context.Context, from LogPosition, size int64) ([]byte, error) {
	path := fmt.Sprintf("/v1/logs/%s?offset=%d&size=%d", url.PathEscape(from.File), from.Offset, size)
	return c.call(ctx, http.MethodGet, path, nil)
}

// SetExported stores how far the log files have been exported.
func (c Client) SetExported(ctx context.Context, to LogPosition) error {
	return c.put(ctx, "/v1/exported", to)
}

func (c Client) get(ctx context.Context, path string, out any) error {
	body, err := c.call(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, out)
}

func (c Client) put(ctx context.Context, path string, in any) error {
	body, err := json.Marshal(in)
	if err == nil {
		_, err = c.call(ctx, http.MethodPut, path, body)
	}
	return err
}

func (c Client) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://agent"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+c.Token)
	transport := &http.Transport{
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return c.Dial(ctx) },
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 4 << 10,
	}
	resp, err := transport.RoundTrip(req) // follows no redirect
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxMessage))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: status %d: %.200q", method, path, resp.StatusCode, answer)
	}
	return answer, err
}
