package main

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// maxLog is the size in bytes at which a daemon's log file is rotated. One older file is kept.
const maxLog = 32 << 20

// olderLog returns the path of the older log file.
func olderLog(path string) string { return path + ".1" }

// rotatingLog writes a daemon's log to a file of limited size. It redirects the process's standard output and error
// to the same file, so that a crash appears at the end of the log.
type rotatingLog struct {
	path string
	max  int64

	mu   sync.Mutex // guards the fields below
	file *os.File
	size int64
}

func openLog(path string, maxSize int64) (*rotatingLog, error) {
	l := &rotatingLog{path: path, max: maxSize}
	return l, l.open()
}

func (l *rotatingLog) open() error {
	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	for _, std := range []int{unix.Stdout, unix.Stderr} {
		if err := unix.Dup3(int(file.Fd()), std, 0); err != nil {
			return errors.Join(err, file.Close())
		}
	}
	if l.file != nil {
		err = l.file.Close()
	}
	l.file, l.size = file, info.Size()
	return err
}

// Write appends whole lines. If no new file can be created, it continues the old one, because a log that is too long
// is better than none.
func (l *rotatingLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size > 0 && l.size+int64(len(p)) > l.max {
		l.size = 0 // on failure, rotation is retried after max more bytes
		if err := errors.Join(os.Rename(l.path, olderLog(l.path)), l.open()); err != nil {
			if _, err := l.file.WriteString("the log cannot be rotated: " + err.Error() + "\n"); err != nil {
				return 0, err
			}
		}
	}
	n, err := l.file.Write(p)
	l.size += int64(n)
	return n, err
}
