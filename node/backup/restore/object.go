package restore

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"slices"
	"sync"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/s3"
)

// eachVersion handles the versions to restore. Those of one key are handled one at a time.
func (b *bucketRestore) eachVersion(ctx context.Context, handle func(context.Context, s3.SavedObject) error) error {
	prefix, found := fsm.NewObjectID(b.oldName, b.oldPrefix), false
	walk := func(visit func(s3.SavedObject) error) error {
		return b.source.eachIndex(ctx, b.saved, prefix, func(v *fsm.View, span fsm.Span) error {
			for id, o := range b.versions(v, prefix) {
				if !span.Contains(id) || b.in.Type == admin.RestoreObject && id != prefix {
					continue
				}
				found = true
				x, err := b.savedObject(v, id, o)
				if err == nil {
					err = visit(x)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	var keys [256]sync.Mutex
	err := inParallel(ctx, walk, func(ctx context.Context, x s3.SavedObject) error {
		lock := &keys[uint8(crc32.ChecksumIEEE([]byte(x.Key)))]
		lock.Lock()
		defer lock.Unlock()
		if err := handle(ctx, x); err != nil {
			return fmt.Errorf("object %q: %w", x.Key, err)
		}
		return nil
	})
	if err == nil && !found && b.in.Type != admin.RestoreBucket {
		return fmt.Errorf("the backup has no %s %q: see `hive backup browse %s`", b.in.Type, b.original.ID, b.oldName)
	}
	return err
}

func (b *bucketRestore) versions(v *fsm.View, prefix fsm.ObjectID) iter.Seq2[fsm.ObjectID, fsm.Object] {
	return func(yield func(fsm.ObjectID, fsm.Object) bool) {
		for id, o := range fsm.Objects.Scan(v, prefix) {
			if !yield(id, o) {
				return
			}
		}
		for key, o := range fsm.Versions.Scan(v, fsm.VersionKey(prefix)) {
			if id, _ := key.Split(); !b.own || !yield(id, o) {
				return
			}
		}
	}
}

func (b *bucketRestore) savedObject(v *fsm.View, id fsm.ObjectID, o fsm.Object) (x s3.SavedObject, err error) {
	_, key := id.Split()
	x = s3.SavedObject{Key: b.newPrefix + key[len(b.oldPrefix):], Object: o, History: b.own}
	if o.Upload != "" {
		manifest, _ := fsm.Manifests.Get(v, o.Upload)
		x.Parts = manifest.Parts
	}
	if o.Crypt == nil || o.Crypt.Kind == fsm.SSEC {
		return x, nil
	}
	use := fsm.ObjectKeyUse(b.oldName, o.Crypt.Context)
	if x.DataKey, err = b.source.keys.Open(b.saved, b.original.Account, use, o.Crypt.Key); err != nil {
		return x, nil //nolint:nilerr // lacksKey treats it as damaged
	}
	crypt := *o.Crypt
	x.Object.Crypt, crypt.KeyAlias = &crypt, ""
	return x, b.Control.View(func(v *fsm.View) (err error) {
		crypt.CustomerKey, err = b.chooseKey(v, crypt.CustomerKey)
		return err
	})
}

func lacksKey(x s3.SavedObject) bool {
	return x.Object.Crypt != nil && x.Object.Crypt.Kind != fsm.SSEC && x.DataKey == nil
}

func (b *bucketRestore) verifyVersion(ctx context.Context, x s3.SavedObject) (err error) {
	if b.exists {
		if has, err := b.target().Has(ctx, x); has || err != nil {
			return err
		}
	}
	if lacksKey(x) {
		err = fmt.Errorf("%w: the object's key was deleted or lost before the backup", archive.ErrDamaged)
	}
	for _, ref := range x.Blobs() {
		if err == nil {
			err = b.verify(ctx, ref)
		}
	}
	switch {
	case !errors.Is(err, archive.ErrDamaged):
		return err
	case !b.in.SkipDamaged:
		return fmt.Errorf("%w: choose another backup, or omit such objects with --skip-damaged", err)
	}
	b.note("Skipped %q: %v.", x.Key, err)
	b.update(func(s *admin.RestoreJob) { s.Damaged++ })
	return nil
}

func (b *bucketRestore) copyVersion(ctx context.Context, x s3.SavedObject) (err error) {
	if lacksKey(x) || slices.ContainsFunc(x.Blobs(), b.blobs.isDamaged) {
		return nil
	}
	has := false
	if b.exists {
		has, err = b.target().Has(ctx, x)
	}
	if !has && err == nil {
		err = b.target().Restore(ctx, x, b.copyBlob)
	}
	switch {
	case has || errors.Is(err, s3.ErrChangedHere):
		b.update(func(s *admin.RestoreJob) { s.Existing++ })
	case err != nil:
		return err
	default:
		b.update(func(s *admin.RestoreJob) { s.Objects++ })
	}
	return nil
}

func (b *bucketRestore) copyBlob(ctx context.Context, ref fsm.BlobRef, use func(io.Reader) error) error {
	if err := b.blobs.open(ctx, ref, use); err != nil {
		return err
	}
	b.update(func(s *admin.RestoreJob) { s.Copied += ref.Size })
	return nil
}
