package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// journal records the jobs that have passed, so that a run can be resumed after an interruption or a fix.
type journal struct {
	file   string
	passed []string
}

// openJournal returns the journal for runs of these groups. Unless the run resumes, it is emptied.
func openJournal(groups []string, resume bool) (*journal, error) {
	j := &journal{file: filepath.Join("bin", "passed", strings.Join(groups, "+"))}
	if resume {
		raw, err := os.ReadFile(j.file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		j.passed = strings.Split(string(raw), "\n")
	}
	if err := os.MkdirAll(filepath.Dir(j.file), 0o755); err != nil {
		return nil, err
	}
	return j, j.save()
}

func (j *journal) has(job string) bool { return slices.Contains(j.passed, job) }

func (j *journal) add(job string) error {
	j.passed = append(j.passed, job)
	return j.save()
}

func (j *journal) save() error {
	return os.WriteFile(j.file, []byte(strings.Join(j.passed, "\n")), 0o644)
}
