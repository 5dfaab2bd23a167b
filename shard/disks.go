package shard

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
)

// DiskSpec names a disk of the node.
type DiskSpec struct {
	Dir string // directory of the segment files
	// ID is in the file disk.json there, which PrepareDisk writes. A disk without that file, or with another id, is not used. "" stands for a
	// directory that needs no such file, because the node's other files are beside it.
	ID      string
	Leaving bool // it gets no new shards, and gives its own to the others
	// FS has the directory; Config.FS by default.
	FS vfs.FS

	hangsAfter time.Duration // Config.HangsAfter by default
}

// same reports whether two describe the same disk, or the same place for one.
func (spec DiskSpec) same(as DiskSpec) bool {
	return spec.Dir == as.Dir || spec.ID != "" && spec.ID == as.ID
}

// These are the causes for which a disk is left out.
var (
	// ErrAbsent means that a disk is not where it should be.
	ErrAbsent = errors.New("the disk is missing: it is not mounted or was replaced")
	// ErrOtherDisk means that another disk is in its place.
	ErrOtherDisk = errors.New("disk identity mismatch")
)

const identityName = "disk.json"

// identity is the content of the file that marks a directory as a disk of a node. Nothing is written to a directory without it. So an empty
// directory below a missing mount stays empty, and disks that were swapped are noticed.
type identity struct {
	Format int        `json:"format"`
	Node   fsm.NodeID `json:"node_id"`
	Disk   string     `json:"disk_id"`
}

// PrepareDisk marks a directory as a disk of a node. It refuses one that has shards, or belongs to another node.
func PrepareDisk(fsys vfs.FS, dir string, node fsm.NodeID, id string) error {
	have, err := readIdentity(fsys, dir)
	switch {
	case err == nil && have.Disk == id:
		return nil
	case err == nil && have.Node != node:
		return fmt.Errorf("%s belongs to node %s: %w", dir, have.Node, ErrOtherDisk)
	case err != nil && !vfs.IsNotExist(err):
		return err
	}
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, "obj.") }) {
		return fmt.Errorf("%s contains stale shards: empty it first: %w", dir, ErrOtherDisk)
	}
	text, err := json.Marshal(identity{1, node, id})
	if err != nil {
		return err
	}
	return replaceFile(fsys, dir+"/"+identityName, text)
}

