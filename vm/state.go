package vm

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"hive/fsm"
	"hive/vm/qemu"
)

// state describes what the node holds of an instance. Each part is written before the thing itself is created, so
// that the next daemon finds everything even if this one is killed at any point. The file is synced for the sake of
// Failure, Off and End: an instance without them and without a process is started again.
type state struct {
	Boot      uint64                  `json:"boot"`
	Process   *qemu.Mark              `json:"process,omitempty"`
	Accel     string                  `json:"accel,omitempty"`
	Baseline  string                  `json:"baseline,omitempty"`  // the CPU baseline that the guest started with
	Interface fsm.InterfaceID         `json:"interface,omitempty"` // the primary one
	Volumes   map[fsm.VolumeID]uint64 `json:"volumes,omitempty"`   // generations under which they may be open
	// Interfaces are the others that may be plugged in, with the ids of their attachments.
	Interfaces map[fsm.InterfaceID]string `json:"interfaces,omitempty"`
	// Names are the devices' names of volumes that the guest had before it moved.
	Names map[fsm.VolumeID]string `json:"names,omitempty"`
	// Elsewhere is where the guest starts again when it has shut down.
	Elsewhere *fsm.NodeCapacity    `json:"elsewhere,omitempty"`
	Arriving  bool                 `json:"arriving,omitempty"` // the guest is coming from another node
	Reboots   uint64               `json:"reboots,omitempty"`  // how many requested reboots were carried out
	Since     int64                `json:"since,omitempty"`    // Unix ms of the first launch attempt
	Failure   string               `json:"failure,omitempty"`  // why the launch failed for good
	Off       bool                 `json:"off,omitempty"`      // the guest has powered itself off
	Frozen    bool                 `json:"frozen,omitempty"`   // its file systems may be frozen
	End       *fsm.ObserveInstance `json:"end,omitempty"`      // how the guest ended, to be recorded when everything is closed
	// Integrated is whether the guest started with guest integration.
	Integrated bool `json:"integrated,omitempty"`
	// Pressed says that the agent has pressed the power button, so a power-off is not the guest's own decision.
	Pressed bool `json:"pressed,omitempty"`
	// CPU is the processor that the guest started with, without Properties. Up to 0.3.0, there is only Baseline.
	CPU qemu.CPU `json:"cpu,omitzero"`
}

const (
	stateFile   = "state.json"
	varsFile    = "vars.fd"
	seedFile    = "seed.iso"
	pidFile     = "pid"
	logFile     = "qemu.log"
	consoleFile = "console"
	tpmDir      = "tpm"
	tpmLogFile  = "swtpm.log"
)

// load reads the state, or returns nil if there is none. A file that was damaged by a loss of power counts as the
// state of no boot.
func (g *guest) load() (*state, error) {
	raw, err := os.ReadFile(filepath.Join(g.dir, stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // nil is a valid state
	}
	if err != nil {
		return nil, err
	}
	st := &state{}
	if err := json.Unmarshal(raw, st); err != nil {
		g.log.Warn("cannot read instance state; cleaning up the instance", "err", err)
		return &state{}, nil // boots are numbered from 1
	}
	return st, nil
}

func (g *guest) save() error {
	raw, err := json.Marshal(g.st)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(g.dir, 0o700); err != nil {
		return err
	}
	return replaceFile(filepath.Join(g.dir, stateFile), raw)
}

// replaceFile replaces a file atomically and durably.
func replaceFile(name string, content []byte) error {
	f, err := os.OpenFile(name+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(name+".new", name); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// drop removes the state. Only the console, the firmware's variables and the TPM's state stay on the node.
func (g *guest) drop() error {
	for _, file := range []string{g.socket(), g.agentSocket(), g.file(pidFile), g.file(seedFile), g.file(stateFile)} {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	g.st = nil
	return nil
}

func (g *guest) file(name string) string { return filepath.Join(g.dir, name) }

// socket returns the path of the guest's QMP socket.
func (g *guest) socket() string { return filepath.Join(g.a.cfg.RunDir, string(g.id)+".qmp") }

// agentSocket returns the path of the socket that leads to the guest agent.
func (g *guest) agentSocket() string { return filepath.Join(g.a.cfg.RunDir, string(g.id)+".qga") }
