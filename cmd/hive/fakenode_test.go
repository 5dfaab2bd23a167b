package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"

	"hive/fsm"
	"hive/node/admin"
)

// fake is a daemon's admin socket that answers with a script's files. It decodes them with the types of
// node/admin, so a script cannot contain an answer that a real daemon could not give. It writes each request to a
// file named requests.
type fake struct {
	dir string
	mu  sync.Mutex // guards the file of requests
}

// fakeNode implements `fakenode DIR`, which serves DIR/admin.sock until the script ends.
func fakeNode(ts *testscript.TestScript, _ bool, args []string) {
	dir := ts.MkAbs(args[0])
	ts.Check(os.MkdirAll(dir, 0o700))
	l, err := net.Listen("unix", filepath.Join(dir, admin.Socket))
	ts.Check(err)
	srv := &http.Server{Handler: &fake{dir: dir}}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()
	ts.Defer(func() {
		ts.Check(srv.Close())
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			ts.Fatalf("fake node: %v", err)
		}
	})
}

// fakeAnswers has the type of the answer to each request.
var fakeAnswers = map[string]func() any{
	"GET /v1/index":        func() any { return new([]admin.IndexGroup) },
	"POST /v1/index/split": func() any { return new(admin.IndexSplit) },
	"POST /v1/index/move":  func() any { return new(admin.IndexMove) },

	"GET /v1/status":     func() any { return new(admin.Status) },
	"GET /v1/raft/peers": func() any { return new([]admin.PeerGroup) },
	"GET /v1/digests":    func() any { return new([]admin.Digest) },
	"GET /v1/programs":   func() any { return new([]admin.Program) },
	"POST /v1/restart":   func() any { return new(struct{}) },
	"GET /v1/recovery":   func() any { return new(admin.Recovery) },
	"POST /v1/recovery":  func() any { return new(struct{}) },
	"GET /v1/keys":       func() any { return new([]admin.Key) },
	"POST /v1/keys":      func() any { return new([]admin.Key) },
	"GET /v1/tokens":     func() any { return new([]admin.Token) },
	"POST /v1/tokens":    func() any { return new(admin.NewToken) },
	"POST /v1/scrub":     func() any { return new(admin.Scrub) },
	"GET /v1/disks":      func() any { return new([]admin.NodeDisk) },
	"POST /v1/disks":     func() any { return new([]admin.NodeDisk) },
	"GET /v1/placement":  func() any { return new(admin.Placement) },
	"GET /v1/instances":  func() any { return new([]admin.Instance) },
	"GET /v1/drain":      func() any { return new(admin.Drain) },

	"GET /v1/instances/i-1/why": func() any { return new(fsm.Fits) },
	"POST /v1/drain":            func() any { return new(admin.Drain) },
	"POST /v1/cordon":           func() any { return new(admin.Cordoned) },

	"POST /v1/kms/reset-policy": func() any { return new(admin.KeyPolicyReset) },
	"GET /v1/images/aliases":    func() any { return new([]admin.ImageAlias) },
	"PUT /v1/images/aliases":    func() any { return new(admin.ImageAlias) },
	"DELETE /v1/images/aliases": func() any { return new(struct{}) },

	"GET /v1/sso":             func() any { return new(admin.SSO) },
	"PUT /v1/sso":             func() any { return new(admin.SSO) },
	"GET /v1/network/bridges": func() any { return new([]admin.Bridge) },
	"PUT /v1/network/bridges": func() any { return new(admin.Bridge) },

	"GET /v1/backup":           func() any { return new(admin.BackupPlan) },
	"PUT /v1/backup":           func() any { return new(admin.BackupPlan) },
	"PUT /v1/backup/recipient": func() any { return new(admin.BackupRecipient) },
	"POST /v1/backup/tested":   func() any { return new(admin.BackupRecipient) },
	"POST /v1/backups":         func() any { return new(admin.Progress) },
	"POST /v1/backup/log":      func() any { return new(struct{}) },

	"GET /v1/network/pools":    func() any { return new([]admin.AddressPool) },
	"POST /v1/network/pools":   func() any { return new(admin.AddressPool) },
	"DELETE /v1/network/pools": func() any { return new(struct{}) },
	"GET /v1/network/bgp":      func() any { return new([]admin.BGPPeer) },
	"POST /v1/network/bgp":     func() any { return new(admin.BGPPeer) },
	"DELETE /v1/network/bgp":   func() any { return new(struct{}) },

	"GET /v1/notification-targets":            func() any { return new([]admin.NotificationTarget) },
	"POST /v1/notification-targets":           func() any { return new(admin.NotificationTarget) },
	"POST /v1/notification-targets/hook/test": func() any { return new(admin.TargetTest) },
	"DELETE /v1/notification-targets/hook":    func() any { return new(struct{}) },
	"GET /v1/replication":                     func() any { return new([]admin.Replication) },
	"GET /v1/replication/targets":             func() any { return new([]admin.ReplicationTarget) },
	"POST /v1/replication/targets":            func() any { return new(admin.ReplicationTarget) },
	"POST /v1/replication/targets/test":       func() any { return new(admin.ReplicationTarget) },
	"DELETE /v1/replication/targets":          func() any { return new(struct{}) },
	"POST /v1/replication/resync":             func() any { return new(admin.ReplicationResync) },

	"GET /v1/network/trace": func() any { return new(fsm.Trace) },

	"POST /v1/metrics/token": func() any { return new(admin.ScrapeToken) },
	"GET /v1/observe":        func() any { return new([]admin.Observed) },
	"POST /v1/log-level":     func() any { return new([]admin.LogLevel) },
	"GET /v1/bundle":         func() any { return new(admin.NodeFiles) },
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = f.note(fmt.Sprintf("%s %s %s\n", r.Method, r.URL.Path, body))
	}
	if err == nil {
		err = f.answer(w, r, body)
	}
	if err != nil {
		w.WriteHeader(http.StatusConflict)
		if err := json.NewEncoder(w).Encode(admin.Error{Message: err.Error()}); err != nil {
			panic(err)
		}
	}
}

