package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// exportable serves an image whose snapshot has the blocks of a sparse disk, and returns that disk's file.
func exportable(t *testing.T) (s *snapshots, dir, file string) {
	t.Helper()
	s = &snapshots{names: `<item><imageId>ami-1</imageId><rootDeviceName>/dev/sda1</rootDeviceName><blockDeviceMapping>` +
		`<item><deviceName>/dev/sda1</deviceName><ebs><snapshotId>snap-1</snapshotId><volumeSize>1</volumeSize></ebs></item></blockDeviceMapping></item>`}
	dir = serveSnapshots(t, s)
	file, content := sparseDisk(t)
	for at := 0; at < len(content); at += blockSize {
		block := make([]byte, blockSize)
		copy(block, content[at:])
		if !isZero(block) {
			s.blocks[strconv.Itoa(at/blockSize)] = block
		}
	}
	if err := os.Truncate(file, 1<<30); err != nil {
		t.Fatal(err)
	}
	return s, dir, file
}

func TestAnExportThatFailsLeavesNothing(t *testing.T) {
	s, dir, taken := exportable(t)
	before, err := os.Stat(taken)
	if err != nil {
		t.Fatal(err)
	}
	to := t.TempDir()
	for name, c := range map[string]struct {
		code int
		want string
		args []string
	}{
		"no file":                 {2, "FILE", []string{"ami-1"}},
		"cannot infer the format": {2, "--format", []string{"ami-1", filepath.Join(to, "x")}},
		"a strange format":        {2, "vmdk, vhd", []string{"ami-1", filepath.Join(to, "x"), "--format", "vdi"}},
		"a file that exists":      {1, "already exists", []string{"ami-1", taken}},
		"no directory":            {1, "no such file", []string{"ami-1", filepath.Join(to, "none", "x.raw")}},
	} {
		if code, stdout, stderr := hiveCall(t, append([]string{"image", "export", "--hive-dir", dir}, c.args...)...); code != c.code || stdout != "" || !strings.Contains(stderr, c.want) {
			t.Errorf("%s: exit %d, %q, %s", name, code, stdout, stderr)
		}
	}
	s.blocks["3"] = s.blocks["3"][:100]
	if code, _, stderr := hiveCall(t, "image", "export", "ami-1", filepath.Join(to, "x.vmdk"), "--hive-dir", dir); code != 1 || !strings.Contains(stderr, "100 bytes") {
		t.Errorf("a short block: exit %d, %s", code, stderr)
	}
	s.names = ""
	if code, _, stderr := hiveCall(t, "image", "export", "ami-2", filepath.Join(to, "x.vmdk"), "--hive-dir", dir); code != 1 || !strings.Contains(stderr, "no exportable root disk") {
		t.Errorf("no image: exit %d, %s", code, stderr)
	}
	if left, err := os.ReadDir(to); err != nil || len(left) != 0 {
		t.Errorf("left: %v, %v", left, err)
	}
	if after, err := os.Stat(taken); err != nil || after.ModTime() != before.ModTime() || after.Size() != before.Size() {
		t.Errorf("the file that existed was changed: %v", err)
	}
}
