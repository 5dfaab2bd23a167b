package index

import (
	"context"
	"errors"
	"fmt"

	"hive/fsm"
)

// keyedPage is how many records one view reads. A long view would prevent the state file from reusing old pages.
const keyedPage = 1000

type keyedRequest struct {
	From string
	In   PartitionSet
}

type keyedBlobs struct {
	Blobs []fsm.BlobRef
	Next  string // "" at the end
}

var keyedQuery = NewQuery("keyed-blobs", func(v *fsm.View, req keyedRequest) (page keyedBlobs, _ error) {
	read := 0
	for key, b := range fsm.KeyedBlobsFrom(v.Unbounded(), req.From) {
		if read++; read > keyedPage {
			page.Next = key
			break
		}
		if req.In.Has(b.Ref.Partition) {
			page.Blobs = append(page.Blobs, b.Ref)
		}
	}
	return page, nil
})

var errScanStopped = errors.New("the caller stopped the scan")

// KeyedBlobs yields every fsm.KeyedBlob of some partitions that exists during the whole call, at least once. It reads a
// source before its new group, including the records in transit, so a split hides none.
func (r *Router) KeyedBlobs(ctx context.Context, in PartitionSet, yield func(fsm.BlobRef) bool) error {
	err := r.EachInOrder(ctx, fsm.Span{}, func(ctx context.Context, g Group) error {
		for req := (keyedRequest{In: in}); ; {
			page, err := keyedQuery.Ask(ctx, g, req)
			if err != nil {
				return fmt.Errorf("keyed blobs in %s: %w", g.ID(), err)
			}
			for _, ref := range page.Blobs {
				if !yield(ref) {
					return errScanStopped
				}
			}
			if req.From = page.Next; req.From == "" {
				return nil
			}
		}
	})
	if errors.Is(err, errScanStopped) {
		return nil
	}
	return err
}

// HeldBlob is a fsm.KeyedBlob with its key.
type HeldBlob struct {
	Key string
	Ref fsm.BlobRef
}

var heldQuery = NewQuery("held-blobs", func(v *fsm.View, from string) (page []HeldBlob, _ error) {
	for key, b := range fsm.KeyedBlobsFrom(v.Unbounded(), from) {
		if page = append(page, HeldBlob{key, b.Ref}); len(page) == keyedPage {
			break
		}
	}
	return page, nil
})

// HeldBlobs is KeyedBlobs for all partitions, in pages and with the keys. reread returns the page as it is now.
func (r *Router) HeldBlobs(ctx context.Context, yield func(page []HeldBlob, reread func() ([]HeldBlob, error)) error) error {
	return r.EachInOrder(ctx, fsm.Span{}, func(ctx context.Context, g Group) error {
		from := ""
		read := func() ([]HeldBlob, error) { return heldQuery.Ask(ctx, g, from) }
		for {
			page, err := read()
			if err != nil || len(page) == 0 {
				return err
			}
			if err := yield(page, read); err != nil {
				return err
			}
			from = page[len(page)-1].Key + "\x00"
		}
	})
}
