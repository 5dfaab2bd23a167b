package doctor

import (
	"errors"
	"fmt"
	"hive/internal/vfs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// leastFree stays free on each disk, so a node with less takes no objects.
	leastFree = 1 << 30
	// littleFree is soon used by logs, snapshots and a few objects.
	littleFree = 10 << 30
	// slowSync is longer than a good hard disk needs.
	slowSync = 25 * time.Millisecond
	// syncs are measured, but for no longer than syncFor.
	syncs   = 25
	syncFor = 2 * time.Second
)

// fileSystems names those that matter here, by statfs(2).
var fileSystems = map[int64]string{ //nolint:gochecknoglobals // a table, never written
	unix.EXT4_SUPER_MAGIC: "ext4", unix.XFS_SUPER_MAGIC: "xfs", unix.BTRFS_SUPER_MAGIC: "btrfs", 0x2fc12fc1: "zfs",
	unix.TMPFS_MAGIC: "tmpfs", unix.RAMFS_MAGIC: "ramfs", unix.OVERLAYFS_SUPER_MAGIC: "overlay",
	unix.NFS_SUPER_MAGIC: "nfs", unix.SMB_SUPER_MAGIC: "smb", unix.SMB2_SUPER_MAGIC: "smb", unix.CIFS_SUPER_MAGIC: "cifs", unix.FUSE_SUPER_MAGIC: "fuse", 0x00c36400: "ceph",
}

func disk(dir string) []Finding {
	at, err := existing(dir)
	if err != nil {
		return []Finding{unknown("disk", err)}
	}
	var s unix.Statfs_t
	if err := unix.Statfs(at, &s); err != nil {
		return []Finding{unknown("disk", fmt.Errorf("%s: %w", at, err))}
	}
	size := vfs.SpaceOf(s)
	found := []Finding{fileSystem(dir, int64(s.Type)), space(dir, uint64(size.Free), uint64(size.Total))}
	return append(found, tryOut(dir, at)...)
}

// existing returns the directory or its nearest parent that is there.
func existing(dir string) (string, error) {
	for {
		info, err := os.Stat(dir)
		switch {
		case err == nil && info.IsDir():
			return dir, nil
		case err == nil:
			return "", fmt.Errorf("%s is not a directory", dir)
		case !errors.Is(err, os.ErrNotExist):
			return "", err
		}
		dir = filepath.Dir(dir)
	}
}

func fileSystem(dir string, kind int64) Finding {
	name := fileSystems[kind]
	f := Finding{Check: "file system", What: dir + " is on " + name}
	switch name {
	case "tmpfs", "ramfs":
		f.Grade, f.Costs, f.Do = Problem, "All data is lost when this host reboots.", "Choose a directory on a disk."
	case "overlay":
		f.Grade, f.Costs, f.Do = Warning, "In a container, the data is deleted with the container.",
			"Mount a disk or a volume there."
	case "nfs", "smb", "cifs", "fuse", "ceph":
		f.Grade, f.Costs, f.Do = Warning,
			"This file system may not honor syncs and locks: a power failure can cause data loss.",
			"Choose a local disk with ext4 or XFS."
	case "":
		return fine("file system", "%s is on a file system of type %#x", dir, kind)
	default:
		f.Grade = OK
	}
	return f
}

func space(dir string, free, total uint64) Finding {
	f := fine("space", "%s has %s free of %s", dir, gib(free), gib(total))
	switch {
	case free < leastFree:
		f.Grade, f.Costs, f.Do = Problem, "1 GiB is reserved on each disk, so this node cannot store objects.",
			"Free up space, or choose another disk."
	case free < littleFree:
		f.Grade, f.Costs, f.Do = Warning, "The disk is nearly full. When it is full, this node rejects writes.",
			"Free up space, or choose another disk."
	}
	return f
}

// tryOut writes and reads a file that is removed at once.
func tryOut(dir, at string) []Finding {
	file, err := os.CreateTemp(at, ".hive-doctor-*")
	if err != nil {
		return []Finding{unknown("sync", err)}
	}
	took, err := timeSyncs(file)
	direct := directIO(dir, file.Name())
	if err := errors.Join(err, file.Close(), os.Remove(file.Name())); err != nil {
		return []Finding{unknown("sync", err)}
	}
	return []Finding{speed(dir, took), direct}
}

// directIO reads a page of a file with O_DIRECT. A node does without it in silence.
func directIO(dir, path string) Finding {
	page, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return unknown("direct I/O", err)
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err == nil {
		_, err = unix.Pread(fd, page, 0)
		err = errors.Join(err, unix.Close(fd))
	}
	switch err = errors.Join(err, unix.Munmap(page)); {
	case errors.Is(err, unix.EINVAL):
		return Finding{
			Check: "direct I/O", Grade: Warning, What: "the file system of " + dir + " does not support O_DIRECT",
			Costs: "Large objects go through the page cache and evict the data of instances and small objects.",
			Do:    "Choose a disk with ext4 or XFS.",
		}
	case err != nil:
		return unknown("direct I/O", err)
	}
	return fine("direct I/O", "the file system of %s supports O_DIRECT", dir)
}

// speed judges how long a small write takes to be durable.
func speed(dir string, took time.Duration) Finding {
	f := fine("sync", "syncing a small write to %s takes %s", dir, short(took))
	if took > slowSync {
		f.Grade, f.Costs, f.Do = Warning, "Every write incurs this latency several times.",
			"Use an SSD, preferably with power-loss protection, and check for other load on the disk."
	}
	return f
}

// timeSyncs returns the median time of a write and its sync.
func timeSyncs(file *os.File) (time.Duration, error) {
	block, begin := make([]byte, 4096), time.Now()
	var took []time.Duration
	for len(took) < syncs && time.Since(begin) < syncFor {
		t := time.Now()
		if _, err := file.Write(block); err != nil {
			return 0, err
		}
		if err := unix.Fdatasync(int(file.Fd())); err != nil {
			return 0, err
		}
		took = append(took, time.Since(t))
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}
