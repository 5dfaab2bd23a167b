//go:build nightly

package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
)

// TestColdObjectsComeBackFromABackup restores eight nodes, which is the least for cold places, and reads with two of them stopped.
//
//hive:test cluster 1m
func TestColdObjectsComeBackFromABackup(t *testing.T) {
	old, ctx := testcluster.Start(t, 8), t.Context()
	keys := must(credentialsOf(t, old).Retrieve(ctx))
	root, operator := newTenant(old.Nodes[0], keys.AccessKeyID, keys.SecretAccessKey), old.Nodes[0].Admin
	testcluster.Eventually(t, "cold places", func() error {
		return operator.Do(ctx, "POST", "/v1/placement", admin.PlacementChange{Action: admin.PlacementCold}, nil)
	})
	root.bucket(t, "archive")
	photo := bytes.Repeat([]byte("0123456789abcdef"), 200_000)
	must(root.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("archive"), Key: aws.String("cold"), Body: bytes.NewReader(photo), StorageClass: "GLACIER_IR"}))
	must(root.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("archive"), Key: aws.String("warm"), Body: bytes.NewReader(photo)}))
	if err := operator.Do(ctx, "PATCH", "/v1/settings", admin.Settings{Values: []admin.Setting{{Key: "s3.day", Value: "1s"}}}, nil); err != nil {
		t.Fatal(err)
	}
	key, dir := newKey(t, old), t.TempDir()
	var saved *archive.Opened
	testcluster.Eventually(t, "a backup with a cold blob", func() error {
		var made admin.Backup
		err := operator.Stream(ctx, "POST", "/v1/backups", admin.BackupRequest{To: &admin.BackupPlace{Directory: dir}, Data: true}, func(p admin.Progress) {
			if p.Backup != nil {
				made = *p.Backup
			}
		})
		if err != nil {
			return err
		}
		saved = openBackup(t, dir, made.Name, key)
		return hasColdBlob(t, saved)
	})

	now, _ := testcluster.Restore(t, 8, saved)
	if back := fill(t, now.Nodes[0], saved); back != 2 {
		t.Errorf("%d blobs came back, want 2", back)
	}
	now.Nodes[6].Stop()
	now.Nodes[7].Stop()
	again := newTenant(now.Nodes[0], keys.AccessKeyID, keys.SecretAccessKey)
	for _, name := range []string{"cold", "warm"} {
		var got *s3.GetObjectOutput
		testcluster.Eventually(t, "an answer, which may need a new leader", func() (err error) {
			got, err = again.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("archive"), Key: &name})
			return err
		})
		if body, err := io.ReadAll(got.Body); err != nil || !bytes.Equal(body, photo) {
			t.Errorf("%s has %d bytes: %v", name, len(body), err)
		}
	}
}

// hasColdBlob returns an error unless the object "cold" has six data shards in a backup.
func hasColdBlob(t *testing.T, saved *archive.Opened) error {
	var blob *fsm.BlobRef
	for _, p := range saved.Groups() {
		if p.Group == fsm.ControlGroup {
			continue
		}
		m := must(archive.OpenState(filepath.Join(t.TempDir(), "state"), p.Group))
		err := saved.Load(t.Context(), p, m)
		if err == nil {
			err = m.View(func(v *fsm.View) error {
				if o, ok := fsm.Objects.Get(v, fsm.NewObjectID("archive", "cold")); ok {
					blob = o.Blob
				}
				return nil
			})
		}
		if err := errors.Join(err, m.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if blob == nil || blob.K != 6 {
		return fmt.Errorf("the object has the blob %+v", blob)
	}
	return nil
}
