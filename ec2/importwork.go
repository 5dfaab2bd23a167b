package ec2

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"hive/awsd/auth/principal"
	"hive/ec2/blockdevice"
	"hive/fsm"
	"hive/internal/gpt"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// An import is carried out by one node, one at a time: the object is read to a file, made raw, and what is not zero is
// written through the snapshot's builder. An appliance is unpacked first, and each of its disks gets a snapshot. The
// record of the task says before each step which snapshots and image it makes, so that a node that begins again finds
// what it has left.

const (
	importWrite    = 1 << 20 // bytes of one write
	importWriters  = 4
	importTry      = 30 * time.Second // how long one write is tried again
	importPause    = 200 * time.Millisecond
	progressSteps  = 5 // percent between two records of the progress
	progressRead   = 30
	progressUnpack = 45 // of an appliance
	progressRaw    = 60
	progressWrite  = 98
	importsDirName = "imports"
)

// errOver is an import that somebody else has ended.
var errOver = errors.New("the import is no longer this node's to carry out")

// imports tells whether this node can carry out imports.
func (s *Service) imports() bool {
	return s.cfg.Objects != nil && s.cfg.ToRaw != nil && s.cfg.Unpack != nil
}

// runImports carries out this node's imports until ctx ends.
func (s *Service) runImports(ctx context.Context) {
	if !s.imports() {
		return
	}
	dir := filepath.Join(s.cfg.Scratch, importsDirName)
	if err := os.RemoveAll(dir); err != nil { // of a daemon that was killed
		s.Log.ErrorContext(ctx, "files of earlier imports are not removed", "dir", dir, "err", err)
	}
	lost := map[fsm.NodeID]time.Time{}
	for ctx.Err() == nil {
		changed := s.cfg.Control.Changed(fsm.ImportTasks)
		s.noteLost(lost)
		task, ok := s.nextImport(ctx, lost)
		if ok {
			s.carryOut(ctx, task, filepath.Join(dir, task.ID))
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-tick.After(every):
		}
	}
}

// nextImport is the oldest import that this node has to carry out: its own, or on the leader one of a node that is lost,
// which it takes.
func (s *Service) nextImport(ctx context.Context, lost map[fsm.NodeID]time.Time) (next fsm.ImportTask, ok bool) {
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, t := range fsm.ImportTasks.By(v, fsm.ByState, importActive) {
			if s.hasToDo(v, t.Node, lost) && (!ok || t.Created < next.Created) {
				next, ok = t, true
			}
		}
		return nil
	})
	if err == nil && ok && next.Node != s.cfg.Node {
		err = s.record(ctx, &next, func(t *fsm.ImportTask) { t.Node = s.cfg.Node })
	}
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, errOver) {
			s.Log.ErrorContext(ctx, "imports cannot be looked up", "err", err)
		}
		return next, false
	}
	return next, ok
}

// hasToDo tells whether this node has to carry out the task of a node: its own, or on the leader that of a lost node.
func (s *Service) hasToDo(v *fsm.View, node fsm.NodeID, lost map[fsm.NodeID]time.Time) bool {
	since, dead := lost[node]
	return node == s.cfg.Node || s.cfg.Leader() && (dead && s.Clock().Sub(since) >= s.cfg.NodeLostAfter || !fsm.Members.Has(v, node))
}

// record changes a task's record; errOver when it has been changed by others.
func (s *Service) record(ctx context.Context, task *fsm.ImportTask, change func(*fsm.ImportTask)) error {
	after := *task
	change(&after)
	err := s.cfg.Control.Propose(ctx, &fsm.PutImportTask{Task: after, Rev: task.Rev})
	if errors.Is(err, fsm.ErrConflict) {
		return errOver
	}
	if err != nil {
		return err
	}
	return s.cfg.Control.View(func(v *fsm.View) error {
		now, _ := fsm.ImportTasks.Get(v, task.ID)
		if now.Status != after.Status || now.Node != after.Node || now.Progress != after.Progress || now.Message != after.Message {
			return errOver
		}
		*task = now
		return nil
	})
}

