package socket_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hive/node/admin"
	"hive/node/admin/socket"
	"hive/node/operator/operatortest"
)

// serve starts a server as a node does, until the test ends, and returns the socket's directory.
func serve(t *testing.T) (*operatortest.Cluster, string) {
	t.Helper()
	c := operatortest.New(t)
	dir, err := os.MkdirTemp("", "s") // short: a socket's path has at most 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	handler := socket.Handler(socket.Config{
		Operator: c.Operator, Log: slog.New(slog.DiscardHandler),
		Others: map[string]http.Handler{"/aws/{service}/": http.NotFoundHandler()},
	})
	go func() { done <- socket.Serve(ctx, filepath.Join(dir, admin.Socket), handler) }()
	t.Cleanup(func() {
		cancel()
		if err := errors.Join(<-done, os.RemoveAll(dir)); err != nil {
			t.Error(err)
		}
	})
	for {
		var waits []string
		err := admin.NewClient(dir).Do(t.Context(), "GET", "/v1/waits", nil, &waits)
		if err == nil {
			return c, dir
		}
		if !errors.Is(err, admin.ErrNotRunning) {
			t.Fatal(err)
		}
	}
}

// ask sends a request as a script would, and returns the status, the content type and the body.
func ask(t *testing.T, dir, method, path, body string) (int, string, string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dir, admin.Socket))
	}}}
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://node"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header.Get("Content-Type"), strings.TrimSpace(string(raw))
}

