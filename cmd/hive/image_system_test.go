//go:build system

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAnImportOfQcow2IsTheSameDisk(t *testing.T) {
	s := &snapshots{}
	dir := serveSnapshots(t, s)
	file, want := sparseDisk(t)
	packed := filepath.Join(t.TempDir(), "disk.qcow2")
	if out, err := exec.CommandContext(t.Context(), "qemu-img", "convert", "-f", "raw", "-O", "qcow2", file, packed).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	scratch := t.TempDir()
	code, stdout, stderr := hiveCall(t, "image", "import", packed, "--name", "n", "--hive-dir", dir, "--scratch", scratch, "--boot-mode", "uefi", "--output", "json")
	var got importedImage
	if err := json.Unmarshal([]byte(stdout), &got); code != 0 || err != nil {
		t.Fatalf("exit %d, %v, %q, %s", code, err, stdout, stderr)
	}
	if got.ID != "ami-1" || got.Snapshot != "snap-1" || got.Size != 1 || got.BootMode != "uefi" || got.Sent != 5*blockSize {
		t.Errorf("%+v", got)
	}
	if !bytes.Equal(s.content(t, len(want)+blockSize)[:len(want)], want) {
		t.Error("the content differs")
	}
	if left, err := os.ReadDir(scratch); err != nil || len(left) != 0 {
		t.Errorf("left in the scratch directory: %v, %v", left, err)
	}
}
