package ec2

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// An export is carried out by one node, one at a time: the snapshot is read to a sparse file, converted to the format that was asked for,
// and written to the bucket by a multipart upload. The object's name has the id of the task. So whoever begins again finds out whether the
// object is there, and which uploads were left.

const (
	exportsDirName   = "exports"
	exportWindow     = 1 << 30 // bytes whose extents are listed at once
	exportedRead     = 40      // percent
	exportedConvert  = 70
	exportedWrite    = 99
	exportReadsAhead = 4
)

// exports tells whether this node can carry out exports.
func (s *Service) exports() bool {
	return s.cfg.Store != nil && s.cfg.Blocks != nil && s.cfg.FromRaw != nil
}

func objectOf(t fsm.ExportTask) ObjectName { return ObjectName{t.Account, t.Bucket, exportKey(t)} }

// runExports carries out this node's exports until ctx ends.
func (s *Service) runExports(ctx context.Context) {
	if !s.exports() {
		return
	}
	dir := filepath.Join(s.cfg.Scratch, exportsDirName)
	if err := os.RemoveAll(dir); err != nil { // of a daemon that was killed
		s.Log.ErrorContext(ctx, "files of earlier exports are not removed", "dir", dir, "err", err)
	}
	lost := map[fsm.NodeID]time.Time{}
	for ctx.Err() == nil {
		changed := s.cfg.Control.Changed(fsm.ExportTasks)
		s.noteLost(lost)
		if task, ok := s.nextExport(ctx, lost); ok {
			s.carryOutExport(ctx, task, filepath.Join(dir, task.ID))
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-tick.After(every):
		}
	}
}

// nextExport returns the oldest export that this node has to carry out, and takes it from a lost node.
func (s *Service) nextExport(ctx context.Context, lost map[fsm.NodeID]time.Time) (next fsm.ExportTask, ok bool) {
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, t := range fsm.ExportTasks.By(v, fsm.ByState, exportActive) {
			if s.hasToDo(v, t.Node, lost) && (!ok || t.Created < next.Created) {
				next, ok = t, true
			}
		}
		return nil
	})
	if err == nil && ok && next.Node != s.cfg.Node {
		err = s.recordExport(ctx, &next, func(t *fsm.ExportTask) { t.Node = s.cfg.Node })
	}
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, errOver) {
			s.Log.ErrorContext(ctx, "exports cannot be looked up", "err", err)
		}
		return next, false
	}
	return next, ok
}

// recordExport changes a task's record. It returns errOver if the export is no longer active, or another node's.
func (s *Service) recordExport(ctx context.Context, task *fsm.ExportTask, change func(*fsm.ExportTask)) error {
	var now fsm.ExportTask
	err := s.Decide(ctx, nil, func(d *fsm.Draft) error {
		now, _ = fsm.ExportTasks.Read(d, task.ID)
		if now.Status != exportActive || now.Node != task.Node {
			return errOver
		}
		change(&now)
		fsm.ExportTasks.Save(d, now.ID, now)
		return nil
	})
	if err == nil {
		*task = now
	}
	return err
}

// carryOutExport carries one export out, and records how it ended. When ctx ends it stays active, to be begun again.
func (s *Service) carryOutExport(ctx context.Context, task fsm.ExportTask, dir string) {
	log := s.Log.With("task", task.ID)
	err := supervise.Guard(ctx, "ec2-exports", func() error { return s.export(ctx, &task, dir) })
	if gone := os.RemoveAll(dir); gone != nil {
		log.ErrorContext(ctx, "an export's files are not removed", "dir", dir, "err", gone)
	}
	if err == nil {
		log.InfoContext(ctx, "export completed", "bucket", task.Bucket, "key", exportKey(task))
		return
	}
	if ctx.Err() != nil {
		return
	}
	now, unread := s.exportNow(task)
	if unread != nil {
		log.ErrorContext(ctx, "an export's record cannot be read; it begins again", "err", unread)
		return
	}
	if now.Status == exportActive && now.Node != s.cfg.Node {
		log.InfoContext(ctx, "export given up: another node carries it out")
		return
	}
	if left := s.cfg.Store.Abandon(ctx, objectOf(task)); left != nil {
		log.ErrorContext(ctx, "an export's unfinished upload is not removed", "bucket", task.Bucket, "key", exportKey(task), "err", left)
	}
	if now.Status != exportActive {
		log.InfoContext(ctx, "export given up: it was cancelled")
		return
	}
	log.WarnContext(ctx, "export failed", "err", err)
	told := s.recordExport(ctx, &task, func(t *fsm.ExportTask) { t.Status, t.Message = exportDeleted, failureOf(err) })
	if told != nil && !errors.Is(told, errOver) {
		log.ErrorContext(ctx, "an export's failure is not recorded; it begins again", "err", told)
	}
}

// exportNow returns the present record of an export.
func (s *Service) exportNow(task fsm.ExportTask) (now fsm.ExportTask, err error) {
	return now, s.cfg.Control.View(func(v *fsm.View) error { now, _ = fsm.ExportTasks.Get(v, task.ID); return nil })
}

