//go:build system

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnImageIsWrittenInTheFormatOfTheFilesName(t *testing.T) {
	_, dir, want := exportable(t)
	to := t.TempDir()
	for name, driver := range map[string]string{"a.vmdk": "vmdk", "a.VHD": "vpc", "a.qcow2": "qcow2", "a.img": "raw"} {
		file := filepath.Join(to, name)
		code, stdout, stderr := hiveCall(t, "image", "export", "ami-1", file, "--hive-dir", dir)
		if code != 0 || stdout != file+"\n" || !strings.Contains(stderr, "reading snap-1: 100 %") {
			t.Fatalf("exit %d, %q, %s", code, stdout, stderr)
		}
		if out, err := exec.CommandContext(t.Context(), "qemu-img", "compare", "-f", "raw", "-F", driver, want, file).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
	code, stdout, stderr := hiveCall(t, "image", "export", "ami-1", filepath.Join(to, "b"), "--format", "vmdk", "--hive-dir", dir, "--output", "json")
	var got exportedImage
	if err := json.Unmarshal([]byte(stdout), &got); code != 0 || err != nil || got.Format != "vmdk" || got.Size != 1 || got.Received != 5*blockSize {
		t.Errorf("exit %d, %+v, %v, %s", code, got, err, stderr)
	}
	if left, err := os.ReadDir(to); err != nil || len(left) != 5 {
		t.Errorf("left: %v, %v", left, err)
	}
}
