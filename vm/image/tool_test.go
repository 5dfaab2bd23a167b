//go:build system

package image

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hive/vm/jail"
)

// TestMain is also the program that enters a jail.
func TestMain(m *testing.M) {
	cell, program, jailed, err := jail.Parse(os.Args[1:])
	if !jailed {
		os.Exit(m.Run())
	}
	if err = errors.Join(err, cell.Enter()); err == nil {
		err = syscall.Exec(program[0], program, os.Environ())
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func TestAJailedToolSeesOnlyItsFiles(t *testing.T) {
	tool, ctx := &Tool{Wrap: os.Args[:1], Root: t.TempDir(), Log: slog.Default()}, t.Context()
	raw, content := filepath.Join(t.TempDir(), "disk"), bytes.Repeat([]byte("data"), 1<<18)
	if err := os.WriteFile(raw, content, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"vmdk", "vhd", "qcow2"} {
		err := errors.Join(tool.FromRaw(ctx, raw, format, raw+format, nil), tool.ToRaw(ctx, raw+format, raw+"back", nil))
		if back, _ := os.ReadFile(raw + "back"); err != nil || !bytes.Equal(back, content) {
			t.Fatalf("%s: %d bytes, %v", format, len(back), err)
		}
	}
	if _, err := tool.run(ctx, raw+"back", "info", raw); err == nil || !strings.Contains(err.Error(), "No such file") {
		t.Errorf("another file: %v", err)
	}
}
