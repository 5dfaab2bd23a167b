package vmimport

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"hive/ec2/base"
	"hive/fsm"
	"hive/internal/supervise"
)

// An export reads the snapshot into a sparse file, converts it, and uploads it in parts. The object's key contains the
// task's id, so a restarted export finds the object or its incomplete uploads.

const (
	exportsDirName   = "exports"
	blockSize        = 512 << 10 // bytes of one read
	exportWindow     = 1 << 30   // bytes whose extents are listed at once
	exportedRead     = 40        // percent
	exportedConvert  = 70
	exportedWrite    = 99
	exportReadsAhead = 4
)

func objectOf(t fsm.ExportTask) ObjectName { return ObjectName{t.Account, t.Bucket, exportKey(t)} }

// nextExport returns the oldest export for which this node is responsible, and claims it from a lost node.
func (m *Manager) nextExport(ctx context.Context, lost downSince) (next fsm.ExportTask, ok bool) {
	err := m.Control.View(func(v *fsm.View) error {
		m.cfg.Cluster.TrackDown(v, lost, m.cfg.Monotonic())
		for _, t := range fsm.ExportTasks.By(v, fsm.ByState, exportActive) {
			if m.responsibleFor(v, t.Node, lost) && (!ok || t.Created < next.Created) {
				next, ok = t, true
			}
		}
		return nil
	})
	if err == nil && ok && next.Node != m.cfg.Node {
		err = m.recordExport(ctx, &next, func(t *fsm.ExportTask) { t.Node = m.cfg.Node })
	}
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, errNotOwner) {
			m.Log.ErrorContext(ctx, "cannot list export tasks", "err", err)
		}
		return next, false
	}
	return next, ok
}

