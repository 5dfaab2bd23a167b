package qlog

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"hive/internal/vfs"
)

// disk is the file system with a store's copies. It reserves space that guests' writes must not use. Its Watch knows
// since when the disk has not answered, so that callers which can avoid a hanging disk do not wait for it.
type disk struct {
	*vfs.Watch
	dir     string
	reserve func(vfs.Space) int64

	logs   atomic.Int64 // bytes in all copies that no checkpoint contains
	spares atomic.Int32 // spare files of all copies

	mu    sync.Mutex // guards the fields below
	free  int64      // bytes above the reserve, as of asked, minus what was written since
	small int64      // bytes above the reserve that are for everything else, such as small objects
	asked time.Time
}

const (
	// shareForMaps is how many bytes a disk keeps free above its reserve for each byte of log. A log is removed only
	// when its data is in chunks. So a disk that is full of logs must still have room for these chunks and for the old
	// chunks that are copied. The factor also suffices when the three nodes of a development cluster share a disk.
	shareForMaps = 2
	// smallShare is the part of the reserve that guests' data leaves free above it. Thus a guest that fills the disks waits before objects are
	// refused.
	smallShare = 4
	// The free space is checked at each write when little is left, and otherwise at this interval.
	asksAlways = 256 << 20
	asksEvery  = 100 * time.Millisecond
	// hangsAfter is how long a busy disk may complete no operation before it counts as hanging.
	hangsAfter = 5 * time.Second
)

// fits returns vfs.ErrNoSpace if n bytes of a guest would use reserved space. That is the reserve and, for data, the
// space for the checkpoints of the logs and the share of everything else.
func (d *disk) fits(n int64, data bool) error {
	keep := int64(0)
	if data {
		keep = shareForMaps * (d.logs.Load() + n)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	if d.free -= n; d.free-keep < asksAlways || now.Sub(d.asked) > asksEvery {
		space, err := d.Space(d.dir)
		if err != nil {
			return fmt.Errorf("check free space for logs: %w", err)
		}
		reserve := d.reserve(space)
		d.free, d.small, d.asked = space.Free-reserve-n, reserve/smallShare, now
	}
	if data {
		keep += d.small
	}
	if d.free < keep {
		return fmt.Errorf("the remaining disk space is reserved: %w", vfs.ErrNoSpace)
	}
	return nil
}
