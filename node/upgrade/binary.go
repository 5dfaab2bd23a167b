package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
)

// RestarterConfig has the dependencies of Restarter.
type RestarterConfig struct {
	Node   fsm.NodeID
	Binary string // path of the installed binary, or "" if this process is not hive
	Stop   func() // stops the daemon
	Log    *slog.Logger
}

// Restarter restarts the daemon in place.
type Restarter struct {
	cfg       RestarterConfig
	requested atomic.Bool
}

// NewRestarter returns a new Restarter.
func NewRestarter(cfg RestarterConfig) *Restarter { return &Restarter{cfg: cfg} }

// Register adds the routes of the cluster port.
func (re *Restarter) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET /program", re.serveVersions)
	mux.HandleFunc("POST /restart", re.serveRestart)
}

// Requested reports whether the daemon stops in order to restart.
func (re *Restarter) Requested() bool { return re.requested.Load() }

// versionTimeout limits the wait for the installed binary's version.
const versionTimeout = 10 * time.Second

// Versions compares the running binary with the installed one.
func (re *Restarter) Versions(ctx context.Context) admin.Program {
	out := admin.Program{Node: re.cfg.Node, Runs: cluster.Version}
	fail := func(err error) admin.Program {
		out.Error = err.Error()
		return out
	}
	if re.cfg.Binary == "" {
		return fail(errors.New("this node is not running as a standalone process"))
	}
	runs, err := os.Stat("/proc/self/exe")
	if err != nil {
		return fail(err)
	}
	installed, err := os.Stat(re.cfg.Binary)
	if err != nil {
		return fail(err)
	}
	if out.Other = !os.SameFile(runs, installed); !out.Other {
		out.Installed = cluster.Version
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	raw, err := exec.CommandContext(ctx, re.cfg.Binary, "version", "--output", "json").Output()
	var reported struct {
		Version string `json:"version"`
	}
	if err == nil {
		err = json.Unmarshal(raw, &reported)
	}
	if err != nil {
		return fail(fmt.Errorf("cannot run %s: %w", re.cfg.Binary, err))
	}
	out.Installed = reported.Version
	return out
}

// CheckAndRestart restarts the daemon gracefully if the installed binary runs.
func (re *Restarter) CheckAndRestart(ctx context.Context) error {
	if p := re.Versions(ctx); p.Error != "" {
		return errors.New(p.Error)
	}
	re.Restart()
	return nil
}

// Restart stops the daemon shortly, and marks the stop as a restart.
func (re *Restarter) Restart() {
	re.cfg.Log.Info("stopping the node for a restart")
	re.requested.Store(true)
	time.AfterFunc(responseDelay, re.cfg.Stop)
}

// responseDelay is the time in which the caller gets the answer before the node ends.
const responseDelay = 200 * time.Millisecond

func (re *Restarter) serveVersions(w http.ResponseWriter, r *http.Request) {
	httpjson.Write(w, re.cfg.Log, re.Versions(r.Context()))
}

func (re *Restarter) serveRestart(w http.ResponseWriter, r *http.Request) {
	if err := re.CheckAndRestart(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
