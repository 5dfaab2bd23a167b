// Package swtpm handles swtpm, the program that emulates a guest's TPM 2.0: its command lines, its file, and the commands that make a new TPM. It
// knows no instance and starts no process.
package swtpm

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Errors of this package.
var (
	ErrMissing = errors.New("swtpm is not installed")
	ErrState   = errors.New("the TPM state file is not in swtpm format")
)

// StateFile is the name of the file with all that a TPM keeps without power. swtpm replaces it atomically, before it answers a command.
const StateFile = "tpm2-00.permall"

// maxState is more than the non-volatile memory of libtpms takes when it is full, which is about 170 KiB.
const maxState = 512 << 10

// Find returns the path of this host's swtpm, or ErrMissing.
func Find() (string, error) {
	path, err := exec.LookPath("swtpm")
	if err != nil {
		return "", ErrMissing
	}
	return path, nil
}

// JailedDir returns the path at which a jailed swtpm sees a state directory. swtpm's AppArmor profile permits
// /var/lib/swtpm but not Hive's directory, and AppArmor judges paths as the process sees them.
func JailedDir(dir string) string { return filepath.Join("/var/lib/swtpm", dir) }

// StateOption returns the word by which a command line names the directory of the state. It identifies the process.
func StateOption(dir string) (string, error) {
	if strings.Contains(dir, ",") { // swtpm has no way to escape one
		return "", fmt.Errorf("swtpm does not support a comma in the directory path: %s", dir)
	}
	return "dir=" + dir + ",mode=0600", nil
}

// ForGuest returns the arguments of a swtpm that serves QEMU on file descriptor 3. It ends when QEMU does, provided that QEMU has spoken to it.
func ForGuest(state string) []string {
	return []string{"socket", "--tpm2", "--tpmstate", state, "--ctrl", "type=unixio,clientfd=3", "--terminate"}
}

// ForCommands returns the arguments of a swtpm that is switched on, and takes a TPM's commands on file descriptor 3 until that is closed.
func ForCommands(state string) []string {
	return []string{"socket", "--tpm2", "--tpmstate", state, "--fd", "3", "--flags", "not-need-init,startup-clear"}
}

// ReadState returns the state in a directory. A guest may have taken over swtpm, who owns the directory, so only a plain file of a usual size
// is read (else ErrState).
func ReadState(dir string) ([]byte, error) {
	f, err := os.OpenFile(filepath.Join(dir, StateFile), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ELOOP) || errors.Is(err, syscall.ENXIO) { // a link, a socket
		return nil, ErrState
	}
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxState {
		return nil, ErrState
	}
	return io.ReadAll(io.LimitReader(f, maxState))
}
