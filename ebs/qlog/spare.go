package qlog

import (
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"hive/internal/vfs"
)

// A write to a new file takes fresh pages of memory and reserves blocks of the disk, which costs several times as much as copying its
// bytes. So a copy that gets large records keeps the files that a cut has freed, and writes its next segments over them. What is left
// of their records cannot be taken for new ones, because each segment has a nonce of its own.
const (
	spareSuffix = ".spare"
	// spareRecord is the least average size of a segment's records for its file to be kept, or for the next one to be a spare. Small
	// records take few fresh pages.
	spareRecord = 32 << 10
	// maxSpares limits those of a node.
	maxSpares = 16
	// spareFor is how long a spare is kept. After half a minute, Linux would write its pages to the disk for nothing.
	spareFor = 20 * time.Second
)

// spare is a file that waits for a new segment.
type spare struct {
	name   string
	expiry *time.Timer
}

func isSpare(name string) bool { return strings.HasSuffix(name, spareSuffix) }

// streamed reports whether the segment has large records.
func (s *segment) streamed() bool {
	return len(s.offs) > 0 && int64(s.end) >= int64(len(s.offs))*spareRecord
}

// retire removes the files of segments that were cut, or keeps them as spares. r.syncMu is held.
func (r *replica) retire(gone []*segment) (err error) {
	var kept []string
	for _, s := range gone {
		name := path.Join(r.dir, segmentName(s.number))
		failed := s.f.Close()
		if s.streamed() && r.fs.admitSpare(r.size) {
			if r.fs.Rename(name, name+spareSuffix) == nil {
				kept = append(kept, name+spareSuffix)
				err = errors.Join(err, failed)
				continue
			}
			r.fs.spares.Add(-1) // a full disk may have no room for the name; any other cause fails the removal too
		}
		if failed = errors.Join(failed, r.fs.Remove(name)); !vfs.IsNotExist(failed) {
			err = errors.Join(err, failed)
		}
	}
	if len(kept) > 0 && err == nil {
		// After a loss of power, a file must not have its old name and new bytes: it would seem to be a damaged beginning of the log.
		err = r.fs.SyncDir(r.dir)
	}
	if err != nil {
		r.fs.spares.Add(-int32(len(kept)))
		return err // the copy fails, and its next opening removes them
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range kept {
		r.spares = append(r.spares, spare{name, time.AfterFunc(spareFor, func() { r.expire(name) })})
	}
	return nil
}

// create returns the file for a new segment: the newest spare if the last segment had large records, or else an empty one. r.mu is held.
func (r *replica) create(name string) (f vfs.File, reused bool, err error) {
	if last := len(r.spares) - 1; last >= 0 && len(r.segs) > 0 && r.segs[len(r.segs)-1].streamed() {
		if err = r.fs.Rename(r.spares[last].name, name); err == nil {
			r.forgetSpare(last)
			f, err = r.fs.Open(name)
			return f, true, err
		}
		r.log.Warn("a spare file of a log replica cannot be used", "volume", r.volume, "err", err)
	}
	f, err = r.fs.Create(name)
	return f, false, err
}

// forgetSpare takes one from the list. r.mu is held.
func (r *replica) forgetSpare(i int) {
	r.spares[i].expiry.Stop()
	r.spares = slices.Delete(r.spares, i, i+1)
	r.fs.spares.Add(-1)
}

// expire removes a spare, unless it has been used. That can take a while, so appends and syncs continue meanwhile.
func (r *replica) expire(name string) {
	r.mu.Lock()
	i := slices.IndexFunc(r.spares, func(s spare) bool { return s.name == name })
	if i >= 0 {
		r.forgetSpare(i)
	}
	r.mu.Unlock()
	if i >= 0 {
		r.removeSpare(name)
	}
}

// dropSpares removes all of them. r.mu is held.
func (r *replica) dropSpares() {
	for len(r.spares) > 0 {
		r.removeSpare(r.spares[0].name)
		r.forgetSpare(0)
	}
}

// removeOldSpares removes those among the names in the copy's directory. They are left from a process that has crashed.
func (r *replica) removeOldSpares(names []string) {
	for _, name := range names {
		if isSpare(name) {
			r.removeSpare(path.Join(r.dir, name))
		}
	}
}

// removeSpare only reports a failure, because the file has nothing that the log needs.
func (r *replica) removeSpare(name string) {
	if err := r.fs.Remove(name); err != nil && !vfs.IsNotExist(err) {
		r.log.Warn("cannot remove a spare log file; it remains until the node restarts", "volume", r.volume, "err", err)
	}
}

// admitSpare counts one more spare, if the node may have it. It may while the disk has room for four times as much as all spares can
// take, so that they expire before anything is refused because of them.
func (d *disk) admitSpare(size int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.free-d.small-shareForMaps*d.logs.Load() < 4*maxSpares*size || d.spares.Load() >= maxSpares {
		return false
	}
	d.spares.Add(1)
	return true
}
