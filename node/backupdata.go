package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/internal/httpjson"
	"hive/shard"
)

// savedBlobs implements archive.Blobs.
type savedBlobs struct{ *shard.Store }

func (s savedBlobs) KeyHash(ctx context.Context, ref fsm.BlobRef) ([32]byte, error) {
	return s.KeyOf(ctx, ref)
}

func (savedBlobs) Gone(err error) bool {
	return errors.Is(err, shard.ErrLost) || errors.Is(err, shard.ErrNotFound)
}

// saveData sends the content for the backup with a name. See archive.Options.
type saveData func(ctx context.Context, name string) (*archive.Data, error)

// dataOf begins to save the content of objects and volumes. Blobs are sent before the states are read. So those that are deleted soon after
// that moment are there too. finish sends what has come since. late are the volumes that are not saved as they are now.
func (n *Node) dataOf(ctx context.Context, to archive.Store, plan fsm.BackupPlan, did func(string)) (finish saveData, late []admin.LateVolume, err error) {
	store, err := n.blobs.store.Wait(ctx)
	if err != nil {
		return nil, nil, err
	}
	sender, err := archive.NewSender(ctx, to, plan.Recipient, n.opts.Dir)
	if err != nil {
		return nil, nil, err
	}
	did("sending the content of objects and volumes")
	from := savedBlobs{store}
	if err := sender.Send(ctx, from, did); err != nil {
		return nil, nil, err
	}
	did("writing checkpoints of volumes")
	if late, err = n.saveVolumes(ctx); err != nil {
		return nil, nil, err
	}
	if err := sender.Send(ctx, from, did); err != nil { // the chunks of the checkpoints, before others take their place
		return nil, nil, err
	}
	return func(ctx context.Context, name string) (*archive.Data, error) {
		if err := sender.Send(ctx, from, did); err != nil {
			return nil, err
		}
		return sender.List(ctx, name)
	}, late, nil
}

// serveLostBlobs lists the blobs that cannot be read because too few of their shards are there, one a line.
func (n *Node) serveLostBlobs(w http.ResponseWriter, r *http.Request) {
	store, err := n.blobs.store.Wait(r.Context())
	if err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
		return
	}
	if err := n.awaitPlaces(r.Context(), store); err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
		return
	}
	out, flush := json.NewEncoder(w), http.NewResponseController(w)
	told := time.Now()
	var some []fsm.BlobRef
	complete := true
	tell := func() error {
		found, err := store.Presence(r.Context(), some)
		for i, p := range found {
			ref := some[i]
			switch {
			case err != nil:
			case p == shard.Away:
				err = fmt.Errorf("blob %v: %w: have the other nodes join first", ref.ID, shard.ErrUnavailable)
			case p == shard.Lost:
				complete = false
				err = out.Encode(admin.LostBlob{ID: ref.ID.String(), Partition: ref.Partition, K: ref.K, M: ref.M, Size: ref.Size})
			}
		}
		if some = some[:0]; err == nil && time.Since(told) > time.Second {
			err, told = flush.Flush(), time.Now()
		}
		return err
	}
	var failure error
	err = store.Live(r.Context(), func(ref fsm.BlobRef) bool {
		if some = append(some, ref); len(some) == lookedForAtOnce {
			failure = tell()
		}
		return failure == nil
	})
	if err = errors.Join(err, failure); err == nil {
		err = tell()
	}
	if err == nil && complete {
		err = n.recordFilled(r.Context())
	}
	if err == nil {
		err = out.Encode(admin.LostBlob{Done: true})
	} else {
		err = out.Encode(admin.LostBlob{Error: err.Error()})
	}
	if err != nil {
		n.log.Info("the list of lost blobs was not sent whole", "err", err)
	}
}

// placesWithin is how long the nodes of a restored cluster have to take the places for objects that the old nodes had.
const placesWithin = time.Minute

// awaitPlaces returns once every place for objects has a node, so that lost blobs can be stored.
func (n *Node) awaitPlaces(ctx context.Context, store *shard.Store) error {
	limit := time.After(placesWithin)
	for {
		changed := n.control.Changed(fsm.PlacementTables...)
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
			return fmt.Errorf("%d of %d places for objects have no node: have the other nodes join first", vacant, all)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// takeBlob stores the content of a lost blob. The body has the hash of its key in front.
func (n *Node) takeBlob(w http.ResponseWriter, r *http.Request) {
	store, err := n.blobs.store.Wait(r.Context())
	if err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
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
		httpjson.Error(w, n.log, http.StatusBadRequest, fmt.Errorf("this is no blob: %w", err))
		return
	}
	if err := store.WriteAgain(r.Context(), ref, key, r.Body); err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
		return
	}
	httpjson.Write(w, n.log, struct{}{})
}
