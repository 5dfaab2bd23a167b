package ebs

import (
	"cmp"
	"context"
	"slices"

	"hive/fsm"
)

// Lacking is a volume or a snapshot some of whose blobs cannot be read.
type Lacking struct {
	ID      string // of the volume or the snapshot
	Account fsm.AccountID
	Blobs   int // that it has, as far as its map can be read
	Missing int
	Lost    bool // some of what is missing never comes back
}

// Lacking returns the volumes and snapshots that need any of the missing blobs. It reads their maps, but no data. lost is true for a
// blob that never comes back.
func (m *Manager) Lacking(ctx context.Context, lost map[fsm.BlobID]bool) ([]Lacking, error) {
	if err := m.cfg.Control.ReadIndex(ctx); err != nil {
		return nil, err
	}
	type mapped struct {
		Lacking
		root fsm.BlobRef
	}
	var all []mapped
	err := m.cfg.Control.View(func(v *fsm.View) error {
		for id, x := range fsm.Volumes.Scan(v, "") {
			if x.Map.Root != nil {
				all = append(all, mapped{Lacking{ID: string(id), Account: x.Holder()}, *x.Map.Root})
			}
		}
		for id, x := range fsm.Snapshots.Scan(v, "") {
			if x.Map.Root != nil {
				all = append(all, mapped{Lacking{ID: string(id), Account: x.Holder()}, *x.Map.Root})
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var out []Lacking
	for _, x := range all {
		if err := m.count(ctx, &x.Lacking, x.root, lost); err != nil {
			return nil, err
		}
		if x.Missing > 0 {
			out = append(out, x.Lacking)
		}
	}
	slices.SortFunc(out, func(a, b Lacking) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

// count counts the blobs of a map. What a missing page lists cannot be counted.
func (m *Manager) count(ctx context.Context, x *Lacking, root fsm.BlobRef, lost map[fsm.BlobID]bool) error {
	has := func(ref fsm.BlobRef) bool {
		x.Blobs++
		never, missing := lost[ref.ID]
		if missing {
			x.Missing++
			x.Lost = x.Lost || never
		}
		return !missing
	}
	if !has(root) {
		return nil
	}
	r, err := m.shared.content.root(ctx, &root)
	if err != nil {
		return err
	}
	for _, e := range r.pages {
		if !has(e.ref) {
			continue
		}
		p, err := m.shared.content.page(ctx, e.ref)
		if err != nil {
			return err
		}
		for _, c := range p.chunks {
			has(c)
		}
	}
	return nil
}
