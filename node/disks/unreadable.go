package disks

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/index"
	"hive/node/admin"
	"hive/node/internal/httpjson"
	"hive/node/internal/late"
	"hive/s3"
	"hive/shard"
)

// Unreadable serves the list of unreadable data on the admin socket.
type Unreadable struct {
	Store   *late.Value[shard.Store]
	Objects *late.Value[s3.Service]
	Volumes *late.Value[ebs.Manager]
	Router  *index.Router
	View    func(func(*fsm.View) error) error // of the control group
	Log     *slog.Logger
}

// ServeHTTP lists the resources whose data cannot be read, one a line.
func (u *Unreadable) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	store, err := u.Store.Wait(r.Context())
	var objects *s3.Service
	var volumes *ebs.Manager
	if err == nil {
		objects, err = u.Objects.Wait(r.Context())
	}
	if err == nil {
		volumes, err = u.Volumes.Wait(r.Context())
	}
	if err != nil {
		httpjson.Error(w, u.Log, http.StatusConflict, err)
		return
	}
	out, flush := json.NewEncoder(w), http.NewResponseController(w)
	flushed := time.Now()
	s := search{presence: store.Presence, view: u.View, emit: func(line admin.UnreadableLine) error {
		err := out.Encode(line)
		if err == nil && time.Since(flushed) > time.Second/2 {
			err, flushed = flush.Flush(), time.Now()
		}
		return err
	}}
	err = s.objects(r.Context(), objects)
	if err == nil {
		err = s.volumes(r.Context(), volumes)
	}
	if err == nil {
		err = s.held(r.Context(), u.Router)
	}
	last := admin.UnreadableLine{Checked: s.checked, Done: err == nil}
	if err != nil {
		last.Error = err.Error()
	}
	if err := out.Encode(last); err != nil {
		u.Log.Info("cannot send the complete list of unreadable data", "err", err)
	}
}

// search finds unreadable data.
type search struct {
	presence func(context.Context, []fsm.BlobRef) ([]shard.Presence, error)
	emit     func(admin.UnreadableLine) error
	view     func(func(*fsm.View) error) error
	managed  map[fsm.BucketName]fsm.Holder
	checked  int // blobs
}

// presenceBatch is how many blobs the other nodes are asked for in one request.
const presenceBatch = 1000

func (s *search) found(x admin.Unreadable) error {
	return s.emit(admin.UnreadableLine{Unreadable: &x, Checked: s.checked})
}

// check calls missing and reports progress.
func (s *search) check(ctx context.Context, blobs []fsm.BlobRef) (map[fsm.BlobID]bool, error) {
	out, err := s.missing(ctx, blobs)
	if s.checked += len(blobs); err == nil {
		err = s.emit(admin.UnreadableLine{Checked: s.checked})
	}
	return out, err
}

// missing returns the unreadable blobs, each with whether it is permanently lost.
func (s *search) missing(ctx context.Context, blobs []fsm.BlobRef) (map[fsm.BlobID]bool, error) {
	found, err := s.presence(ctx, blobs)
	if err != nil {
		return nil, err
	}
	out := map[fsm.BlobID]bool{}
	for i, p := range found {
		if p != shard.Present {
			out[blobs[i].ID] = p == shard.Lost
		}
	}
	return out, nil
}

func (s *search) objects(ctx context.Context, service *s3.Service) error {
	if err := s.view(func(v *fsm.View) error { s.managed = fsm.ManagedBuckets(v); return nil }); err != nil {
		return err
	}
	var some []s3.Content
	var blobs []fsm.BlobRef
	check := func() error {
		missing, err := s.check(ctx, blobs)
		for _, o := range some {
			if err == nil && lacks(o, missing) {
				err = s.object(ctx, service, o)
			}
		}
		some, blobs = some[:0], blobs[:0]
		return err
	}
	var failure error
	err := service.Contents(ctx, func(c s3.Content) bool {
		some, blobs = append(some, c), append(blobs, c.Blobs...)
		if len(blobs) >= presenceBatch {
			failure = check()
		}
		return failure == nil
	})
	if err = errors.Join(err, failure); err != nil {
		return err
	}
	return check()
}

func lacks(o s3.Content, missing map[fsm.BlobID]bool) bool {
	for _, b := range o.Blobs {
		if _, is := missing[b.ID]; is {
			return true
		}
	}
	return false
}

// object reports an object with missing blobs, unless it was deleted or its shards moved meanwhile.
func (s *search) object(ctx context.Context, service *s3.Service, o s3.Content) error {
	missing, err := s.missing(ctx, o.Blobs)
	if err != nil || len(missing) == 0 {
		return err
	}
	if still, err := service.Exists(ctx, o); err != nil || !still {
		return err
	}
	x := admin.Unreadable{
		Kind: "object", Bucket: o.Bucket, Key: o.Key, Version: o.Version, Size: o.Size, Blobs: len(o.Blobs),
		Missing: len(missing),
	}
	if h, ok := s.managed[o.Bucket]; ok {
		x.Of = new(admin.HolderOf(h))
	}
	for _, lost := range missing {
		x.Lost = x.Lost || lost
	}
	return s.found(x)
}

func (s *search) volumes(ctx context.Context, manager *ebs.Manager) error {
	missing := map[fsm.BlobID]bool{}
	var blobs []fsm.BlobRef
	check := func() error {
		some, err := s.check(ctx, blobs)
		if err == nil && len(some) > 0 {
			some, err = s.missing(ctx, blobs) // shards may have moved meanwhile
		}
		for id, lost := range some {
			missing[id] = lost
		}
		blobs = blobs[:0]
		return err
	}
	var failure error
	err := manager.Live(ctx, nil, func(ref fsm.BlobRef) bool {
		if blobs = append(blobs, ref); len(blobs) >= presenceBatch {
			failure = check()
		}
		return failure == nil
	})
	if err = errors.Join(err, failure); err == nil {
		err = check()
	}
	if err != nil || len(missing) == 0 {
		return err
	}
	lacking, err := manager.Lacking(ctx, missing)
	for _, x := range lacking {
		kind := "volume"
		if strings.HasPrefix(x.ID, "snap-") {
			kind = "snapshot"
		}
		err = errors.Join(err, s.found(admin.Unreadable{
			Kind: kind, ID: x.ID, Account: x.Account, Blobs: x.Blobs, Missing: x.Missing, Lost: x.Lost,
		}))
	}
	return err
}
