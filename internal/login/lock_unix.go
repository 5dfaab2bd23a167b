//go:build unix

package login

import (
	"errors"
	"os"
	"syscall"
)

// lockDirectory waits for a lock, which ends when the file is closed.
func lockDirectory(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
