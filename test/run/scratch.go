package main

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// scratch is the directory for all files that tests write. Every process that a test starts inherits its path as
// TMPDIR, which identifies the process later.
type scratch struct {
	dir  string
	lock *os.File // held while quickScratch's directory is in use
}

func newScratch() (*scratch, error) {
	dir, err := os.MkdirTemp("", "hv") // short, because a unix socket's path has at most 107 bytes
	if err != nil {
		return nil, err
	}
	return &scratch{dir: dir}, nil
}

// quickScratch returns a directory with a fixed name for each work tree. The go command caches test results by the
// environment variables that the tests read. So tests of unaffected packages are not run again.
func quickScratch() (*scratch, error) {
	tree, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	s := &scratch{dir: filepath.Join(os.TempDir(), fmt.Sprintf("hv%08x", crc32.ChecksumIEEE([]byte(tree))))}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	if s.lock, err = os.Open(s.dir); err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(s.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another quick check of this work tree runs: %s: %w", s.dir, err), s.lock.Close())
	}
	return s, nil
}

func (s *scratch) environ() []string { return append(os.Environ(), "TMPDIR="+s.dir) }

// sweep ends the processes that tests have left running, unmounts file systems that they left mounted, and returns a
// description of each.
func (s *scratch) sweep() []string {
	var left []string
	mark := []byte("TMPDIR=" + s.dir)
	entries, err := filepath.Glob("/proc/[0-9]*/environ")
	if err != nil {
		return []string{err.Error()}
	}
	for _, file := range entries {
		raw, err := os.ReadFile(file)
		if err != nil {
			continue // it belongs to another user or has ended
		}
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if err != nil || pid == os.Getpid() {
			continue
		}
		line, err := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
		// A jailed process inherits no environment, unlike a user's pager, but its arguments name its files.
		jailed := !bytes.Contains(raw, []byte("HOME=")) && bytes.Contains(line, []byte(s.dir+"/"))
		if err != nil || !hasField(raw, mark) && !jailed {
			continue
		}
		left = append(left, fmt.Sprintf("process %d: %s", pid, bytes.ReplaceAll(line, []byte{0}, []byte{' '})))
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			left = append(left, fmt.Sprintf("process %d does not end: %v", pid, err))
		}
	}
	return append(left, s.unmount()...)
}

func (s *scratch) unmount() []string {
	raw, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return []string{err.Error()}
	}
	var left []string
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		if len(fields) < 2 || !strings.HasPrefix(fields[1], s.dir+"/") {
			continue
		}
		left = append(left, "mount "+fields[1])
		if err := syscall.Unmount(fields[1], syscall.MNT_DETACH); err != nil {
			left = append(left, fmt.Sprintf("mount %s stays: %v", fields[1], err))
		}
	}
	return left
}

func (s *scratch) close() {
	err := os.RemoveAll(s.dir)
	if s.lock != nil {
		err = errors.Join(err, s.lock.Close())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "run:", err)
	}
}

func hasField(environ, mark []byte) bool {
	for field := range bytes.SplitSeq(environ, []byte{0}) {
		if bytes.Equal(field, mark) {
			return true
		}
	}
	return false
}
