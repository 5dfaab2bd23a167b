package vmimport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/fsm"
	"hive/internal/gpt"
	"hive/internal/supervise"
)

// An import downloads the object, converts it to raw, and writes its non-zero blocks to a snapshot. An appliance is
// unpacked first, and each disk gets a snapshot. The task records the ids of its snapshots and image before it creates
// them, so a restarted import finds what it has left.

const (
	importWrite    = 1 << 20 // bytes of one write
	importWriters  = 4
	importTry      = 30 * time.Second // how long one write is tried again
	importPause    = 200 * time.Millisecond
	progressSteps  = 5 // percent between two records of the progress
	progressRead   = 30
	progressExpand = 40
	progressUnpack = 45 // of an appliance
	progressRaw    = 60
	progressWrite  = 98
	importsDirName = "imports"
)

// errNotOwner means that a task was cancelled or taken over.
var errNotOwner = errors.New("the import is no longer assigned to this node")

// nextImport returns the oldest import for which this node is responsible, and claims it from a lost node.
func (m *Manager) nextImport(ctx context.Context, lost downSince) (next fsm.ImportTask, ok bool) {
	err := m.Control.View(func(v *fsm.View) error {
		m.cfg.Cluster.TrackDown(v, lost, m.cfg.Monotonic())
		for _, t := range fsm.ImportTasks.By(v, fsm.ByState, fsm.ImportActive) {
			if m.responsibleFor(v, t.Node, lost) && (!ok || t.Created < next.Created) {
				next, ok = t, true
			}
		}
		return nil
	})
	if err == nil && ok && next.Node != m.cfg.Node {
		err = m.record(ctx, &next, func(t *fsm.ImportTask) { t.Node = m.cfg.Node })
	}
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, errNotOwner) {
			m.Log.ErrorContext(ctx, "cannot list import tasks", "err", err)
		}
		return next, false
	}
	return next, ok
}

// record updates an import's record. It returns errNotOwner after a concurrent change.
func (m *Manager) record(ctx context.Context, task *fsm.ImportTask, change func(*fsm.ImportTask)) error {
	after := *task
	change(&after)
	err := m.Control.Propose(ctx, &fsm.PutImportTask{Task: after, Rev: task.Rev})
	if errors.Is(err, fsm.ErrConflict) {
		return errNotOwner
	}
	if err != nil {
		return err
	}
	return m.Control.View(func(v *fsm.View) error {
		now, _ := fsm.ImportTasks.Get(v, task.ID)
		if now.Status != after.Status || now.Node != after.Node || now.Progress != after.Progress ||
			now.Message != after.Message {
			return errNotOwner
		}
		*task = now
		return nil
	})
}

// runImport runs an import and records its result. If ctx ends, the task stays active and restarts later.
func (m *Manager) runImport(ctx context.Context, task fsm.ImportTask, dir string) {
	dir = filepath.Join(dir, task.ID)
	log := m.Log.With("task", task.ID)
	err := supervise.Guard(ctx, "ec2-imports", func() error { return m.importDisks(ctx, &task, dir) })
	if gone := os.RemoveAll(dir); gone != nil {
		log.ErrorContext(ctx, "cannot remove import files", "dir", dir, "err", gone)
	}
	switch {
	case err == nil:
		log.InfoContext(ctx, "import completed", "snapshot", task.Snapshot, "image", task.Image)
		return
	case ctx.Err() != nil:
		return
	}
	if errors.Is(err, errNotOwner) && m.takenOver(task) {
		log.InfoContext(ctx, "import stopped: another node has taken it over")
		return
	}
	if drop := m.deleteSnapshots(ctx, task); drop != nil {
		log.ErrorContext(ctx, "cannot delete the snapshot of an import", "snapshot", task.Snapshot, "err", drop)
	}
	if errors.Is(err, errNotOwner) {
		log.InfoContext(ctx, "import stopped: it was cancelled")
		return
	}
	log.WarnContext(ctx, "import failed", "err", err)
	if recordErr := m.record(ctx, &task, func(t *fsm.ImportTask) {
		t.Status, t.Message = fsm.ImportDeleted, failureMessage(err)
	}); recordErr != nil && !errors.Is(recordErr, errNotOwner) {
		log.ErrorContext(ctx, "cannot record import failure; the task will restart", "err", recordErr)
	}
}

