package disks

import (
	"context"
	"errors"
	"maps"
	"slices"

	"hive/fsm"
	"hive/index"
	"hive/node/admin"
)

// held reports the resources of services whose keyed blobs are missing, such as queues and log groups.
func (s *search) held(ctx context.Context, router *index.Router) error {
	all := map[string]*admin.Unreadable{}
	err := router.HeldBlobs(ctx, func(page []index.HeldBlob, reread func() ([]index.HeldBlob, error)) error {
		missing, err := s.missingOf(ctx, page, reread)
		for _, b := range page {
			id := fsm.KeyedBlobOwner(b.Key)
			if all[id] == nil {
				all[id] = &admin.Unreadable{ID: id}
			}
			x := all[id]
			x.Blobs++
			if lost, is := missing[b.Ref.ID]; is {
				x.Missing, x.Lost = x.Missing+1, x.Lost || lost
			}
		}
		return err
	})
	if errors.Is(err, fsm.ErrNewer) {
		return errors.New("messages and log events were not checked: run the command again when all nodes are upgraded")
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if err == nil && all[id].Missing > 0 {
			err = s.holder(*all[id])
		}
	}
	return err
}

// missingOf is check without the blobs that were deleted or whose shards moved meanwhile.
func (s *search) missingOf(
	ctx context.Context, page []index.HeldBlob, reread func() ([]index.HeldBlob, error),
) (map[fsm.BlobID]bool, error) {
	var blobs []fsm.BlobRef
	for _, b := range page {
		blobs = append(blobs, b.Ref)
	}
	missing, err := s.check(ctx, blobs)
	if err != nil || len(missing) == 0 {
		return nil, err
	}
	now, err := reread()
	if err != nil {
		return nil, err
	}
	blobs = nil
	for _, b := range page {
		pushedOut := len(now) >= len(page) && b.Key > now[len(now)-1].Key
		if _, is := missing[b.Ref.ID]; is && (pushedOut || slices.Contains(now, b)) {
			blobs = append(blobs, b.Ref)
		}
	}
	return s.missing(ctx, blobs)
}

// holder reports a resource unless it has been deleted.
func (s *search) holder(x admin.Unreadable) error {
	err := s.view(func(v *fsm.View) error {
		if h, ok := fsm.HolderByID(v, x.ID); ok {
			x.Kind, x.Account, x.Of = h.Type, h.Account, new(admin.HolderOf(h))
		}
		return nil
	})
	if err != nil || x.Of == nil {
		return err
	}
	return s.found(x)
}
