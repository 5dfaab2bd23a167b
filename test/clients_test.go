//go:build system

package test

import (
	"os"
	"strings"
	"testing"

	"hive/test/rig"
)

// tree writes files as backup and sync tools meet them: a large one, an empty one, and names that need escaping.
func tree(t *testing.T, dir string) {
	t.Helper()
	writeFile(t, dir+"/big", noise("tree", 12<<20+1))
	writeFile(t, dir+"/empty", nil)
	writeFile(t, dir+"/a b/ü+&%25 (1).txt", []byte("name"))
	writeFile(t, dir+"/a b/c/d", []byte("deep"))
}

// sameTree fails the test unless two directories have the same files.
func sameTree(t *testing.T, a, b string) {
	t.Helper()
	_, err := command(t, nil, "diff", "-r", a, b)
	must(t, err)
}

func s3ByRclone(t *testing.T, c *rig.Cluster) {
	dir := shortDir(t)
	tree(t, dir+"/a")
	rclone := func(n *rig.Node, args ...string) string {
		t.Helper()
		env := append(root(c).env(), "RCLONE_CONFIG=/dev/null", "RCLONE_CONFIG_H_TYPE=s3", "RCLONE_CONFIG_H_PROVIDER=Other", "RCLONE_CONFIG_H_ENV_AUTH=true",
			"RCLONE_CONFIG_H_REGION="+rig.Region, "RCLONE_CONFIG_H_ENDPOINT="+n.Endpoint(), "RCLONE_S3_UPLOAD_CUTOFF=5M", "RCLONE_S3_CHUNK_SIZE=5M")
		out, err := command(t, env, append([]string{"rclone"}, args...)...)
		must(t, err)
		return out
	}
	rclone(c.Nodes[0], "sync", dir+"/a", "h:rclone/p")
	rclone(c.Nodes[1], "check", dir+"/a", "h:rclone/p")
	rclone(c.Nodes[2], "copy", "h:rclone/p", dir+"/b")
	sameTree(t, dir+"/a", dir+"/b")
	must(t, os.Remove(dir+"/a/big"))
	rclone(c.Nodes[0], "sync", dir+"/a", "h:rclone/p")
	rclone(c.Nodes[0], "moveto", "h:rclone/p/a b/c/d", "h:rclone/moved")
	if out := rclone(c.Nodes[1], "lsf", "-R", "--files-only", "h:rclone"); out != "moved\np/a b/ü+&%25 (1).txt\np/empty\n" {
		t.Errorf("rclone lists %q", out)
	}
	rclone(c.Nodes[0], "purge", "h:rclone")
}

func s3ByRestic(t *testing.T, c *rig.Cluster) {
	dir := shortDir(t)
	tree(t, dir+"/a")
	restic := func(n *rig.Node, args ...string) string {
		t.Helper()
		env := append(root(c).env(), "RESTIC_PASSWORD=secret", "RESTIC_REPOSITORY=s3:"+n.Endpoint()+"/restic", "RESTIC_CACHE_DIR="+dir+"/cache")
		out, err := command(t, env, append([]string{"restic"}, args...)...)
		must(t, err)
		return out
	}
	restic(c.Nodes[0], "init")
	restic(c.Nodes[1], "backup", dir+"/a")
	writeFile(t, dir+"/a/new", []byte("new"))
	restic(c.Nodes[2], "backup", dir+"/a")
	restic(c.Nodes[0], "forget", "--keep-last", "1", "--prune")
	restic(c.Nodes[1], "check", "--read-data")
	restic(c.Nodes[2], "restore", "latest", "--target", dir+"/b")
	sameTree(t, dir+"/a", dir+"/b"+dir+"/a")
	awsCLI(t, c.Nodes[0], root(c), "s3", "rb", "--force", "s3://restic")
}

func s3ByS3cmd(t *testing.T, c *rig.Cluster) {
	k, dir := root(c), shortDir(t)
	tree(t, dir+"/a")
	s3cmd := func(n *rig.Node, args ...string) string {
		t.Helper()
		host := strings.TrimPrefix(n.Endpoint(), "http://")
		writeFile(t, dir+"/s3cfg", []byte("[default]\naccess_key = "+k.id+"\nsecret_key = "+k.secret+"\nbucket_location = "+rig.Region+
			"\nhost_base = "+host+"\nhost_bucket = "+host+"\nuse_https = False\nmultipart_chunk_size_mb = 5\n"))
		out, err := command(t, nil, append([]string{"s3cmd", "--config", dir + "/s3cfg", "--no-progress"}, args...)...)
		must(t, err)
		return out
	}
	s3cmd(c.Nodes[0], "mb", "s3://s3cmd")
	s3cmd(c.Nodes[1], "sync", dir+"/a/", "s3://s3cmd/p/")
	must(t, os.Mkdir(dir+"/b", 0o755))
	s3cmd(c.Nodes[2], "sync", "s3://s3cmd/p/", dir+"/b/")
	sameTree(t, dir+"/a", dir+"/b")
	must(t, os.Remove(dir+"/a/empty"))
	if out := s3cmd(c.Nodes[0], "sync", "--delete-removed", dir+"/a/", "s3://s3cmd/p/"); !strings.Contains(out, "delete: 's3://s3cmd/p/empty'") || strings.Contains(out, "upload:") {
		t.Errorf("a second sync did %s", out)
	}
	s3cmd(c.Nodes[0], "mv", "s3://s3cmd/p/big", "s3://s3cmd/moved")
	if out := s3cmd(c.Nodes[1], "info", "s3://s3cmd/moved"); !strings.Contains(out, "12582913") {
		t.Errorf("s3cmd info: %s", out)
	}
	s3cmd(c.Nodes[2], "rb", "--recursive", "--force", "s3://s3cmd")
}
