package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/follow"
	"hive/node/internal/httpjson"
	"hive/shard"
)

// presenceBatch is the number of blobs in one query to the other nodes.
const presenceBatch = 1000

// ServeLostBlobs lists the blobs that cannot be read because too few of their shards are there, one a line.
func (m *Manager) ServeLostBlobs(w http.ResponseWriter, r *http.Request) {
	store, err := m.cfg.Store.Wait(r.Context())
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	if err := m.awaitSlots(r.Context(), store); err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	out, flush := json.NewEncoder(w), http.NewResponseController(w)
	reported := time.Now()
	var some []fsm.BlobRef
	complete := true
	report := func() error {
		found, err := awaitPresence(r.Context(), store, some)
		for i, p := range found {
			ref := some[i]
			switch {
			case err != nil:
			case p == shard.Away:
				err = fmt.Errorf("blob %v: %w: join the other nodes first", ref.ID, shard.ErrUnavailable)
			case p == shard.Lost:
				complete = false
				err = out.Encode(admin.LostBlob{ID: ref.ID.String(), Partition: ref.Partition, K: ref.K, M: ref.M, Size: ref.Size})
			}
		}
		if some = some[:0]; err == nil && time.Since(reported) > time.Second {
			err, reported = flush.Flush(), time.Now()
		}
		return err
	}
	var failure error
	err = store.Live(r.Context(), func(ref fsm.BlobRef) bool {
		if some = append(some, ref); len(some) == presenceBatch {
			failure = report()
		}
		return failure == nil
	})
	if err = errors.Join(err, failure); err == nil {
		err = report()
	}
	if err == nil && complete {
		err = m.recordFilled(r.Context())
	}
	if err == nil {
		err = out.Encode(admin.LostBlob{Done: true})
	} else {
		err = out.Encode(admin.LostBlob{Error: err.Error()})
	}
	if err != nil {
		m.cfg.Log.Info("cannot send the complete list of lost blobs", "err", err)
	}
}

// presenceTimeout is how long a node that has just joined has to start serving its shards.
const presenceTimeout = 10 * time.Second

type presenceChecker interface {
	Presence(context.Context, []shard.Ref) ([]shard.Presence, error)
}

// awaitPresence repeats a presence query while its result depends on a node that does not respond.
func awaitPresence(ctx context.Context, store presenceChecker, refs []shard.Ref) ([]shard.Presence, error) {
	limit := time.After(presenceTimeout)
	for {
		found, err := store.Presence(ctx, refs)
		if err != nil || !slices.Contains(found, shard.Away) {
			return found, err
		}
		select {
		case <-time.After(250 * time.Millisecond):
		case <-limit:
			return found, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// slotsTimeout is how long the nodes of a restored cluster have to take over the old nodes' shard slots.
const slotsTimeout = time.Minute

// awaitSlots returns once every shard slot has a node, so that lost blobs can be stored.
func (m *Manager) awaitSlots(ctx context.Context, store *shard.Store) error {
	limit := time.After(slotsTimeout)
	for {
		changed := m.cfg.Control.Changed(fsm.PlacementTables...)
		table, err := store.Table()
		if err != nil {
			return err
		}
		all, vacant, _ := table.Places()
		if vacant == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-limit:
			return fmt.Errorf("%d of %d shard slots are unassigned: join the other nodes first", vacant, all)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ServePutBlob stores the content of a lost blob. The body has the hash of its key in front.
func (m *Manager) ServePutBlob(w http.ResponseWriter, r *http.Request) {
	store, err := m.cfg.Store.Wait(r.Context())
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	var lost admin.LostBlob
	ref := fsm.BlobRef{}
	err = json.Unmarshal([]byte(r.URL.Query().Get("blob")), &lost)
	if err == nil {
		ref.Partition, ref.K, ref.M, ref.Size = lost.Partition, lost.K, lost.M, lost.Size
		ref.ID, err = fsm.ParseBlobID(lost.ID)
	}
	var key shard.KeyHash
	if err == nil {
		_, err = io.ReadFull(r.Body, key[:])
	}
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusBadRequest, fmt.Errorf("invalid blob: %w", err))
		return
	}
	if err := store.WriteAgain(r.Context(), ref, key, r.Body); err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	httpjson.Write(w, m.cfg.Log, struct{}{})
}

// WatchFill records when a restored cluster no longer lacks content, also if the operator has deleted the objects.
func (m *Manager) WatchFill(ctx context.Context) error {
	var next time.Time
	return follow.Loop("shard-placement", m.cfg.Control, m.cfg.Log, func(ctx context.Context) error {
		began := time.Now()
		if !m.cfg.Control.IsLeader() || began.Before(next) {
			return nil
		}
		var c fsm.Cluster
		err := m.cfg.Control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil })
		if err != nil || !c.Restored.Unfilled {
			return err
		}
		complete, err := allPresent(ctx, m.cfg.Store.Load())
		next = began.Add(20 * time.Since(began)) // a large index is scanned for 5 % of the time at most
		if err != nil || !complete {
			return err
		}
		return m.recordFilled(ctx)
	}, fsm.ClusterTable).Run(ctx)
}

// allPresent reports whether every live blob can be read. It stops at the first one that cannot.
func allPresent(ctx context.Context, store *shard.Store) (bool, error) {
	var batch []fsm.BlobRef
	var failure error
	complete := true
	check := func() bool {
		var found []shard.Presence
		found, failure = store.Presence(ctx, batch)
		complete = failure == nil && !slices.ContainsFunc(found, func(p shard.Presence) bool { return p != shard.Present })
		batch = batch[:0]
		return complete
	}
	err := store.Live(ctx, func(ref fsm.BlobRef) bool {
		batch = append(batch, ref)
		return complete && (len(batch) < presenceBatch || check())
	})
	if err == nil && complete {
		check()
	}
	return complete, errors.Join(err, failure)
}

// recordFilled records that the cluster lacks no content.
func (m *Manager) recordFilled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	for {
		var cmd fsm.Command
		err := m.cfg.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			if c, _ := fsm.ReadCluster(d); c.Restored.Unfilled {
				c.Restored.Unfilled = false
				fsm.SaveCluster(d, c)
				cmd = d.Command()
			}
			return nil
		})
		if err != nil || cmd == nil {
			return err
		}
		if err := m.cfg.Control.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
}