// carryOut carries one import out, and records how it ended. When ctx ends it stays active, to be begun again.
func (s *Service) carryOut(ctx context.Context, task fsm.ImportTask, dir string) {
	log := s.Log.With("task", task.ID)
	err := supervise.Guard(ctx, "ec2-imports", func() error { return s.carry(ctx, &task, dir) })
	if gone := os.RemoveAll(dir); gone != nil {
		log.ErrorContext(ctx, "an import's files are not removed", "dir", dir, "err", gone)
	}
	switch {
	case err == nil:
		log.InfoContext(ctx, "import completed", "snapshot", task.Snapshot, "image", task.Image)
		return
	case ctx.Err() != nil:
		return
	}
	if errors.Is(err, errOver) && s.takenOver(task) {
		log.InfoContext(ctx, "import given up: another node carries it out")
		return
	}
	if drop := s.dropPending(ctx, task); drop != nil {
		log.ErrorContext(ctx, "an import's snapshot is not removed", "snapshot", task.Snapshot, "err", drop)
	}
	if errors.Is(err, errOver) {
		log.InfoContext(ctx, "import given up: it was cancelled")
		return
	}
	log.WarnContext(ctx, "import failed", "err", err)
	if told := s.record(ctx, &task, func(t *fsm.ImportTask) { t.Status, t.Message = importDeleted, failureOf(err) }); told != nil && !errors.Is(told, errOver) {
		log.ErrorContext(ctx, "an import's failure is not recorded; it begins again", "err", told)
	}
}

// takenOver tells whether another node has an import now.
func (s *Service) takenOver(task fsm.ImportTask) bool {
	var now fsm.ImportTask
	err := s.cfg.Control.View(func(v *fsm.View) error { now, _ = fsm.ImportTasks.Get(v, task.ID); return nil })
	return err != nil || now.Node != s.cfg.Node
}

// clientError is a failure that the disk's owner can mend.
type clientError struct{ error }

func (e clientError) Unwrap() error { return e.error }

// failureOf words why an import has failed, as EC2 does: whose fault it is, and what.
func failureOf(err error) string {
	var client clientError
	if errors.As(err, &client) || isRefusal(err) {
		return "ClientError: " + err.Error()
	}
	return "ServerError: " + err.Error()
}

// dropPending deletes the snapshots of an import that comes to nothing.
func (s *Service) dropPending(ctx context.Context, task fsm.ImportTask) error {
	for _, d := range importedDisks(task) {
		if d.Snapshot == "" {
			continue
		}
		err := s.cfg.Control.Propose(ctx, &fsm.DeleteSnapshot{ID: d.Snapshot, Account: task.Account})
		if err != nil && !errors.Is(err, fsm.ErrNotFound) && !errors.Is(err, fsm.ErrInUse) {
			return err
		}
	}
	return nil
}

