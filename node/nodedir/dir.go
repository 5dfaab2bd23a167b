// Package nodedir reads and writes a node's directory: node.json, keys, certificates and settings. Every write is
// atomic and durable. It never contacts another node.
package nodedir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Files of a node's directory.
const (
	FileNode        = "node.json"
	FileBundle      = "cluster.json"
	FileGenesis     = "genesis.json"
	FileCA          = "ca.pem"
	FileCert        = "node.pem"
	FileKey         = "node.key"
	FileNextKey     = "node.key.next" // while the certificate is renewed
	FileSeal        = "seal.key"
	FileGossip      = "gossip.key"
	FileCredentials = "credentials"
	FileHosts       = "hosts.hive"
	FileZone        = "zone.hive"
	fileRoster      = "roster.json" // a file, because after a power failure the state is unreadable without a leader
	fileLock        = "lock"
)

// ErrUsed means that the directory already holds another node.
var ErrUsed = errors.New("the directory is in use")

// Dir is a node's directory.
type Dir string

func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

func (d Dir) ReadJSON(name string, v any) error {
	raw, err := os.ReadFile(d.Path(name))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%s is damaged: %w", d.Path(name), err)
	}
	return nil
}

func (d Dir) WriteJSON(name string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return d.Write(name, append(raw, '\n'), 0o600)
}

// Write replaces a file atomically and durably. After a loss of power the file has the old content or, once write has
// returned, the new one.
func (d Dir) Write(name string, data []byte, mode os.FileMode) (err error) {
	if have, err := os.ReadFile(d.Path(name)); err == nil && bytes.Equal(have, data) {
		return nil
	}
	tmp, err := os.CreateTemp(string(d), name+".tmp")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(tmp.Name()))
		}
	}()
	_, err = tmp.Write(data)
	if err := errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp.Name(), d.Path(name)); err != nil {
		return err
	}
	return d.Sync()
}

// Remove deletes a file durably.
func (d Dir) Remove(name string) error {
	if err := os.Remove(d.Path(name)); err != nil {
		return err
	}
	return d.Sync()
}

func (d Dir) Sync() error {
	f, err := os.Open(string(d))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d Dir) Exists(name string) bool {
	_, err := os.Stat(d.Path(name))
	return err == nil
}

// Create creates the directory. Only its owner can read it.
func (d Dir) Create() error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return fmt.Errorf("node directory: %w", err)
	}
	return nil
}

// Lock prevents a second daemon from using the directory.
func (d Dir) Lock() (unlock func() error, err error) {
	f, err := os.OpenFile(d.Path(fileLock), os.O_CREATE|os.O_RDWR, 0o600)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is not a Hive data directory: run `hive init` or `hive join` first", d)
	}
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: another daemon is using %s", ErrUsed, d), f.Close())
	}
	return f.Close, nil
}

// retired prefixes the directories that keep an evicted node's files, except its shards.
const retired = "superseded"

// Retire prepares the directory for a new join. It keeps the shards, which may be the last of some objects.
func (d Dir) Retire() error {
	to := Dir(d.Path(retired + "-" + time.Now().UTC().Format("20060102T150405.000")))
	if err := to.Create(); err != nil {
		return err
	}
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() == ShardDir || e.Name() == FileNode || strings.HasPrefix(e.Name(), retired) {
			continue
		}
		if err := os.Rename(d.Path(e.Name()), to.Path(e.Name())); err != nil {
			return err
		}
	}
	if err := to.Sync(); err != nil {
		return err
	}
	// The last file: an interrupted attempt is found by it, and repeated.
	return errors.Join(os.Rename(d.Path(FileNode), to.Path(FileNode)), to.Sync(), d.Sync())
}

// FormerDisks returns the disks of the node that was last retired from the directory. They still have its shards.
func (d Dir) FormerDisks(name string) ([]Disk, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(entries) {
		if former := Dir(d.Path(e.Name())); strings.HasPrefix(e.Name(), retired) && former.Exists(FileNode) {
			cfg, err := former.LoadConfig()
			if err != nil || cfg.Name != name {
				return nil, err
			}
			return cfg.Disks, nil
		}
	}
	return nil, nil
}

// BootID returns the kernel's boot id, which differs after each boot of the host: see fsm.Config.
func BootID() (string, error) {
	raw, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(raw)), err
}