// keys returns the sorted field names of a JSON object. For a list it returns "[]" and the names of the first
// element.
func keys(t *testing.T, text string) string {
	t.Helper()
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	list := ""
	if rows, ok := v.([]any); ok {
		if list = "[]"; len(rows) > 0 {
			v = rows[0]
		}
	}
	var out []string
	if fields, ok := v.(map[string]any); ok {
		for name := range fields {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return list + strings.Join(out, " ")
}

// TestTheRoutesAnswerWhatReleasedProgramsRead protects clients of the socket: scripts, and hive of another version.
func TestTheRoutesAnswerWhatReleasedProgramsRead(t *testing.T) {
	c, dir := serve(t)
	c.Tenants.Running = true
	const account = "account_id created name quotas resources root_access_keys state"
	for _, c := range []struct {
		method, path, body string
		status             int
		want               string // field names of the answer
	}{
		{"GET", "/v1/status", "", 200, "certificates cluster_id cluster_level epoch formed groups level members node_id region repair serving target_size version"},
		{"GET", "/v1/status?nodes=all", "", 200, "certificates cluster_id cluster_level epoch formed groups level members node_id nodes region repair serving target_size version"},
		{"GET", "/v1/raft/peers", "", 200, "[]group peers"},
		{"GET", "/v1/digests", "", 200, "[]group index node_id sha256"},
		{"POST", "/v1/scrub", "", 200, "bytes failed mended missing orphans records rotten"},
		{"GET", "/v1/instances", "", 200, "[]"},
		{"GET", "/v1/instances/i-1/why", "", 200, "absent instance_id node_id nodes state stays_down"},
		{"GET", "/v1/instances/i-2/why", "", 409, "error"},
		{"GET", "/v1/waits", "", 200, "[]"},
		{"POST", "/v1/tokens", `{"expiry":3600000000000,"uses":2}`, 200, "info join_command token"},
		{"GET", "/v1/tokens", "", 200, "[]created expires id state uses_left"},
		{"DELETE", "/v1/tokens/nope", "", 409, "error"},
		{"GET", "/v1/settings", "", 200, "epoch values"},
		{"PATCH", "/v1/settings", `{"values":[{"key":"audit.days","value":"9"}]}`, 200, "epoch values"},
		{"PATCH", "/v1/settings", `{"values":[{"key":"moon","value":"9"}]}`, 409, "error"},
		{"POST", "/v1/accounts", `{"name":"shop","account_id":"222222222222"}`, 200, "access_key_id account_id name region secret_access_key"},
		{"POST", "/v1/accounts", `{"name":`, 409, "error"},
		{"GET", "/v1/accounts", "", 200, "[]account_id created name state"},
		{"GET", "/v1/accounts/shop", "", 200, strings.Replace(account, "resources ", "", 1)},
		{"PATCH", "/v1/accounts/shop", `{"suspended":true}`, 200, strings.Replace(account, "resources ", "", 1)},
		{"POST", "/v1/accounts/shop/root-keys", "", 200, "access_key_id account_id name region secret_access_key"},
		{"POST", "/v1/accounts/shop/data-keys", "", 200, ""},
		{"PUT", "/v1/accounts/shop/oidc-keys", `{"provider":"https://id.example","jwks":"{}"}`, 409, "error"},
		{"POST", "/v1/events/credentials", `{"account":"222222222222","rotate":true}`, 200, "account ca password subject urls user"},
		{"DELETE", "/v1/accounts/shop", "", 200, "done percent step"},
		{"DELETE", "/v1/accounts/shop?force=true", "", 409, "error"},
		{"POST", "/v1/change", `{"action":"demote","node_id":"n-c","dry_run":true}`, 200, "lines"},
		{"POST", "/v1/change", `{"action":"demote","node_id":"n-z","dry_run":true}`, 409, "error"},
		{"POST", "/v1/change", `{"action":"promote","node_id":"n-z"}`, 409, "error"},
		{"GET", "/v1/audit?from=x", "", 409, "error"},
		{"GET", "/v1/audit?account=nobody", "", 409, "error"},
		{"POST", "/v1/instances/i-1/connect?port=22", "", 409, "error"},
		{"POST", "/v1/stop", "", 200, ""},
	} {
		status, kind, body := ask(t, dir, c.method, c.path, c.body)
		wantKind := "application/json"
		if strings.Contains(c.want, "percent") {
			wantKind = "application/x-ndjson"
		}
		if got := keys(t, body); status != c.status || got != c.want || kind != wantKind {
			t.Errorf("%s %s %s: %d, %s with %q, want %d with %q: %s", c.method, c.path, c.body, status, kind, got, c.status, c.want, body)
		}
	}
	if status, _, _ := ask(t, dir, "GET", "/aws/ec2/", ""); status != 404 {
		t.Errorf("another part's route answers %d", status)
	}
}

func TestStepsComeAsTheyAreMade(t *testing.T) {
	c, dir := serve(t)
	c.Follow(t)
	client := admin.NewClient(dir)
	var steps []string
	err := client.Change(t.Context(), admin.Change{Action: admin.Demote, Node: "c"}, func(p admin.Progress) { steps = append(steps, p.Step) })
	if err != nil || len(steps) != 4 || steps[3] != "done" {
		t.Errorf("%q, %v", steps, err)
	}
	err = client.Stream(t.Context(), "DELETE", "/v1/accounts/"+string(operatortest.First), nil, func(p admin.Progress) { t.Errorf("told %+v", p) })
	if err == nil || !strings.Contains(err.Error(), "first account") {
		t.Errorf("got %v", err)
	}
}

func TestAuditEventsAreLinesThatCanBeFollowed(t *testing.T) {
	c, dir := serve(t)
	if _, err := c.CreateToken(t.Context(), admin.TokenRequest{}); err != nil {
		t.Fatal(err)
	}
	enough, seen := errors.New("enough"), 0
	err := admin.NewClient(dir).Lines(t.Context(), "/v1/audit?follow=true", func(line []byte) error {
		if !strings.Contains(string(line), `"eventName":"CreateJoinToken"`) {
			return fmt.Errorf("unexpected %s", line)
		}
		if seen++; seen == 2 {
			return enough
		}
		_, err := c.CreateToken(t.Context(), admin.TokenRequest{})
		return err
	})
	if !errors.Is(err, enough) {
		t.Errorf("%d lines, %v", seen, err)
	}
}

func TestAConnectionIsCarriedToTheInstance(t *testing.T) {
	c, dir := serve(t)
	const id = "i-00000000000000001"
	c.Launch(t, id)
	c.Run(t, id)
	conn, err := admin.Connect(t.Context(), dir, id, 22)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); err != nil || string(got) != id+":22" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := admin.Connect(t.Context(), dir, "i-2", 22); err == nil || !strings.Contains(err.Error(), `instance "i-2" not found`) {
		t.Errorf("got %v", err)
	}
}
