//go:build system && clients

package test

import (
	"os"
	"testing"

	"hive/test/rig"
)

// TestS3ByMoreClients runs clients whose packages bring too much for every run of the tests. See `make clients`.
//
//hive:test clients 1m s3-clients
func TestS3ByMoreClients(t *testing.T) {
	c := form(t, 1)
	t.Run("S3fs", func(t *testing.T) { s3ByS3fs(t, c) })
	t.Run("Duplicity", func(t *testing.T) { s3ByDuplicity(t, c) })
}

func s3ByS3fs(t *testing.T, c *rig.Cluster) {
	k, dir := root(c), shortDir(t)
	tree(t, dir+"/a")
	awsCLI(t, c.Nodes[0], k, "s3", "mb", "s3://s3fs")
	must(t, os.WriteFile(dir+"/key", []byte(k.id+":"+k.secret), 0o600))
	must(t, os.Mkdir(dir+"/m", 0o755))
	_, err := command(t, nil, "s3fs", "s3fs", dir+"/m", "-o", "url="+c.Nodes[0].Endpoint(), "-o", "endpoint="+rig.Region, "-o", "use_path_request_style", "-o", "passwd_file="+dir+"/key")
	must(t, err)
	defer func() {
		_, err := command(t, nil, "umount", dir+"/m")
		must(t, err)
	}()
	_, err = command(t, nil, "cp", "-r", dir+"/a", dir+"/m/a")
	must(t, err)
	must(t, os.Rename(dir+"/m/a", dir+"/m/b"))
	sameTree(t, dir+"/a", dir+"/m/b")
	file, err := os.OpenFile(dir+"/m/b/big", os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	_, err = file.WriteString("more")
	must(t, err)
	must(t, file.Close())
	if got := get(t, s3Client(c.Nodes[0], k), "s3fs", "b/big"); len(got) != 12<<20+5 || string(got[12<<20+1:]) != "more" {
		t.Errorf("the appended file has %d bytes", len(got))
	}
	must(t, os.RemoveAll(dir+"/m/b"))
}

func s3ByDuplicity(t *testing.T, c *rig.Cluster) {
	dir := shortDir(t)
	tree(t, dir+"/a")
	awsCLI(t, c.Nodes[0], root(c), "s3", "mb", "s3://duplicity")
	duplicity := func(args ...string) {
		t.Helper()
		argv := append([]string{"duplicity"}, args...)
		_, err := command(t, root(c).env(), append(argv, "--s3-endpoint-url", c.Nodes[0].Endpoint(), "--no-encryption", "--volsize", "5", "--archive-dir", dir+"/cache")...)
		must(t, err)
	}
	duplicity("full", dir+"/a", "boto3+s3://duplicity/b")
	writeFile(t, dir+"/a/new", []byte("new"))
	duplicity("incremental", dir+"/a", "boto3+s3://duplicity/b")
	duplicity("restore", "boto3+s3://duplicity/b", dir+"/b")
	sameTree(t, dir+"/a", dir+"/b")
}
