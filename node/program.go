package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
)

// ErrAgain is Run's answer when the node is to begin again, with the program that is installed by then.
var ErrAgain = errors.New("the node begins again")

// programTimeout bounds what an installed program takes to tell its version.
const programTimeout = 10 * time.Second

// program compares the program that runs with the one that is installed in its place.
func (n *Node) program(ctx context.Context) admin.Program {
	out := admin.Program{Node: n.cfg.Node, Runs: cluster.Version}
	fail := func(err error) admin.Program {
		out.Error = err.Error()
		return out
	}
	if n.opts.Program == "" {
		return fail(errors.New("this node does not run as a program of its own"))
	}
	runs, err := os.Stat("/proc/self/exe")
	if err != nil {
		return fail(err)
	}
	installed, err := os.Stat(n.opts.Program)
	if err != nil {
		return fail(err)
	}
	if out.Other = !os.SameFile(runs, installed); !out.Other {
		out.Installed = cluster.Version
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	raw, err := exec.CommandContext(ctx, n.opts.Program, "version", "--output", "json").Output()
	var says struct {
		Version string `json:"version"`
	}
	if err == nil {
		err = json.Unmarshal(raw, &says)
	}
	if err != nil {
		return fail(fmt.Errorf("%s does not run: %w", n.opts.Program, err))
	}
	out.Installed = says.Version
	return out
}

// again ends the node as a signal does, and has it begin again with the installed program, if that runs.
func (n *Node) again(ctx context.Context) error {
	if p := n.program(ctx); p.Error != "" {
		return errors.New(p.Error)
	}
	n.endToBeginAgain()
	return nil
}

func (n *Node) endToBeginAgain() {
	n.log.Info("the node ends, to begin again")
	n.beginsAgain.Store(true)
	time.AfterFunc(answerFirst, n.stop)
}

// answerFirst is the time in which the caller gets the answer before the node ends.
const answerFirst = 200 * time.Millisecond

func (n *Node) serveProgram(w http.ResponseWriter, r *http.Request) {
	httpjson.Write(w, n.log, n.program(r.Context()))
}

func (n *Node) serveAgain(w http.ResponseWriter, r *http.Request) {
	if err := n.again(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// Program returns what a node runs, and what is installed there.
func (p peers) Program(ctx context.Context, node fsm.NodeID) admin.Program {
	if node == p.n.cfg.Node {
		return p.n.program(ctx)
	}
	out := admin.Program{Node: node}
	err := httpjson.Get(ctx, p.n.port.Client(), "https://"+string(node)+"/program", &out)
	if httpjson.HasStatus(err, http.StatusNotFound) {
		out.Old = true
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out
}

// Restart has a node begin again with the installed program.
func (p peers) Restart(ctx context.Context, node fsm.NodeID) error {
	if node == p.n.cfg.Node {
		return p.n.again(ctx)
	}
	return httpjson.Post(ctx, p.n.port.Client(), "https://"+string(node)+"/restart", struct{}{}, nil)
}
