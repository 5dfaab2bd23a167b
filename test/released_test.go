//go:build system

package test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/test/rig"
)

// The directories in testdata/released are what 0.1.0 (173bd45), 0.2.0 (8814bf77) and 0.3.0 (9205250f) left behind when
// all nodes were killed at once. The scripts there made their content. They are never written again: each later version
// has to open them.

// released is the content of made.json: what the release has drawn.
type released struct {
	Alice                   []string // access key
	Snapshot, Image, Volume string

	// Since 0.2.0.
	Versions   []string
	Ciphertext []byte
	Zone       string

	// Since 0.3.0.
	Values map[string]any
	Time   time.Time
}

const releasedKey, releasedSecret = "AKIARELEASED000000001", "released-secret-key-0123456789abcdefghij"

func unpackReleased(t *testing.T, name string) (dir string, made released) {
	t.Helper()
	dir = shortDir(t)
	unpack(t, filepath.Join("testdata", "released", name+".tgz"), dir)
	raw, err := os.ReadFile(filepath.Join(dir, "made.json"))
	must(t, err)
	must(t, json.Unmarshal(raw, &made))
	return dir, made
}

//hive:test product
func TestDirectoriesOfEachReleaseOpenWhole(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]struct{ net, nodes int }{"one": {177, 1}, "three": {177, 3}, "three-0.2.0": {178, 3}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, made := unpackReleased(t, name)
			nodes := at.nodes
			var ips []string
			for i := range nodes {
				ips = append(ips, fmt.Sprintf("127.%d.%d.%d", at.net, nodes, i+1))
			}
			c := rig.Made(rig.Options{Bin: program(t), Dir: dir, Nodes: nodes, IPs: ips}, releasedKey, releasedSecret)
			t.Cleanup(func() { must(t, errors.Join(c.Kill(), c.ClearHost(context.Background()))) })
			must(t, c.StartAll(soon(t)))
			has(t, c.Nodes[0].Endpoint(), made)
			if name != "three-0.2.0" {
				keepsFirstDefaults(t, c.Nodes[0])
			}
			must(t, c.Stop(soon(t)))
			must(t, c.StartAll(soon(t)))
			must(t, c.Check(soon(t)))
			if nodes > 1 {
				must(t, c.Nodes[0].Kill())
			}
			has(t, c.Nodes[nodes-1].Endpoint(), made)
		})
	}
}