// recordExport changes a task's record. It returns errNotOwner if the export is no longer active, or another node's.
func (m *Manager) recordExport(ctx context.Context, task *fsm.ExportTask, change func(*fsm.ExportTask)) error {
	var now fsm.ExportTask
	err := m.Decide(ctx, nil, func(d *fsm.Draft) error {
		now, _ = fsm.ExportTasks.Read(d, task.ID)
		if now.Status != exportActive || now.Node != task.Node {
			return errNotOwner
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

// runExport runs an export and records its result. If ctx ends, the task stays active and restarts later.
func (m *Manager) runExport(ctx context.Context, task fsm.ExportTask, dir string) {
	dir = filepath.Join(dir, task.ID)
	log := m.Log.With("task", task.ID)
	err := supervise.Guard(ctx, "ec2-exports", func() error { return m.export(ctx, &task, dir) })
	if gone := os.RemoveAll(dir); gone != nil {
		log.ErrorContext(ctx, "cannot remove export files", "dir", dir, "err", gone)
	}
	if err == nil {
		log.InfoContext(ctx, "export completed", "bucket", task.Bucket, "key", exportKey(task))
		return
	}
	if ctx.Err() != nil {
		return
	}
	now, unread := m.reloadExport(task)
	if unread != nil {
		log.ErrorContext(ctx, "cannot read export task; it will restart", "err", unread)
		return
	}
	if now.Status == exportActive && now.Node != m.cfg.Node {
		log.InfoContext(ctx, "export stopped: another node has taken it over")
		return
	}
	if left := m.cfg.Store.Abandon(ctx, objectOf(task)); left != nil {
		log.ErrorContext(ctx, "cannot abort the incomplete upload of an export", "bucket", task.Bucket, "key",
			exportKey(task), "err", left)
	}
	if now.Status != exportActive {
		log.InfoContext(ctx, "export stopped: it was cancelled")
		return
	}
	log.WarnContext(ctx, "export failed", "err", err)
	recordErr := m.recordExport(ctx, &task, func(t *fsm.ExportTask) {
		t.Status, t.Message = exportDeleted, failureMessage(err)
	})
	if recordErr != nil && !errors.Is(recordErr, errNotOwner) {
		log.ErrorContext(ctx, "cannot record export failure; the task will restart", "err", recordErr)
	}
}

// reloadExport returns the present record of an export.
func (m *Manager) reloadExport(task fsm.ExportTask) (now fsm.ExportTask, err error) {
	return now, m.Control.View(func(v *fsm.View) error { now, _ = fsm.ExportTasks.Get(v, task.ID); return nil })
}

// export runs all steps of an export.
func (m *Manager) export(ctx context.Context, task *fsm.ExportTask, dir string) error {
	there, err := m.cfg.Store.Has(ctx, objectOf(*task)) // before a restart
	if err != nil {
		return err
	}
	if !there {
		if err := m.writeExport(ctx, task, dir); err != nil {
			return err
		}
	}
	return m.recordExport(ctx, task, func(t *fsm.ExportTask) {
		t.Status, t.Progress, t.Message = exportCompleted, 100, ""
	})
}

func (m *Manager) writeExport(ctx context.Context, task *fsm.ExportTask, dir string) error {
	object := objectOf(*task)
	if err := m.cfg.Store.Abandon(ctx, object); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	name, err := m.readDisk(ctx, task, dir)
	if err != nil {
		return err
	}
	if task.Format != "RAW" {
		if name, err = m.convertDisk(ctx, task, name); err != nil {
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
	report := m.exportStage(ctx, task, "updating", exportedConvert, exportedWrite)
	return m.cfg.Store.Write(ctx, object, f, st.Size(), func(done int64) error {
		if done < st.Size() {
			return report(done, st.Size())
		}
		return m.recordExport(ctx, task, func(t *fsm.ExportTask) { t.Message, t.Progress = exportFinishing, exportedWrite })
	})
}

// exportStage returns a function that records an export's progress between two percentages. It returns errNotOwner once
// the export is cancelled or taken over.
func (m *Manager) exportStage(
	ctx context.Context, task *fsm.ExportTask, message string, from, to int,
) func(done, total int64) error {
	return func(done, total int64) error {
		if err := m.cfg.CheckSpace(); err != nil {
			return err
		}
		percent := from + int(int64(to-from)*min(done, total)/max(total, 1))
		if task.Message != message || percent >= task.Progress+progressSteps {
			return m.recordExport(ctx, task, func(t *fsm.ExportTask) { t.Message, t.Progress = message, percent })
		}
		now, err := m.reloadExport(*task)
		if err == nil && (now.Status != exportActive || now.Node != m.cfg.Node) {
			err = errNotOwner
		}
		return err
	}
}

// readDisk writes the image's root disk to a sparse file, and returns its name.
func (m *Manager) readDisk(ctx context.Context, task *fsm.ExportTask, dir string) (string, error) {
	var disk fsm.Snapshot
	err := m.Steps.Read(ctx, func(v *fsm.View) error {
		x, err := base.OwnImage(v, task.Account, task.Image)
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
	report := m.exportStage(ctx, task, "validating", 0, exportedRead)
	for off := int64(0); off < size && err == nil; off += exportWindow {
		if err = report(off, size); err == nil {
			err = m.readWindow(ctx, disk.ID, f, off)
		}
	}
	return name, errors.Join(err, f.Close())
}

// readWindow copies the blocks of a snapshot within a window that were ever written.
func (m *Manager) readWindow(ctx context.Context, id fsm.SnapshotID, f *os.File, from int64) error {
	var blocks []int64 // offsets
	err := m.cfg.Blocks.SnapshotExtents(ctx, id, from, exportWindow, func(off, n int64) bool {
		at := off / blockSize * blockSize
		if last := len(blocks) - 1; last >= 0 && at <= blocks[last] {
			at = blocks[last] + blockSize
		}
		for ; at < off+n; at += blockSize {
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
			p := make([]byte, blockSize)
			if err := m.cfg.Blocks.ReadSnapshot(inner, id, p, off); err != nil {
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

// convertDisk converts a raw disk to the task's format, and removes the raw file.
func (m *Manager) convertDisk(ctx context.Context, task *fsm.ExportTask, raw string) (string, error) {
	name := filepath.Join(filepath.Dir(raw), task.ID+"."+strings.ToLower(task.Format))
	report := m.exportStage(ctx, task, "converting", exportedRead, exportedConvert)
	limited, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := m.cfg.FromRaw(limited, raw, task.Format, name, func(done, total int64) {
		if err := report(done, total); err != nil {
			stop(err)
		}
	})
	if cause := context.Cause(limited); cause != nil && ctx.Err() == nil {
		return "", cause
	}
	return name, errors.Join(err, os.Remove(raw))
}