func (f *fake) note(line string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	file, err := os.OpenFile(filepath.Join(f.dir, "requests"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(line)
	return errors.Join(err, file.Close())
}

func (f *fake) answer(w http.ResponseWriter, r *http.Request, body []byte) error {
	question := r.Method + " " + r.URL.Path
	switch {
	case question == "POST /v1/change":
		return f.change(w, body)
	case r.Method == "DELETE" && strings.HasPrefix(r.URL.Path, "/v1/tokens/"):
		if r.URL.Path != "/v1/tokens/t1" {
			return errors.New("there is no token " + strings.TrimPrefix(r.URL.Path, "/v1/tokens/"))
		}
		return nil
	case fakeAnswers[question] == nil:
		return errors.New("the fake node does not know " + question)
	}
	out := fakeAnswers[question]()
	name := strings.ReplaceAll(strings.ReplaceAll(question, " /v1/", "_"), "/", "_") + ".json"
	raw, err := os.ReadFile(filepath.Join(f.dir, name))
	if err != nil {
		return err
	}
	if err := strictly(raw, out); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(out)
}

// change answers with effect.json for a dry run, and else with the lines of progress.json.
func (f *fake) change(w http.ResponseWriter, body []byte) error {
	var ch admin.Change
	if err := strictly(body, &ch); err != nil {
		return err
	}
	if ch.DryRun {
		raw, err := os.ReadFile(filepath.Join(f.dir, "effect.json"))
		if err != nil {
			return err
		}
		var e admin.Effect
		if err := strictly(raw, &e); err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(e)
	}
	raw, err := os.ReadFile(filepath.Join(f.dir, "progress.json"))
	if err != nil {
		return err
	}
	for line := range bytes.Lines(raw) {
		var p admin.Progress
		if err := strictly(line, &p); err != nil {
			return err
		}
		if err := json.NewEncoder(w).Encode(p); err != nil {
			return err
		}
	}
	return nil
}

func strictly(raw []byte, out any) error {
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.DisallowUnknownFields()
	return dec.Decode(out)
}
