package s3

import (
	"context"
	"errors"
	"fmt"

	"hive/fsm"
)

// livePage is how many records one view reads. A long view would prevent the state file from reusing old pages.
const livePage = 1000

// Live yields every blob that a record in this node's state refers to, until yield returns false. A blob that is
// referred to during the whole call is yielded at least once. Blobs move from a part to a manifest, so Live reads the parts
// first. And they move to another key, so it reads the renames that happen meanwhile.
func (s *Service) Live(ctx context.Context, yield func(fsm.BlobRef) bool) error {
	for _, g := range s.cfg.Index {
		more, err := liveIn(ctx, s, g, yield)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

func liveIn(ctx context.Context, s *Service, g Group, yield func(fsm.BlobRef) bool) (more bool, err error) {
	parts := func(p fsm.Part) []fsm.BlobRef { return refs(p.Blob) }
	manifests := func(m fsm.Manifest) (out []fsm.BlobRef) {
		for i := range m.Parts {
			out = append(out, refs(m.Parts[i].Blob)...)
		}
		return out
	}
	more, err = liveRows(ctx, s, g, fsm.Parts, parts, yield)
	if err == nil && more {
		more, err = liveRows(ctx, s, g, fsm.Manifests, manifests, yield)
	}
	if err == nil && more {
		more, err = liveObjects(ctx, s, g, yield)
	}
	return more, err
}

// liveObjects yields the blobs of the objects and of their other versions.
func liveObjects(ctx context.Context, s *Service, g Group, yield func(fsm.BlobRef) bool) (more bool, err error) {
	renames := renameFollower{s: s, g: g}
	if renames.seen, err = renames.index(); err != nil {
		return false, err
	}
	read := 0
	var lost error
	more, err = eachVersion(ctx, s, g, func(x version) (more bool) {
		more = x.Blob == nil || yield(*x.Blob)
		if read++; more && read%livePage == 0 { // a slow caller may take longer for all pages than renames are remembered
			more, lost = renames.catchUp(yield)
		}
		return more
	})
	if err = errors.Join(err, lost); err != nil || !more {
		return false, err
	}
	return renames.catchUp(yield)
}

// renameFollower finds the blobs that have moved to another key, which may be on a page that was read already.
type renameFollower struct {
	s    *Service
	g    Group
	seen uint64 // the index of the last log entry that was looked at
}

// catchUp yields the blobs of the renames up to now.
func (f *renameFollower) catchUp(yield func(fsm.BlobRef) bool) (more bool, err error) {
	now, err := f.index()
	if err != nil {
		return false, err
	}
	for f.seen < now {
		var page []fsm.BlobRef
		err := f.s.local(f.g, func(v *fsm.View) (err error) {
			page, f.seen, err = fsm.RenamedAfter(v, f.seen, livePage)
			return err
		})
		if err != nil {
			return false, fmt.Errorf("follow renames: %w", err)
		}
		for _, ref := range page {
			if !yield(ref) {
				return false, nil
			}
		}
	}
	return true, nil
}

// index returns the last log entry that this node has applied.
func (f *renameFollower) index() (index uint64, err error) {
	err = f.s.local(f.g, func(v *fsm.View) error { index = v.Index(); return nil })
	return index, err
}

// version is an object or another version of one.
type version struct {
	id fsm.ObjectID
	fsm.Object
}

// eachVersion reads the objects together with their other versions. An object moves from one table to the other when its
// key gets another newest version. So each view reads both tables from the same key on, and reads the current object
// again when it continues among the versions of a key.
func eachVersion(ctx context.Context, s *Service, g Group, yield func(version) bool) (more bool, err error) {
	from, end := fsm.VersionKey(""), false
	for !end {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		var page []version
		err := s.local(g, func(v *fsm.View) error {
			page, from, end = versionsFrom(v, from)
			return nil
		})
		if err != nil {
			return false, err
		}
		for _, x := range page {
			if !yield(x) {
				return false, nil
			}
		}
	}
	return true, nil
}

// versionsFrom returns a page of objects and versions, and where the next page begins.
func versionsFrom(v *fsm.View, from fsm.VersionKey) (page []version, next fsm.VersionKey, end bool) {
	start, _ := from.Split()
	var current []version
	last := fsm.ObjectID("") // the page ends before this key; "" at the end of the table
	for id, o := range fsm.Objects.From(v, start) {
		if len(current) == livePage {
			last = id
			break
		}
		current = append(current, version{id, o})
	}
	next, end = fsm.VersionKey(last)+"\x00", last == ""
	n := 0
	for k, o := range fsm.Versions.From(v, from) {
		id, _ := k.Split()
		if last != "" && id >= last {
			break
		}
		if n == livePage {
			next, end, last = k, false, id+"\x00" // with the key's current object, which the next page reads again
			break
		}
		n++
		page = append(page, version{id, o})
	}
	for _, x := range current {
		if last == "" || x.id < last {
			page = append(page, x)
		}
	}
	return page, next, end
}

func refs(blob *fsm.BlobRef) []fsm.BlobRef {
	if blob == nil {
		return nil
	}
	return []fsm.BlobRef{*blob}
}

func liveRows[K ~string, V any](ctx context.Context, s *Service, g Group, t fsm.Table[K, V], of func(V) []fsm.BlobRef, yield func(fsm.BlobRef) bool) (more bool, err error) {
	from, end := K(""), false
	for !end {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		var page []fsm.BlobRef
		err := s.local(g, func(v *fsm.View) error {
			rows := 0
			end = true
			for k, row := range t.From(v, from) {
				if rows == livePage {
					from, end = k, false
					return nil
				}
				rows++
				page = append(page, of(row)...)
			}
			return nil
		})
		if err != nil {
			return false, err
		}
		for _, ref := range page {
			if !yield(ref) {
				return false, nil
			}
		}
	}
	return true, nil
}
