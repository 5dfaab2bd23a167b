package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"hive/vm/jail"
)

// Tool runs qemu-img. The zero value runs it as the current user, which is for that user's own images.
type Tool struct {
	// Wrap is the command that enters a jail. With it, qemu-img runs as a user of its own, without a network, and sees
	// only its input and output, which change their owner.
	Wrap []string
	Root string // see jail.Jail
	Log  *slog.Logger

	jails atomic.Bool // once the jail has worked, nothing runs without it
}

// command prepares a run on existing files, whose names must be absolute.
func (t *Tool) command(ctx context.Context, files []string, words ...string) (*exec.Cmd, error) {
	path, err := exec.LookPath("qemu-img")
	if err != nil {
		return nil, ErrTool
	}
	if len(t.Wrap) == 0 || os.Geteuid() != 0 {
		return exec.CommandContext(ctx, path, words...), nil
	}
	if !t.jails.Load() {
		probe, err := t.jailed(ctx, nil, path, "--version")
		if err != nil {
			return nil, err
		}
		out, err := probe.CombinedOutput()
		if err != nil && !bytes.Contains(out, []byte(syscall.EPERM.Error())) {
			return nil, fmt.Errorf("start qemu-img in a jail: %w: %s", err, out)
		} else if err != nil {
			t.Log.Warn("this host permits no jail for qemu-img", "cause", string(out))
			return exec.CommandContext(ctx, path, words...), nil
		}
		t.jails.Store(true)
	}
	return t.jailed(ctx, files, path, words...)
}

func (t *Tool) jailed(ctx context.Context, files []string, path string, words ...string) (*exec.Cmd, error) {
	j := jail.Jail{User: jail.FirstUser + rand.N(1<<28), Root: t.Root, Paths: slices.Clone(files)}
	if prefix := filepath.Dir(filepath.Dir(path)); prefix != "/" && !strings.HasPrefix(prefix, "/usr") {
		j.Paths = append(j.Paths, prefix) // with its libraries
	}
	enter, err := j.Words()
	err = errors.Join(err, os.MkdirAll(t.Root, 0o700))
	for _, file := range files {
		err = errors.Join(err, os.Chown(file, j.User, j.User))
	}
	cmd := exec.CommandContext(ctx, t.Wrap[0], slices.Concat(t.Wrap[1:], enter, []string{path}, words)...)
	cmd.Env = []string{}
	return cmd, err
}
