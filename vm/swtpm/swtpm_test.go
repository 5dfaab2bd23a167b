package swtpm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// switchOn starts a swtpm with the state in dir. off ends it.
func switchOn(t *testing.T, dir string) (tpm *os.File, off func()) {
	t.Helper()
	binary, err := Find()
	if err != nil {
		t.Fatal(err)
	}
	state, err := StateOption(dir)
	fds, err2 := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	tpm, theirs := os.NewFile(uintptr(fds[0]), "ours"), os.NewFile(uintptr(fds[1]), "theirs")
	cmd := exec.CommandContext(t.Context(), binary, ForCommands(state)...)
	cmd.ExtraFiles = []*os.File{theirs}
	if err := errors.Join(cmd.Start(), theirs.Close()); err != nil {
		t.Fatal(err)
	}
	return tpm, func() {
		if err := errors.Join(tpm.Close(), cmd.Wait()); err != nil {
			t.Error(err)
		}
	}
}

// A key with another policy than the TCG's would be of no use to those who attest by it.
func TestThePolicyOfTheRSAKeyIsTheEndorsementSecret(t *testing.T) {
	const policySecret = 0x151
	step := sha256.Sum256(bytes.Join([][]byte{make([]byte, 32), word(policySecret), word(endorsementHierarchy)}, nil))
	want := sha256.Sum256(step[:])
	if got := templates()[0].head[20:84]; got != hex.EncodeToString(want[:]) {
		t.Errorf("%s, want %x", got, want)
	}
}

func TestOnlyAPlainFileIsAState(t *testing.T) {
	for name, create := range map[string]func(string) error{
		"link":  func(file string) error { return os.Symlink(os.Args[0], file) },
		"pipe":  func(file string) error { return syscall.Mkfifo(file, 0o600) },
		"empty": func(file string) error { return os.WriteFile(file, nil, 0o600) },
		"large": func(file string) error { return os.WriteFile(file, make([]byte, maxState+1), 0o600) },
	} {
		dir := t.TempDir()
		if err := create(filepath.Join(dir, StateFile)); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadState(dir); !errors.Is(err, ErrState) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
