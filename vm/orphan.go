package vm

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hive/fsm"
	"hive/vm/qemu"
)

// Strays returns the instances that still have a process here although, by the node's state, they belong elsewhere or were started anew. The
// agent ends these processes by itself.
func (a *Agent) Strays() ([]fsm.InstanceID, error) {
	files, err := filepath.Glob(filepath.Join(a.cfg.Dir, "i-*", stateFile))
	if err != nil {
		return nil, err
	}
	var out []fsm.InstanceID
	for _, file := range files {
		dir := filepath.Dir(file)
		id := fsm.InstanceID(filepath.Base(dir))
		stray, err := a.stray(id, file, filepath.Join(dir, pidFile))
		if err != nil {
			return out, fmt.Errorf("%s: %w", id, err)
		}
		if stray {
			out = append(out, id)
		}
	}
	return out, nil
}

func (a *Agent) stray(id fsm.InstanceID, file, pids string) (bool, error) {
	raw, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	var st state
	if err == nil && json.Unmarshal(raw, &st) != nil {
		st = state{} // damaged by a loss of power, which has ended the process too
	}
	if err != nil {
		return false, err
	}
	err = a.cfg.Control.View(func(v *fsm.View) error {
		i, ok := fsm.Instances.Get(v, id)
		if ok && i.Node == a.cfg.Node && i.Runs() && i.Boot == st.Boot || st.Arriving && i.Boot < st.Boot { // a QEMU that waits for its guest does nothing
			return errMine
		}
		return nil
	})
	if errors.Is(err, errMine) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	p, err := find(st.Process, pids)
	if errors.Is(err, qemu.ErrGone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, p.Close()
}

// errMine says that a process is the one that the state wants.
var errMine = errors.New("the process is not orphaned")