// replaceFile durably replaces a file by one line.
func replaceFile(fsys vfs.FS, name string, line []byte) error {
	draft := name + ".new"
	if err := fsys.Remove(draft); err != nil && !vfs.IsNotExist(err) {
		return err
	}
	f, err := fsys.Create(draft)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(append(line, '\n'), 0)
	if err := errors.Join(err, f.Datasync(), f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(draft, name); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}

func readIdentity(fsys vfs.FS, dir string) (out identity, err error) {
	text, err := vfs.ReadFile(fsys, dir+"/"+identityName)
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(text, &out); err != nil || out.Format != 1 {
		return out, fmt.Errorf("%s/%s is corrupt or was written by a newer version", dir, identityName)
	}
	return out, nil
}

// DiskID returns the id of a disk of a node.
func DiskID(fsys vfs.FS, dir string, node fsm.NodeID) (string, error) {
	have, err := readIdentity(fsys, dir)
	if vfs.IsNotExist(err) {
		return "", fmt.Errorf("%s: %w", dir, ErrAbsent)
	}
	if err == nil && have.Node != node {
		err = fmt.Errorf("%s belongs to node %s: %w", dir, have.Node, ErrOtherDisk)
	}
	return have.Disk, err
}

// identify checks that the right disk is in its place.
func (spec DiskSpec) identify(fsys vfs.FS, node fsm.NodeID) error {
	if spec.ID == "" {
		return nil
	}
	have, err := readIdentity(fsys, spec.Dir)
	switch {
	case vfs.IsNotExist(err):
		return ErrAbsent
	case err != nil:
		return err
	case have.Disk != spec.ID || have.Node != node:
		return fmt.Errorf("%w: %s of %s instead of %s", ErrOtherDisk, have.Disk, have.Node, spec.ID)
	}
	return nil
}

// openDisks opens the node's disks. If there are several, it leaves out those that cannot be opened.
func (s *Store) openDisks() error {
	if len(s.cfg.Disks) == 0 {
		return s.openDrive(DiskSpec{Dir: s.cfg.Dir})
	}
	lost := ""
	for _, spec := range s.cfg.Disks {
		if err := s.openDrive(spec); err != nil {
			s.log.Error("skipping an unusable disk", "dir", spec.Dir, "cause", err)
			s.absent.note(spec, err)
			lost = "a disk is missing: " + spec.Dir
		}
	}
	if lost != "" {
		s.local.hurt(s.stopped, lost)
	}
	s.returned.Store(len(s.cfg.Disks) > 1)
	return nil
}

// openDrive opens one disk and uses it.
func (s *Store) openDrive(spec DiskSpec) error {
	if spec.FS == nil {
		spec.FS = s.cfg.FS
	}
	spec.hangsAfter = cmp.Or(spec.hangsAfter, s.cfg.HangsAfter)
	d := &drive{DiskSpec: spec, watch: vfs.NewWatch(spec.FS, spec.hangsAfter), buried: &s.local.buried}
	if spec.Leaving {
		d.state.Store(driveLeaves)
	}
	open := func() (*disk, error) {
		if err := d.identify(d.watch, s.cfg.Node); err != nil {
			return nil, err
		}
		return openDisk(diskConfig{
			fs: d.watch, dir: spec.Dir, node: s.cfg.Node, pools: s.pools, segmentSize: uint32(s.cfg.SegmentSize),
			reserve: s.cfg.reserve, upgraded: s.cfg.Upgraded, now: s.cfg.Now, rand: s.cfg.Rand, log: s.log, rotted: s.repair.addRotten,
		})
	}
	var err error
	if len(s.cfg.Disks) > 1 {
		d.disk, err = openUnlessHung(d.watch, spec.hangsAfter*hangsAtStart, open)
	} else {
		d.disk, err = open()
	}
	if err != nil {
		return err
	}
	if err := d.look(s.stopped, s.cfg.Node); err != nil {
		s.log.Warn("cannot determine free space on disk", "dir", spec.Dir, "cause", err) // until the next look
	}
	s.local.change(func(all []*drive) []*drive { return append(all, d) })
	return nil
}

// hangsAtStart is how many times longer than later a disk may hang while it is opened. A disk that is left out needs an operator.
const hangsAtStart = 10

// openUnlessHung opens a disk, unless it hangs for a time. If it answers after that, it is closed again.
func openUnlessHung(watch *vfs.Watch, limit time.Duration, open func() (*disk, error)) (*disk, error) {
	var mu sync.Mutex // guards late and opened
	var late bool
	var opened *disk
	done := make(chan error, 1)
	go func() {
		d, err := open()
		mu.Lock()
		defer mu.Unlock()
		if opened = d; late && err == nil {
			err = d.close()
		}
		done <- err
	}()
	tick := time.NewTicker(max(limit/100, time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return opened, err
		case <-tick.C:
		}
		mu.Lock()
		since := watch.Since()
		late = opened == nil && !since.IsZero() && time.Since(since) > limit
		hangs := late
		mu.Unlock()
		if hangs {
			return nil, fmt.Errorf("%w since %s", ErrHangs, since.Format(time.RFC3339))
		}
	}
}

// absences has the disks that could not be opened.
type absences struct {
	mu    sync.Mutex // guards cause
	cause map[string]absence
}

type absence struct {
	DiskSpec
	error
}

func (a *absences) note(spec DiskSpec, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cause == nil {
		a.cause = map[string]absence{}
	}
	a.cause[spec.Dir] = absence{spec, err}
}

// forget removes a disk from the list.
func (a *absences) forget(spec DiskSpec) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.cause, func(_ string, x absence) bool { return x.same(spec) })
}

func (a *absences) list() []absence {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.cause), func(x, y absence) int { return strings.Compare(x.Dir, y.Dir) })
}
