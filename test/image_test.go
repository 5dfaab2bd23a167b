//go:build system

package test

import (
	"archive/tar"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hive/test/rig"
)

// imagesComeAndGo exports an image as VMDK and as VHD, packs the VMDK into an appliance, and imports that.
func imagesComeAndGo(t *testing.T, c *rig.Cluster) {
	k, dir := root(c), shortDir(t)
	disk := filepath.Join(dir, "disk.raw")
	content := noise("image", 3<<20)
	copy(content[510:], "\x55\xaa") // the boot record's signature
	writeFile(t, disk, content)
	must(t, os.Truncate(disk, 1<<30)) // as an image has it
	image := onlyID(t, "image", "import", disk, "--name", "to-be-exported", "--hive-dir", c.Nodes[0].Dir)
	awsCLI(t, c.Nodes[0], k, "s3", "mb", "s3://exported")
	for format, driver := range map[string]string{"vmdk": "vmdk", "vhd": "vpc"} {
		id := awsCLI(t, c.Nodes[0], k, "ec2", "export-image", "--image-id", image, "--disk-image-format", strings.ToUpper(format),
			"--s3-export-location", "S3Bucket=exported,S3Prefix=out/", "--query", "ExportImageTaskId", "--output", "text")
		completed(t, func() string {
			return awsCLI(t, c.Nodes[1], k, "ec2", "describe-export-image-tasks", "--export-image-task-ids", id, "--query", "ExportImageTasks[0].[Status,StatusMessage]", "--output", "text")
		})
		file := filepath.Join(dir, "disk."+driver+".out")
		awsCLI(t, c.Nodes[2], k, "s3", "cp", "s3://exported/out/"+id+"."+format, file)
		must(t, second(command(t, nil, "qemu-img", "compare", "-f", "raw", "-F", driver, disk, file)))
	}
	appliance(t, filepath.Join(dir, "x.ova"), filepath.Join(dir, "disk.vmdk.out"))
	awsCLI(t, c.Nodes[0], k, "s3", "cp", filepath.Join(dir, "x.ova"), "s3://exported/x.ova")
	id := awsCLI(t, c.Nodes[1], k, "ec2", "import-image", "--disk-containers", "Format=ova,UserBucket={S3Bucket=exported,S3Key=x.ova}", "--query", "ImportTaskId", "--output", "text")
	completed(t, func() string {
		return awsCLI(t, c.Nodes[2], k, "ec2", "describe-import-image-tasks", "--import-task-ids", id, "--query", "ImportImageTasks[0].[Status,StatusMessage]", "--output", "text")
	})
	imported := awsCLI(t, c.Nodes[2], k, "ec2", "describe-import-image-tasks", "--import-task-ids", id, "--query", "ImportImageTasks[0].ImageId", "--output", "text")
	back := filepath.Join(dir, "back.qcow2")
	must(t, second(hive(t, "image", "export", imported, back, "--hive-dir", c.Nodes[2].Dir)))
	must(t, second(command(t, nil, "qemu-img", "compare", "-f", "raw", "-F", "qcow2", disk, back)))
}

// onlyID runs a hive command whose last line of output is an id.
func onlyID(t *testing.T, args ...string) string {
	t.Helper()
	out, err := hive(t, args...)
	must(t, err)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	return lines[len(lines)-1]
}

// completed waits for a task whose state tell returns.
func completed(t *testing.T, tell func() string) {
	t.Helper()
	for ctx := soon(t); ; {
		state := tell()
		if strings.HasPrefix(state, "completed") {
			return
		}
		if !strings.HasPrefix(state, "active") {
			t.Fatalf("the task is %s", state)
		}
		select {
		case <-ctx.Done():
			t.Fatalf("the task stays %s", state)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// appliance packs a disk of 1 GiB into an OVA.
func appliance(t *testing.T, ova, disk string) {
	t.Helper()
	content, err := os.ReadFile(disk)
	must(t, err)
	f, err := os.Create(ova)
	must(t, err)
	w := tar.NewWriter(f)
	for _, x := range []struct {
		name    string
		content []byte
	}{
		{"x.ovf", fmt.Appendf(nil, `<Envelope><References><File id="f" href="x.vmdk"/></References><DiskSection><Disk diskId="d" fileRef="f" capacity="%d"/></DiskSection></Envelope>`, 1<<30)},
		{"x.vmdk", content},
	} {
		must(t, w.WriteHeader(&tar.Header{Name: x.name, Size: int64(len(x.content)), Mode: 0o644}))
		_, err := w.Write(x.content)
		must(t, err)
	}
	must(t, w.Close())
	must(t, f.Close())
}
