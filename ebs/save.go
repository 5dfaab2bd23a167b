package ebs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"hive/fsm"
)

const (
	// saveWithin is how long the checkpoint of one volume may take before a backup goes on without it.
	saveWithin = time.Minute
	// savesAtOnce is how many volumes of a node write their checkpoints at the same time.
	savesAtOnce = 4
)

// Unsaved is a volume whose map lacks writes that are only in its log.
type Unsaved struct {
	Volume fsm.VolumeID `json:"volume"`
	Cause  string       `json:"cause"`
}

// ErrOlder means that a node is of a version that does not know a request.
var ErrOlder = errors.New("the node runs an older version of Hive")

// Save writes checkpoints of the volumes that a node has open, for a backup, which has a volume's map but not its log. The maps then have
// everything that was written before the call. It returns the volumes for which that has failed.
func (m *Manager) Save(ctx context.Context, node fsm.NodeID) (out []Unsaved, err error) {
	if node == m.cfg.Node {
		return m.save(ctx), nil
	}
	resp, err := m.send(ctx, node, "save", nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, resp.Body.Close()) }()
	if resp.StatusCode == http.StatusNotFound {
		return nil, ErrOlder
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("checkpoints on node %s: status %d", node, resp.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, healthMax)).Decode(&out); err != nil {
		return nil, fmt.Errorf("checkpoints on node %s: %w", node, err)
	}
	return out, nil
}

func (m *Manager) save(ctx context.Context) (out []Unsaved) {
	var mu sync.Mutex // guards out
	var work sync.WaitGroup
	free := make(chan struct{}, savesAtOnce)
	for _, o := range m.opened() {
		free <- struct{}{}
		work.Go(func() {
			defer func() { <-free }()
			if err := o.v.save(ctx); err != nil {
				mu.Lock()
				defer mu.Unlock()
				out = append(out, Unsaved{o.v.id, err.Error()})
			}
		})
	}
	work.Wait()
	return out
}

// save writes checkpoints until the map has every record that the log has now.
func (v *volume) save(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, saveWithin, fmt.Errorf("its checkpoint is taking longer than %s", saveWithin))
	defer cancel()
	v.mu.Lock()
	wanted := v.seq
	v.mu.Unlock()
	for {
		v.mu.Lock()
		there := v.at.Seq >= wanted || !v.changedLocked()
		v.mu.Unlock()
		if there {
			return nil
		}
		if _, err := v.checkpoint(ctx); err != nil {
			if cause := context.Cause(ctx); cause != nil {
				return cause
			}
			return err
		}
	}
}

func (m *Manager) serveSave(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(m.save(r.Context())); err != nil {
		m.cfg.Log.Debug("cannot send checkpoint results to peer", "err", err)
	}
}