// export goes through an export from its first step to its last.
func (s *Service) export(ctx context.Context, task *fsm.ExportTask, dir string) error {
	there, err := s.cfg.Store.Has(ctx, objectOf(*task)) // from before this node's daemon was started again
	if err != nil {
		return err
	}
	if !there {
		if err := s.writeExport(ctx, task, dir); err != nil {
			return err
		}
	}
	return s.recordExport(ctx, task, func(t *fsm.ExportTask) { t.Status, t.Progress, t.Message = exportCompleted, 100, "" })
}

func (s *Service) writeExport(ctx context.Context, task *fsm.ExportTask, dir string) error {
	object := objectOf(*task)
	if err := s.cfg.Store.Abandon(ctx, object); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	name, err := s.readDisk(ctx, task, dir)
	if err != nil {
		return err
	}
	if task.Format != "RAW" {
		if name, err = s.convertDisk(ctx, task, name); err != nil {
			return err
		}
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // only read
	st, err := f.Stat()
	if err != nil {
		return err
	}
	tell := s.exportStage(ctx, task, "updating", exportedConvert, exportedWrite)
	return s.cfg.Store.Write(ctx, object, f, st.Size(), func(done int64) error {
		if done < st.Size() {
			return tell(done, st.Size())
		}
		return s.recordExport(ctx, task, func(t *fsm.ExportTask) { t.Message, t.Progress = exportFinishing, exportedWrite })
	})
}

// exportStage returns a function that records how an export goes: percents from the first to the last, at most every progressSteps. It
// returns errOver once the export was cancelled or taken.
func (s *Service) exportStage(ctx context.Context, task *fsm.ExportTask, message string, from, to int) func(done, total int64) error {
	return func(done, total int64) error {
		if err := s.cfg.Room(); err != nil {
			return err
		}
		percent := from + int(int64(to-from)*min(done, total)/max(total, 1))
		if task.Message != message || percent >= task.Progress+progressSteps {
			return s.recordExport(ctx, task, func(t *fsm.ExportTask) { t.Message, t.Progress = message, percent })
		}
		now, err := s.exportNow(*task)
		if err == nil && (now.Status != exportActive || now.Node != s.cfg.Node) {
			err = errOver
		}
		return err
	}
}

// readDisk writes the image's root disk to a sparse file, and returns its name.
func (s *Service) readDisk(ctx context.Context, task *fsm.ExportTask, dir string) (string, error) {
	var disk fsm.Snapshot
	err := s.Steps.Read(ctx, func(v *fsm.View) error {
		x, err := ownImage(v, task.Account, task.Image)
		if err == nil {
			disk, err = rootOf(v, x)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "raw")
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	size := disk.Size << 30
	err = f.Truncate(size)
	tell := s.exportStage(ctx, task, "validating", 0, exportedRead)
	for off := int64(0); off < size && err == nil; off += exportWindow {
		if err = tell(off, size); err == nil {
			err = s.readWindow(ctx, disk.ID, f, off)
		}
	}
	return name, errors.Join(err, f.Close())
}

// readWindow copies the blocks of a snapshot within a window that were ever written.
func (s *Service) readWindow(ctx context.Context, id fsm.SnapshotID, f *os.File, from int64) error {
	var blocks []int64 // offsets
	err := s.cfg.Blocks.SnapshotExtents(ctx, id, from, exportWindow, func(off, n int64) bool {
		at := off / BlockSize * BlockSize
		if last := len(blocks) - 1; last >= 0 && at <= blocks[last] {
			at = blocks[last] + BlockSize
		}
		for ; at < off+n; at += BlockSize {
			blocks = append(blocks, at)
		}
		return true
	})
	if err != nil {
		return err
	}
	group, inner := supervise.WithContext(ctx)
	group.SetLimit(exportReadsAhead)
	for _, off := range blocks {
		if inner.Err() != nil {
			break
		}
		group.Go(func() error {
			p := make([]byte, BlockSize)
			if err := s.cfg.Blocks.ReadSnapshot(inner, id, p, off); err != nil {
				return err
			}
			if p = trimZeroes(p); p == nil {
				return nil
			}
			_, err := f.WriteAt(p, off)
			return err
		})
	}
	return group.Wait()
}

// convertDisk makes a file of the task's format of a raw disk, which it removes.
func (s *Service) convertDisk(ctx context.Context, task *fsm.ExportTask, raw string) (string, error) {
	name := filepath.Join(filepath.Dir(raw), task.ID+"."+strings.ToLower(task.Format))
	tell := s.exportStage(ctx, task, "converting", exportedRead, exportedConvert)
	limited, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := s.cfg.FromRaw(limited, raw, task.Format, name, func(done, total int64) {
		if err := tell(done, total); err != nil {
			stop(err)
		}
	})
	if cause := context.Cause(limited); cause != nil && ctx.Err() == nil {
		return "", cause
	}
	return name, errors.Join(err, os.Remove(raw))
}
