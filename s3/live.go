package s3

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"hive/fsm"
	"hive/index"
)

const (
	// livePage is how many records one view reads. A long view would prevent the state file from reusing old pages.
	livePage = 1000
	// followRenamesEvery keeps a slow caller of Live from taking longer than renames are remembered.
	followRenamesEvery = renameMemory / 24
)

// Live yields the blobs of some partitions that records refer to, until yield returns false. A blob that is referred to
// during the whole call is yielded at least once, or Live fails. A reference can move in three ways:
//
//   - from a part to a manifest, so Live reads a group's parts first;
//   - by a split, so it reads a source before its new group, including the records in transit;
//   - by a rename to any key, so it follows the renames into each group from its first page to the end of the call.
func (s *Service) Live(ctx context.Context, in index.PartitionSet, yield func(fsm.BlobRef) bool) error {
	l := &liveScan{in: in, yield: yield, clock: s.cfg.Clock, followed: s.cfg.Clock()}
	err := s.cfg.Router.EachInOrder(ctx, fsm.Span{}, l.group)
	if err == nil {
		err = l.followRenames(ctx)
	}
	if errors.Is(err, errScanStopped) {
		return nil
	}
	return err
}

var errScanStopped = errors.New("the caller stopped the scan")

// liveScan is a call of Live.
type liveScan struct {
	in       index.PartitionSet
	yield    func(fsm.BlobRef) bool
	clock    func() time.Time
	renames  []renameCursor // of the groups that were begun
	followed time.Time
}

type renameCursor struct {
	group index.Group
	seen  uint64 // the index of the last log entry that was looked at
}

func (l *liveScan) group(ctx context.Context, g index.Group) error {
	for at := (liveCursor{}); at.Stage != liveDone; {
		page, err := liveQuery.Ask(ctx, g, liveRequest{at, l.in})
		if err != nil {
			return fmt.Errorf("blobs in %s: %w", g.ID(), err)
		}
		if at == (liveCursor{}) {
			l.renames = append(l.renames, renameCursor{g, page.Index})
		}
		if err = l.emit(page.Blobs); err == nil && l.clock().Sub(l.followed) > followRenamesEvery {
			err = l.followRenames(ctx)
		}
		if err != nil {
			return err
		}
		at = page.Next
	}
	return nil
}

func (l *liveScan) emit(blobs []fsm.BlobRef) error {
	for _, ref := range blobs {
		if !l.yield(ref) {
			return errScanStopped
		}
	}
	return nil
}

// followRenames yields the blobs of the renames up to now.
func (l *liveScan) followRenames(ctx context.Context) error {
	l.followed = l.clock()
	for i := range l.renames {
		for c, end := &l.renames[i], uint64(math.MaxUint64); c.seen < end; {
			page, err := renamedQuery.Ask(ctx, c.group, renamedRequest{c.seen, l.in})
			if err != nil {
				return fmt.Errorf("follow renames in %s: %w", c.group.ID(), err)
			}
			if err := l.emit(page.Blobs); err != nil {
				return err
			}
			c.seen, end = page.Next, min(end, page.Index)
		}
	}
	return nil
}

// The stages of a group's scan.
const (
	liveParts = iota
	liveManifests
	liveVersions
	liveDone
)

type liveCursor struct {
	Stage    int
	Row      string // of parts or manifests
	Versions versionCursor
}

type liveRequest struct {
	At liveCursor
	In index.PartitionSet
}

// blobPage is the answer to a query of Live.
type blobPage[Cursor any] struct {
	Blobs []fsm.BlobRef
	Next  Cursor
	Index uint64 // of the view
}

var liveQuery = index.NewQuery("s3.live", func(v *fsm.View, req liveRequest) (blobPage[liveCursor], error) {
	var blobs []fsm.BlobRef
	v, at, end := v.Unbounded(), req.At, false
	switch at.Stage {
	case liveParts:
		blobs, at.Row, end = liveRows(v, fsm.Parts, at.Row, func(p fsm.Part) []fsm.BlobRef { return refs(p.Blob) })
	case liveManifests:
		blobs, at.Row, end = liveRows(v, fsm.Manifests, at.Row, manifestRefs)
	default:
		var page []version
		page, at.Versions, end = versionsFrom(v, at.Versions)
		for i := range page {
			blobs = append(blobs, refs(page[i].Blob)...)
		}
	}
	if end {
		at = liveCursor{Stage: at.Stage + 1}
	}
	return blobPage[liveCursor]{onlyIn(req.In, blobs), at, v.Index()}, nil
})

type renamedRequest struct {
	After uint64 // a log index
	In    index.PartitionSet
}

var renamedQuery = index.NewQuery("s3.renamed", func(v *fsm.View, req renamedRequest) (blobPage[uint64], error) {
	blobs, next, err := fsm.RenamedAfter(v, req.After, livePage)
	return blobPage[uint64]{onlyIn(req.In, blobs), next, v.Index()}, err
})

// liveRows returns the blobs of a page of a table. Each blob counts as a record, because a manifest has up to 10,000.
func liveRows[K ~string, V any](
	v *fsm.View, t *fsm.Table[K, V], from string, of func(V) []fsm.BlobRef,
) (blobs []fsm.BlobRef, next string, end bool) {
	rows := 0
	for k, row := range t.From(v, K(from)) {
		if max(rows, len(blobs)) >= livePage {
			return blobs, string(k), false
		}
		rows++
		blobs = append(blobs, of(row)...)
	}
	return blobs, "", true
}

func onlyIn(in index.PartitionSet, blobs []fsm.BlobRef) []fsm.BlobRef {
	return slices.DeleteFunc(blobs, func(ref fsm.BlobRef) bool { return !in.Has(ref.Partition) })
}

func refs(blob *fsm.BlobRef) []fsm.BlobRef {
	if blob == nil {
		return nil
	}
	return []fsm.BlobRef{*blob}
}

func manifestRefs(m fsm.Manifest) (out []fsm.BlobRef) {
	for i := range m.Parts {
		out = append(out, refs(m.Parts[i].Blob)...)
	}
	return out
}