// takenOver reports whether another node has claimed an import.
func (m *Manager) takenOver(task fsm.ImportTask) bool {
	var now fsm.ImportTask
	err := m.Control.View(func(v *fsm.View) error { now, _ = fsm.ImportTasks.Get(v, task.ID); return nil })
	return err != nil || now.Node != m.cfg.Node
}

// clientError is a failure that the disk's owner can fix.
type clientError struct{ error }

func (e clientError) Unwrap() error { return e.error }

// failureMessage formats a task's failure as EC2 does.
func failureMessage(err error) string {
	var client clientError
	if errors.As(err, &client) || isRefusal(err) {
		return "ClientError: " + err.Error()
	}
	return "ServerError: " + err.Error()
}

// deleteSnapshots deletes the snapshots of a failed import.
func (m *Manager) deleteSnapshots(ctx context.Context, task fsm.ImportTask) error {
	for _, d := range importedDisks(task) {
		if d.Snapshot == "" {
			continue
		}
		err := m.Control.Propose(ctx, &fsm.DeleteSnapshot{ID: d.Snapshot, Account: task.Account})
		if err != nil && !errors.Is(err, fsm.ErrNotFound) && !errors.Is(err, fsm.ErrInUse) {
			return err
		}
	}
	return nil
}

// importDisks runs all steps of an import.
func (m *Manager) importDisks(ctx context.Context, task *fsm.ImportTask, dir string) error {
	written := true // before a restart
	err := m.Steps.Read(ctx, func(v *fsm.View) error {
		for _, d := range importedDisks(*task) {
			x, _ := fsm.Snapshots.Get(v, d.Snapshot)
			written = written && x.State == fsm.SnapshotCompleted
		}
		return nil
	})
	if err != nil {
		return err
	}
	if !written {
		if err := m.deleteSnapshots(ctx, *task); err != nil {
			return err
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		raw, err := m.fetchDisks(ctx, task, dir)
		if err != nil {
			return err
		}
		if err := m.writeDisks(ctx, task, raw); err != nil {
			return err
		}
	}
	if task.Image != "" {
		if err := m.registerImport(ctx, task); err != nil {
			return err
		}
	}
	if task.Pull != nil {
		if err := m.publishParameters(ctx, task); err != nil {
			return err
		}
	}
	return m.record(ctx, task, func(t *fsm.ImportTask) { t.Status, t.Progress, t.Message = fsm.ImportCompleted, 100, "" })
}

// stage returns a function that records an import's progress between two percentages.
func (m *Manager) stage(
	ctx context.Context, task *fsm.ImportTask, message string, from, to int,
) func(done, total int64) error {
	return func(done, total int64) error {
		if err := m.cfg.CheckSpace(); err != nil {
			return err
		}
		percent := from
		if total > 0 {
			percent += int(int64(to-from) * min(done, total) / total)
		}
		if task.Message == message && percent < task.Progress+progressSteps {
			return nil
		}
		return m.record(ctx, task, func(t *fsm.ImportTask) { t.Message, t.Progress = message, percent })
	}
}

// fetchDisks downloads the object, converts it, and returns the paths of the raw disks.
func (m *Manager) fetchDisks(ctx context.Context, task *fsm.ImportTask, dir string) (raw []string, err error) {
	object, err := m.fetchSource(ctx, task, dir)
	if err != nil {
		return nil, err
	}
	files, format, from := []string{object}, task.Format, progressExpand
	if format == formatOVA {
		format, from = "", progressUnpack // the content of each disk tells its format
		err := m.convertStage(ctx, task, progressExpand, progressUnpack,
			func(ctx context.Context, progress func(done, total int64)) error {
				files, err = m.cfg.Unpack(ctx, object, dir, progress)
				return err
			})
		if err := errors.Join(err, os.Remove(object)); err != nil {
			return nil, err
		}
	}
	for i, file := range files {
		name, part := filepath.Join(dir, fmt.Sprintf("raw%d", i)), (progressRaw-from)/len(files)
		err := m.convertStage(ctx, task, from+i*part, from+(i+1)*part,
			func(ctx context.Context, progress func(done, total int64)) error {
				return m.cfg.ToRaw(ctx, file, format, name, progress)
			})
		if err := errors.Join(err, os.Remove(file)); err != nil {
			return nil, err
		}
		raw = append(raw, name)
	}
	return raw, nil
}

// convertStage runs a conversion. Its failures are client errors.
func (m *Manager) convertStage(
	ctx context.Context, task *fsm.ImportTask, from, to int,
	convert func(ctx context.Context, progress func(done, total int64)) error,
) error {
	report := m.stage(ctx, task, "converting", from, to)
	limited, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := convert(limited, func(done, total int64) {
		if err := report(done, total); err != nil {
			stop(err)
		}
	})
	switch cause := context.Cause(limited); {
	case cause != nil && ctx.Err() == nil:
		return cause
	case err != nil:
		return clientError{err}
	}
	return nil
}

// newDisk is a raw disk, and the command that begins its snapshot.
type newDisk struct {
	file  *os.File
	size  int64
	start *fsm.CreateSnapshot
}

// writeDisks creates the snapshots of raw disks. The first is the root disk.
func (m *Manager) writeDisks(ctx context.Context, task *fsm.ImportTask, raw []string) (err error) {
	var (
		disks []newDisk
		more  []fsm.ImportedDisk
		total int64
	)
	for i, name := range raw {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close() //nolint:errcheck // only read
		d, err := m.newDisk(ctx, task, f)
		if err != nil {
			return err
		}
		if disks = append(disks, d); i > 0 {
			more = append(more, fsm.ImportedDisk{Snapshot: d.start.Snapshot.ID, Size: d.size})
		}
		total += d.size
	}
	boot, root := task.BootMode, disks[0]
	if boot == "" && task.Image != "" {
		if boot, err = detectBootMode(root.file); err != nil {
			return err
		}
	}
	err = m.record(ctx, task, func(t *fsm.ImportTask) {
		t.Snapshot, t.Size, t.More, t.BootMode, t.Message = root.start.Snapshot.ID, root.size, more, boot, "updating"
	})
	if err != nil {
		return err
	}
	report, done := m.stage(ctx, task, "updating", progressRaw, progressWrite), int64(0)
	for _, d := range disks {
		if err := m.Control.Propose(ctx, d.start); err != nil {
			return err
		}
		if err := m.writeBlocks(ctx, d, func(n int64) error { return report(done+n, total) }); err != nil {
			return err
		}
		if err := m.cfg.Blocks.FinishBuilder(ctx, d.start.Snapshot.ID); err != nil {
			return err
		}
		done += d.size
	}
	return nil
}

// newDisk prepares the snapshot of a raw disk.
func (m *Manager) newDisk(ctx context.Context, task *fsm.ImportTask, f *os.File) (newDisk, error) {
	st, err := f.Stat()
	if err != nil {
		return newDisk{}, err
	}
	gib := max(1, (st.Size()+1<<30-1)>>30)
	if largest, _ := blockdevice.TypeNamed("gp3"); gib > largest.Most {
		return newDisk{}, clientError{fmt.Errorf("the disk is %d GiB, but volumes are limited to %d GiB",
			gib, largest.Most)}
	}
	spec := base.SnapshotSpec{
		Description: cmp.Or(task.Description, "Created by AWS-VMImport service for "+task.ID), Size: gib,
		Public: task.Pull != nil,
	}
	cmd, err := m.cfg.PrepareSnapshot(ctx, task.Account, spec)
	return newDisk{f, st.Size(), cmd}, err
}

// detectBootMode returns the boot mode of a raw disk. An unbootable disk is a client error.
func detectBootMode(disk io.ReaderAt) (string, error) {
	uefi, err := gpt.HasESP(disk)
	if err != nil || uefi {
		return base.BootUEFI, err
	}
	bios, err := gpt.HasBootRecord(disk)
	if err == nil && !bios {
		err = clientError{errors.New("the disk has neither an EFI system partition nor a boot record, so it is not bootable")}
	}
	return base.BootBIOS, err
}

// writeBlocks writes what is not zero, several writes at a time.
func (m *Manager) writeBlocks(ctx context.Context, d newDisk, report func(done int64) error) error {
	id, size := d.start.Snapshot.ID, d.size
	group, inner := supervise.WithContext(ctx)
	group.SetLimit(importWriters)
	for off := int64(0); off < size && inner.Err() == nil; off += importWrite {
		if err := report(off); err != nil {
			return errors.Join(err, group.Wait())
		}
		p := make([]byte, min(importWrite, size-off))
		if _, err := d.file.ReadAt(p, off); err != nil && !errors.Is(err, io.EOF) {
			return errors.Join(err, group.Wait())
		}
		if p = trimZeroes(p); p != nil {
			group.Go(func() error { return m.writeBlock(inner, id, p, off) })
		}
	}
	return group.Wait()
}

// trimZeroes removes trailing sectors of zeroes. It returns nil if nothing is left.
func trimZeroes(p []byte) []byte {
	const sector = 512
	var zeroes [sector]byte
	// a disk's size is a multiple of sectors; one that is not gets the rest as zeroes
	p = append(p, zeroes[:-len(p)&(sector-1)]...)
	for end := len(p); end > 0; end -= sector {
		if !bytes.Equal(p[end-sector:end], zeroes[:]) {
			return p[:end]
		}
	}
	return nil
}

// writeBlock writes to a snapshot, and retries while its node is unreachable.
func (m *Manager) writeBlock(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error {
	limited, cancel := context.WithTimeout(ctx, importTry)
	defer cancel()
	for {
		err := m.cfg.Blocks.WriteBuilder(limited, id, p, off)
		if err == nil || limited.Err() != nil {
			return err
		}
		if missing := m.Control.View(func(v *fsm.View) error {
			if x, _ := fsm.Snapshots.Get(v, id); x.State != fsm.SnapshotPending {
				return errNotOwner
			}
			return nil
		}); missing != nil {
			return missing
		}
		timer := time.NewTimer(importPause)
		select {
		case <-timer.C:
		case <-limited.Done():
			timer.Stop()
			return err
		}
	}
}

// registerImport registers the image of completed snapshots.
func (m *Manager) registerImport(ctx context.Context, task *fsm.ImportTask) error {
	if err := m.record(ctx, task, func(t *fsm.ImportTask) {
		t.Message, t.Progress = "preparing ami", progressWrite
	}); err != nil {
		return err
	}
	return m.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if fsm.Images.Has(v, task.Image) {
			return nil, nil // before a restart
		}
		image := fsm.Image{
			ID: task.Image, Account: task.Account, Name: imageName(*task), Description: task.Description, Arch: task.Arch,
			BootMode:   task.BootMode,
			RootDevice: base.DefaultRootDevice, Created: m.Now(),
		}
		for i, d := range importedDisks(*task) {
			x, err := base.CompletedSnapshot(v, task.Account, d.Snapshot)
			if err != nil {
				return nil, err
			}
			image.Mappings = append(image.Mappings, fsm.BlockMapping{
				Device: importDevice(i), Snapshot: x.ID, Size: x.Size, Type: blockdevice.DefaultType, DeleteOnTermination: true,
			})
		}
		if task.Pull != nil {
			return registerPulled(image, task.Pull), nil
		}
		return &fsm.RegisterImage{Image: image}, base.CheckImageNameFree(v, task.Account, image.Name)
	})
}
