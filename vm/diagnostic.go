package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"

	"hive/fsm"
)

// maxVariables is more than the UEFI variables of any firmware take.
const maxVariables = 8 << 20

// Interrupt sends an instance a non-maskable interrupt, by which most systems write down why they hang, or crash with a dump. Errors: ErrNotHere,
// ErrNotRunning.
func (a *Agent) Interrupt(ctx context.Context, id fsm.InstanceID) error {
	g, err := a.running(id)
	if err != nil {
		return err
	}
	return g.execute(ctx, "inject-nmi", nil, nil)
}

// Variables returns the UEFI variables that an instance has on this node, as its firmware stores them. They are empty if it has none. The error
// is ErrNotHere if the instance has not been on this node last.
func (a *Agent) Variables(id fsm.InstanceID) ([]byte, error) {
	here := false
	err := a.cfg.Control.View(func(v *fsm.View) error {
		i, ok := fsm.Instances.Get(v, id)
		here = ok && i.Node == a.cfg.Node
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !here {
		return nil, fmt.Errorf("%s: %w", id, ErrNotHere)
	}
	text, _, err := readVariables(filepath.Join(a.cfg.Dir, string(id), varsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// handleDiagnostics serves Interrupt and Variables to other nodes.
func (a *Agent) handleDiagnostics(mux *http.ServeMux) {
	mux.HandleFunc("POST /instance/{id}/interrupt", func(w http.ResponseWriter, r *http.Request) {
		if err := a.Interrupt(r.Context(), fsm.InstanceID(r.PathValue("id"))); err != nil {
			refuse(w, err)
		}
	})
	mux.HandleFunc("GET /instance/{id}/variables", func(w http.ResponseWriter, r *http.Request) {
		text, err := a.Variables(fsm.InstanceID(r.PathValue("id")))
		if err != nil {
			refuse(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		if _, err := w.Write(text); err != nil {
			a.cfg.Log.Debug("cannot send UEFI variables", "err", err) // the client has gone
		}
	})
}

// AskToInterrupt calls Agent.Interrupt on another node. base is the scheme and host of that node's agent.
func AskToInterrupt(ctx context.Context, client *http.Client, base string, id fsm.InstanceID) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/instance/"+string(id)+"/interrupt", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	switch resp.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusNotFound:
		return fmt.Errorf("%s: %w", id, ErrNotHere)
	case http.StatusConflict:
		return fmt.Errorf("%s: %w", id, ErrNotRunning)
	}
	return fmt.Errorf("%s: %s", base, resp.Status)
}

// FetchVariables calls Agent.Variables on another node.
func FetchVariables(ctx context.Context, client *http.Client, base string, id fsm.InstanceID) ([]byte, error) {
	text, _, err := fetch(ctx, client, base+"/instance/"+string(id)+"/variables", maxVariables)
	return text, err
}
