package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hive/vm/cgroup"
	"hive/vm/qemu"
)

// KillAll kills the guests that an agent with this Dir has left running and waits until their processes have ended.
// The agent must not be running, because it would start them again.
func KillAll(ctx context.Context, dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "*", stateFile))
	if err != nil {
		return err
	}
	cgroups, err := cgroupsOf(cgroup.Delegated, dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var st state
		if err == nil {
			err = json.Unmarshal(raw, &st)
		}
		if err == nil {
			err = kill(ctx, st.Process, filepath.Join(filepath.Dir(file), pidFile))
		}
		if err == nil {
			err = endTPM(ctx, filepath.Dir(file))
		}
		if err == nil {
			err = cgroups.Remove(filepath.Base(filepath.Dir(file)))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", file, err))
		}
	}
	return errors.Join(errs...)
}

// AnyRunning reports whether a guest of an agent with this Dir may have a process.
func AnyRunning(dir string) bool {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		var st state
		raw, err := os.ReadFile(filepath.Join(dir, e.Name(), stateFile))
		if err != nil || json.Unmarshal(raw, &st) != nil || st.Process == nil {
			continue
		}
		p, err := qemu.Open(*st.Process)
		if err == nil {
			p.Close() //nolint:errcheck // only inspected
		}
		if !errors.Is(err, qemu.ErrGone) {
			return true
		}
	}
	return err != nil && !errors.Is(err, fs.ErrNotExist)
}

// find opens the process of the mark. It uses the pid file if the daemon was killed before it wrote the mark.
func find(mark *qemu.Mark, pidFile string) (*qemu.Process, error) {
	if mark != nil {
		return qemu.Open(*mark)
	}
	return qemu.FindByPIDFile(pidFile)
}

// kill ends the process of the mark.
func kill(ctx context.Context, mark *qemu.Mark, pidFile string) error {
	p, err := find(mark, pidFile)
	return end(ctx, p, err)
}

// end ends and closes a process. err is that of the search for it.
func end(ctx context.Context, p *qemu.Process, err error) error {
	if errors.Is(err, qemu.ErrGone) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := p.Kill(); err != nil {
		return errors.Join(err, p.Close())
	}
	select {
	case <-p.Done():
	case <-ctx.Done():
		err = ctx.Err()
	}
	return errors.Join(err, p.Close())
}