// carry is the import from its first step to its last.
func (s *Service) carry(ctx context.Context, task *fsm.ImportTask, dir string) error {
	written := true // if it was before this node's daemon was started again
	err := s.Steps.Read(ctx, func(v *fsm.View) error {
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
		if err := s.dropPending(ctx, *task); err != nil {
			return err
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		raw, err := s.fetchDisks(ctx, task, dir)
		if err != nil {
			return err
		}
		if err := s.writeDisks(ctx, task, raw); err != nil {
			return err
		}
	}
	if task.Image != "" {
		if err := s.registerImport(ctx, task); err != nil {
			return err
		}
	}
	return s.record(ctx, task, func(t *fsm.ImportTask) { t.Status, t.Progress, t.Message = importCompleted, 100, "" })
}

// stage tells how an import goes: percents from the first to the last, at most every progressSteps.
func (s *Service) stage(ctx context.Context, task *fsm.ImportTask, message string, from, to int) func(done, total int64) error {
	return func(done, total int64) error {
		if err := s.cfg.Room(); err != nil {
			return err
		}
		percent := from
		if total > 0 {
			percent += int(int64(to-from) * min(done, total) / total)
		}
		if task.Message == message && percent < task.Progress+progressSteps {
			return nil
		}
		return s.record(ctx, task, func(t *fsm.ImportTask) { t.Message, t.Progress = message, percent })
	}
}

// fetchDisks reads the object to a file and makes raw disks of it. It returns their files' names.
func (s *Service) fetchDisks(ctx context.Context, task *fsm.ImportTask, dir string) (raw []string, err error) {
	body, size, err := s.cfg.Objects(ctx, principal.RootOf(string(task.Account), s.Region), task.Bucket, task.Key)
	if err != nil {
		return nil, err
	}
	object := filepath.Join(dir, "object")
	err = s.copyObject(ctx, task, body, size, object)
	if err := errors.Join(err, body.Close()); err != nil {
		return nil, fmt.Errorf("read s3://%s/%s: %w", task.Bucket, task.Key, err)
	}
	files, format, from := []string{object}, task.Format, progressRead
	if format == formatOVA {
		format, from = "", progressUnpack // the content of each disk tells its format
		err := s.convertStage(ctx, task, progressRead, progressUnpack, func(ctx context.Context, progress func(done, total int64)) error {
			files, err = s.cfg.Unpack(ctx, object, dir, progress)
			return err
		})
		if err := errors.Join(err, os.Remove(object)); err != nil {
			return nil, err
		}
	}
	for i, file := range files {
		name, part := filepath.Join(dir, fmt.Sprintf("raw%d", i)), (progressRaw-from)/len(files)
		err := s.convertStage(ctx, task, from+i*part, from+(i+1)*part, func(ctx context.Context, progress func(done, total int64)) error {
			return s.cfg.ToRaw(ctx, file, format, name, progress)
		})
		if err := errors.Join(err, os.Remove(file)); err != nil {
			return nil, err
		}
		raw = append(raw, name)
	}
	return raw, nil
}

// convertStage runs a step that changes the format of the object's content. What fails there is the fault of the object's owner.
func (s *Service) convertStage(ctx context.Context, task *fsm.ImportTask, from, to int, convert func(ctx context.Context, progress func(done, total int64)) error) error {
	tell := s.stage(ctx, task, "converting", from, to)
	limited, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := convert(limited, func(done, total int64) {
		if err := tell(done, total); err != nil {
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

func (s *Service) copyObject(ctx context.Context, task *fsm.ImportTask, body io.Reader, size int64, name string) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	tell := s.stage(ctx, task, "validating", 0, progressRead)
	var done int64
	for err = tell(0, size); err == nil; err = tell(done, size) {
		var n int64
		n, err = io.CopyN(f, body, 8<<20)
		done += n
		if err != nil || ctx.Err() != nil {
			err = errors.Join(err, ctx.Err())
			break
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err == nil && done != size {
		err = fmt.Errorf("the object has %d bytes, %d came", size, done)
	}
	return errors.Join(err, f.Close())
}

// newDisk is a raw disk, and the command that begins its snapshot.
type newDisk struct {
	file  *os.File
	size  int64
	begin *fsm.CreateSnapshot
}

// writeDisks makes the snapshots of raw disks, the first of which is the root disk.
func (s *Service) writeDisks(ctx context.Context, task *fsm.ImportTask, raw []string) (err error) {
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
		d, err := s.newDisk(ctx, task, f)
		if err != nil {
			return err
		}
		if disks = append(disks, d); i > 0 {
			more = append(more, fsm.ImportedDisk{Snapshot: d.begin.Snapshot.ID, Size: d.size})
		}
		total += d.size
	}
	boot, root := task.BootMode, disks[0]
	if boot == "" && task.Image != "" {
		if boot, err = bootOf(root.file); err != nil {
			return err
		}
	}
	err = s.record(ctx, task, func(t *fsm.ImportTask) {
		t.Snapshot, t.Size, t.More, t.BootMode, t.Message = root.begin.Snapshot.ID, root.size, more, boot, "updating"
	})
	if err != nil {
		return err
	}
	tell, done := s.stage(ctx, task, "updating", progressRaw, progressWrite), int64(0)
	for _, d := range disks {
		if err := s.cfg.Control.Propose(ctx, d.begin); err != nil {
			return err
		}
		if err := s.writeBlocks(ctx, d, func(n int64) error { return tell(done+n, total) }); err != nil {
			return err
		}
		if err := s.cfg.Storage.FinishBuilder(ctx, d.begin.Snapshot.ID); err != nil {
			return err
		}
		done += d.size
	}
	return nil
}

// newDisk prepares the snapshot of a raw disk.
func (s *Service) newDisk(ctx context.Context, task *fsm.ImportTask, f *os.File) (newDisk, error) {
	st, err := f.Stat()
	if err != nil {
		return newDisk{}, err
	}
	gib := max(1, (st.Size()+1<<30-1)>>30)
	if largest, _ := blockdevice.TypeNamed("gp3"); gib > largest.Most {
		return newDisk{}, clientError{fmt.Errorf("the disk has %d GiB, a volume at most %d", gib, largest.Most)}
	}
	cmd, err := s.newBuilder(task.Account, orElse(task.Description, "Created by AWS-VMImport service for "+task.ID), gib, nil)
	if err != nil {
		return newDisk{}, err
	}
	keys := &keyUser{account: task.Account}
	return newDisk{f, st.Size(), cmd}, s.withKeys(ctx, keys, func() error {
		return s.Steps.Read(ctx, func(v *fsm.View) error { return s.encrypt(v, keys, cmd.Builder, keyWish{}) })
	})
}

// bootOf is how a raw disk boots; one that cannot boot is its owner's mistake.
func bootOf(disk io.ReaderAt) (string, error) {
	uefi, err := gpt.HasESP(disk)
	if err != nil || uefi {
		return bootUEFI, err
	}
	bios, err := gpt.HasBootRecord(disk)
	if err == nil && !bios {
		err = clientError{errors.New("the disk has neither an EFI system partition nor a boot record: no machine can boot it")}
	}
	return bootBIOS, err
}

// writeBlocks writes what is not zero, several writes at a time.
func (s *Service) writeBlocks(ctx context.Context, d newDisk, tell func(done int64) error) error {
	id, size := d.begin.Snapshot.ID, d.size
	group, inner := supervise.WithContext(ctx)
	group.SetLimit(importWriters)
	for off := int64(0); off < size && inner.Err() == nil; off += importWrite {
		if err := tell(off); err != nil {
			return errors.Join(err, group.Wait())
		}
		p := make([]byte, min(importWrite, size-off))
		if _, err := d.file.ReadAt(p, off); err != nil && !errors.Is(err, io.EOF) {
			return errors.Join(err, group.Wait())
		}
		if p = trimZeroes(p); p != nil {
			group.Go(func() error { return s.writeBlock(inner, id, p, off) })
		}
	}
	return group.Wait()
}

// trimZeroes cuts the sectors of zeroes off the end; nil is left of what has nothing else.
func trimZeroes(p []byte) []byte {
	const sector = 512
	var zeroes [sector]byte
	p = append(p, zeroes[:-len(p)&(sector-1)]...) // a disk's size is a multiple of sectors; one that is not gets the rest as zeroes
	for end := len(p); end > 0; end -= sector {
		if !bytes.Equal(p[end-sector:end], zeroes[:]) {
			return p[:end]
		}
	}
	return nil
}

// writeBlock writes through the builder, again while its node is away.
func (s *Service) writeBlock(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error {
	limited, cancel := context.WithTimeout(ctx, importTry)
	defer cancel()
	for {
		err := s.cfg.Storage.WriteBuilder(limited, id, p, off)
		if err == nil || limited.Err() != nil {
			return err
		}
		if missing := s.cfg.Control.View(func(v *fsm.View) error {
			if x, _ := fsm.Snapshots.Get(v, id); x.State != fsm.SnapshotPending {
				return errOver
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

// registerImport makes the image of an import whose snapshots are completed. AWS names it as the task.
func (s *Service) registerImport(ctx context.Context, task *fsm.ImportTask) error {
	if err := s.record(ctx, task, func(t *fsm.ImportTask) { t.Message, t.Progress = "preparing ami", progressWrite }); err != nil {
		return err
	}
	return s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if fsm.Images.Has(v, task.Image) {
			return nil, nil // before this node's daemon was started again
		}
		image := fsm.Image{
			ID: task.Image, Account: task.Account, Name: task.ID, Description: task.Description, Arch: task.Arch, BootMode: task.BootMode,
			RootDevice: defaultRootDevice, Created: s.Now(),
		}
		for i, d := range importedDisks(*task) {
			x, err := completedSnapshot(v, task.Account, d.Snapshot)
			if err != nil {
				return nil, err
			}
			image.Mappings = append(image.Mappings, fsm.BlockMapping{
				Device: importDevice(i), Snapshot: x.ID, Size: x.Size, Type: blockdevice.DefaultType, DeleteOnTermination: true,
			})
		}
		return &fsm.RegisterImage{Image: image}, nil
	})
}
