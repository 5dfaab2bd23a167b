package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"hive/fsm"
	"hive/internal/seal"
	"hive/node/cluster"
)

// Content counts what is in a backup.
type Content struct {
	Records   uint64 `json:"records"`
	Accounts  int    `json:"accounts"`
	Buckets   int    `json:"buckets"`
	Objects   int    `json:"objects"`
	Volumes   int    `json:"volumes"`
	Instances int    `json:"instances"`
}

func (c *Content) add(v *fsm.View) {
	c.Records += v.Records()
	c.Accounts += len(fsm.Accounts(v, ""))
	c.Buckets += fsm.Buckets.Count(v)
	c.Objects += fsm.Objects.Count(v)
	c.Volumes += fsm.Volumes.Count(v)
	c.Instances += fsm.Instances.Count(v)
}

// Check compares every file with its checksum. It needs no key.
func Check(ctx context.Context, from Store, m *Manifest, did func(Part)) error {
	for _, p := range m.Parts {
		if err := m.check(ctx, from, p, nil); err != nil {
			return err
		}
		did(p)
	}
	return m.checkData(ctx, from)
}

// checkData makes sure that all blobs are there which the backup names. It does not read them.
func (m *Manifest) checkData(ctx context.Context, from Store) error {
	if m.Data == nil {
		return nil
	}
	ids, err := m.list(ctx, from)
	if err != nil {
		return err
	}
	files, err := from.List(ctx, m.Data.Dir+"/")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	there := map[fsm.BlobID]struct{}{}
	for _, f := range files {
		if id, ok := blobOf(f.Name); ok {
			there[id] = struct{}{}
		}
	}
	missing := 0
	for _, id := range ids {
		if _, ok := there[id]; !ok {
			missing++
		}
	}
	if missing > 0 {
		return fmt.Errorf("%w: %d of the %d blobs that %s references are missing",
			ErrDamaged, missing, len(ids), m.Name)
	}
	return nil
}

// Verify restores every state in a temporary directory and counts its records. It also makes sure that the secrets in the states can be
// opened.
func (o *Opened) Verify(ctx context.Context, did func(Part)) (c Content, err error) {
	if c, err = o.restoreAll(ctx, did, func(*fsm.View) error { return nil }); err != nil {
		return c, err
	}
	return c, o.checkData(ctx, o.from)
}

// restoreAll shows every index group's state to look.
func (o *Opened) restoreAll(ctx context.Context, did func(Part), look func(*fsm.View) error) (c Content, err error) {
	dir, err := os.MkdirTemp("", "hive-verify-*")
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for _, p := range o.Groups() {
		if err := o.verify(ctx, p, filepath.Join(dir, string(p.Group)), &c, look); err != nil {
			return c, err
		}
		did(p)
	}
	return c, nil
}

func (o *Opened) verify(ctx context.Context, p Part, path string, c *Content, look func(*fsm.View) error) (err error) {
	m, err := OpenState(path, p.Group)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	if err := o.Load(ctx, p, m); err != nil {
		return err
	}
	return m.View(func(v *fsm.View) error {
		c.add(v)
		if p.Group != fsm.ControlGroup {
			return look(v)
		}
		box, err := seal.New(o.SealKey, rand.Reader)
		if err != nil {
			return err
		}
		have, _ := fsm.TheCluster(v)
		if _, err := cluster.OpenAuthority(have, box); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil
	})
}

// OpenState opens an empty state for a group of a backup.
func OpenState(path string, group fsm.GroupID) (*fsm.Machine, error) {
	class := fsm.Index
	if group == fsm.ControlGroup {
		class = fsm.Control
	}
	return fsm.Open(fsm.Config{Path: path, Class: class, BootID: "backup", Log: slog.New(slog.DiscardHandler)})
}
