package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// pidName is a file that a node's daemon locks while it lives. The lock shows that the daemon runs, not the pid in
// the file. The kernel releases the lock with the process, so a reused pid is never mistaken for the daemon.
const pidName = "hive.pid"

// errRunning means that the daemon of the directory is already running.
var errRunning = errors.New("the node's daemon is already running")

// lockPID makes this process the daemon of the node in dir until the file is closed. No other code may open the file
// for writing: a POSIX lock is released with the first close in its process.
func lockPID(dir string) (io.Closer, error) {
	f, err := os.OpenFile(filepath.Join(dir, pidName), os.O_RDWR|os.O_CREATE|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return nil, err
	}
	lock := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err = unix.FcntlFlock(f.Fd(), unix.F_SETLK, &lock)
	if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EAGAIN) {
		err = fmt.Errorf("%w: stop it with `hive stop --hive-dir %s`", errRunning, dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	// The pid is only informative, so a full disk must not prevent the node from starting.
	n, err := fmt.Fprintln(f, os.Getpid())
	if err == nil {
		err = f.Truncate(int64(n))
	}
	if err != nil && !errors.Is(err, unix.ENOSPC) {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// daemonPID returns the pid of the daemon of the node in dir, or 0 if none runs.
func daemonPID(dir string) (int, error) {
	f, err := os.Open(filepath.Join(dir, pidName))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock); err != nil {
		return 0, fmt.Errorf("%s: %w", f.Name(), err)
	}
	if lock.Type == unix.F_UNLCK {
		return 0, nil
	}
	return int(lock.Pid), nil
}