// has checks what fill.py has made.
func has(t *testing.T, url string, made released) {
	t.Helper()
	ctx := soon(t)
	config := func(key, secret string) aws.Config {
		return aws.Config{Region: "eu-west-1", BaseEndpoint: &url, Credentials: credentials.NewStaticCredentialsProvider(key, secret, "")}
	}
	all := config(releasedKey, releasedSecret)
	objects := s3.NewFromConfig(all, func(o *s3.Options) { o.UsePathStyle = true })
	for i, size := range []int{0, 1, 4096, 100_000, 700_000} {
		out, err := objects.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("released"), Key: aws.String(fmt.Sprint("size/", size))})
		must(t, err)
		body, err := io.ReadAll(out.Body)
		if want := releasedText(size, i); err != nil || !bytes.Equal(body, want) || out.Metadata["n"] != fmt.Sprint(size) || *out.ContentType != fmt.Sprint("text/x-", i) || *out.TagCount != 1 {
			t.Errorf("object of %d bytes: %d bytes, %+v, %v", size, len(body), out, err)
		}
	}
	list, err := objects.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: aws.String("released")})
	if err != nil || len(list.Contents) != 7 || *list.Contents[0].Key != "näme with/ünicode+&%25" {
		t.Errorf("%+v, %v", list, err)
	}
	parts, err := objects.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("released"), Key: aws.String("parts"), Range: aws.String("bytes=5242879-5242880")})
	must(t, err)
	if body, err := io.ReadAll(parts.Body); err != nil || !bytes.Equal(body, []byte{1, 2}) {
		t.Errorf("the end of a part and the begin of the next: %v, %v", body, err)
	}
	open, err := objects.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: aws.String("released")})
	if err != nil || len(open.Uploads) != 1 || *open.Uploads[0].Key != "open" {
		t.Errorf("%+v, %v", open, err)
	}

	alice := s3.NewFromConfig(config(made.Alice[0], made.Alice[1]), func(o *s3.Options) { o.UsePathStyle = true })
	_, err = alice.HeadObject(ctx, &s3.HeadObjectInput{Bucket: aws.String("released"), Key: aws.String("size/1")})
	must(t, err)
	if _, err = alice.HeadObject(ctx, &s3.HeadObjectInput{Bucket: aws.String("released"), Key: aws.String("parts")}); err == nil {
		t.Error("a user reads what no policy permits")
	}
	users := iam.NewFromConfig(all)
	user, err := users.GetUser(ctx, &iam.GetUserInput{UserName: aws.String("alice")})
	if err != nil || *user.User.Path != "/team/" || len(user.User.Tags) != 1 {
		t.Errorf("%+v, %v", user, err)
	}
	groups, err := users.ListGroupsForUser(ctx, &iam.ListGroupsForUserInput{UserName: aws.String("alice")})
	if err != nil || len(groups.Groups) != 1 || *groups.Groups[0].GroupName != "staff" {
		t.Errorf("%+v, %v", groups, err)
	}
	_, err = users.GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String("job")})
	must(t, err)
	hasBlocks(ctx, t, all, made)
	if made.Versions != nil {
		hasSecondRelease(t, all, made)
	}
}

func hasBlocks(ctx context.Context, t *testing.T, all aws.Config, made released) {
	t.Helper()
	blocks := ebs.NewFromConfig(all)
	found, err := blocks.ListSnapshotBlocks(ctx, &ebs.ListSnapshotBlocksInput{SnapshotId: &made.Snapshot})
	must(t, err)
	if len(found.Blocks) != 2 {
		t.Errorf("%d blocks", len(found.Blocks))
	}
	for _, b := range found.Blocks {
		out, err := blocks.GetSnapshotBlock(ctx, &ebs.GetSnapshotBlockInput{SnapshotId: &made.Snapshot, BlockIndex: b.BlockIndex, BlockToken: b.BlockToken})
		must(t, err)
		if body, err := io.ReadAll(out.BlockData); err != nil || !bytes.Equal(body, releasedText(512<<10, 100+int(*b.BlockIndex))) {
			t.Errorf("block %d has %d bytes, %v", *b.BlockIndex, len(body), err)
		}
	}
	machines := ec2.NewFromConfig(all)
	volumes, err := machines.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{made.Volume}})
	if err != nil || volumes.Volumes[0].State != "available" || *volumes.Volumes[0].Tags[0].Value != "released" {
		t.Errorf("%+v, %v", volumes, err)
	}
	images, err := machines.DescribeImages(ctx, &ec2.DescribeImagesInput{ImageIds: []string{made.Image}})
	if err != nil || *images.Images[0].Name != "released" || *images.Images[0].BlockDeviceMappings[0].Ebs.SnapshotId != made.Snapshot {
		t.Errorf("%+v, %v", images, err)
	}
	keys, err := machines.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{KeyNames: []string{"released"}})
	if err != nil || len(keys.KeyPairs) != 1 {
		t.Errorf("%+v, %v", keys, err)
	}
}

// releasedText is the function text of fill.py.
func releasedText(size, seed int) []byte {
	line := fmt.Appendf(nil, "%08d-", seed)
	return bytes.Repeat(line, size/len(line)+1)[:size]
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	must(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	must(t, err)
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must(t, err)
		at := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			must(t, os.MkdirAll(at, 0o700))
			continue
		}
		raw, err := io.ReadAll(files)
		must(t, err)
		must(t, os.WriteFile(at, raw, os.FileMode(h.Mode).Perm()))
	}
}
