package dbagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// volume is the data volume. It has the database with its WAL, so a snapshot is consistent.
type volume struct {
	host
	id string

	// Only the control loop uses these.
	device string // "" until it is mounted
	size   int64  // of the device when the file system was last grown

	mu    sync.Mutex // guards the field below
	state state
}

// state is what the agent remembers about the data on a volume.
type state struct {
	ID         string // the DB instance whose data is complete
	PasswordID string
	Exported   LogPosition
}

func (v *volume) stateFile() string { return filepath.Join(v.data, "state.json") }

func (v *volume) read() state {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.state
}

func (v *volume) update(change func(*state)) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	next := v.state
	change(&next)
	text, err := json.Marshal(next)
	if err == nil {
		_, err = v.write(v.stateFile(), text)
	}
	if err == nil {
		v.state = next
	}
	return err
}

// open mounts the volume. It returns errWait until that is attached. With mayFormat it formats a blank one.
func (v *volume) open(ctx context.Context, mayFormat bool) error {
	if v.device != "" {
		return nil
	}
	device, err := findDevice(v.id)
	if err != nil {
		return err
	}
	if formatted, err := hasFileSystem(device); err != nil {
		return err
	} else if !formatted && mayFormat {
		// The reserved blocks let the agent grow a file system that PostgreSQL has filled.
		format := exec.CommandContext(ctx, "mkfs.ext4", "-q", "-m", "1", "-E", "nodiscard,assume_storage_prezeroed=1", device)
		if _, err := output(format); err != nil {
			return err
		}
	}
	switch err := unix.Mount(device, v.data, "ext4", unix.MS_NOATIME|unix.MS_NODEV|unix.MS_NOSUID|unix.MS_NOEXEC, "discard"); {
	case errors.Is(err, unix.EBUSY): // by an earlier run of the agent
	case err != nil:
		return fmt.Errorf("mount the data volume: %w", err)
	default: // the process ID in a lock file of an earlier boot may be in use again
		if err := os.RemoveAll(filepath.Join(v.pgdata(), "postmaster.pid")); err != nil {
			return err
		}
	}
	if err := v.load(); err != nil {
		return err
	}
	v.device = device
	return nil
}

func (v *volume) load() error {
	if err := errors.Join(v.mkdir(v.data), v.mkdir(v.logDir())); err != nil {
		return err
	}
	text, err := os.ReadFile(v.stateFile())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return json.Unmarshal(text, &v.state)
}

// findDevice returns the disk whose serial number is a volume's ID without the hyphen.
func findDevice(id string) (string, error) {
	serials, err := filepath.Glob("/sys/block/vd*/serial")
	if err != nil {
		return "", err
	}
	for _, name := range serials {
		// A disk that is being plugged in has no serial number yet.
		if serial, err := os.ReadFile(name); err == nil && string(serial) == strings.Replace(id, "-", "", 1) {
			return "/dev/" + filepath.Base(filepath.Dir(name)), nil
		}
	}
	return "", errWait
}

func hasFileSystem(device string) (bool, error) {
	const magicOffset, magic = 1080, "\x53\xef" // in the superblock of ext4
	f, err := os.Open(device)
	if err != nil {
		return false, err
	}
	found := make([]byte, len(magic))
	_, err = f.ReadAt(found, magicOffset)
	return string(found) == magic, errors.Join(err, f.Close())
}

// grow extends the file system to the size of the volume.
func (v *volume) grow(ctx context.Context) error {
	f, err := os.Open(v.device)
	if err != nil {
		return err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err := errors.Join(err, f.Close()); err != nil || size == v.size {
		return err
	}
	if _, err := output(exec.CommandContext(ctx, "resize2fs", v.device)); err != nil {
		return err
	}
	v.size = size
	return nil
}

// space returns the size of the file system, and how much of it PostgreSQL can still use.
func (v *volume) space() (size, free int64, err error) {
	var fs unix.Statfs_t
	err = unix.Statfs(v.data, &fs)
	return int64(fs.Blocks) * fs.Bsize, int64(fs.Bavail) * fs.Bsize, err
}
