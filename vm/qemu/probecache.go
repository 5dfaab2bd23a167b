package qemu

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// answerFile keeps what the probe's guest told, for all nodes on this host and each start of theirs. /run is empty after
// a reboot. Only root may write there, and only root runs guests.
const answerFile = "/run/hive-kvm.json"

// refusalHolds is how long an answer against KVM is good. The host may have been too busy, and guests are slow without it.
const refusalHolds = time.Hour

// answer is what a probe's guest told. It holds as long as the emulator and the device are the same: the kernel makes
// another device when its module is loaded again.
type answer struct {
	Emulator string `json:"emulator"`
	Device   string `json:"device"`
	Accel    string `json:"accel"`
	Why      string `json:"why"`
}

// remembered returns the answer in a file, or asks and keeps the answer there. Nodes that start at once wait for the
// first one's. ask says whether its answer is worth keeping. Where the file cannot be used, each start asks.
func remembered(ctx context.Context, path, binary, device string, ask func() (accel, why string, keep bool)) (accel, why string) {
	var now answer
	var err error
	if now.Emulator, err = identity(binary); err == nil {
		now.Device, err = identity(device)
	}
	var file *os.File
	if err == nil {
		file, err = lock(ctx, path)
	}
	if err != nil {
		accel, why, _ = ask()
		return accel, why
	}
	defer file.Close() // and with it the lock
	var old answer
	if json.NewDecoder(io.LimitReader(file, 1<<16)).Decode(&old) == nil && old.Emulator == now.Emulator && old.Device == now.Device && (old.Accel == KVM || recent(file)) {
		return old.Accel, old.Why
	}
	var keep bool
	if now.Accel, now.Why, keep = ask(); !keep {
		return now.Accel, now.Why
	}
	if err := replace(file, now); err != nil {
		return now.Accel, fmt.Sprintf("%s (not kept: %v)", now.Why, err)
	}
	return now.Accel, now.Why
}

// recent tells whether a file was written within refusalHolds.
func recent(file *os.File) bool {
	info, err := file.Stat()
	return err == nil && time.Since(info.ModTime()) < refusalHolds
}

func replace(file *os.File, a answer) error {
	raw, err := json.Marshal(a)
	if err != nil {
		return err
	}
	if err := file.Truncate(0); err != nil {
		return err
	}
	_, err = file.WriteAt(raw, 0)
	return err
}

// identity tells a file from another one that takes its place.
func identity(path string) (string, error) {
	var s unix.Stat_t
	if err := unix.Stat(path, &s); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s %d %d %d.%09d", path, s.Ino, s.Size, s.Ctim.Sec, s.Ctim.Nsec), nil
}

// lock opens a file and waits until no other process has it locked.
func lock(ctx context.Context, path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	for {
		err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errors.Join(err, file.Close())
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), file.Close())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// ForgetProbe makes the next Probe start a guest.
func ForgetProbe() error {
	if err := os.Truncate(answerFile, 0); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
