package node_test

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
)

func rootOf(t *testing.T, c *testcluster.Cluster) awscall.Config {
	t.Helper()
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	keys, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// planBackups has a cluster save itself into dir, and waits for the first backup.
func planBackups(t *testing.T, c *testcluster.Cluster, dir string) {
	t.Helper()
	var plan admin.BackupPlan
	in := admin.BackupSchedule{To: &admin.BackupPlace{Directory: dir}, Every: new(int64(3600)), Keep: new(1), Data: new(true)}
	if err := c.Nodes[0].Admin.Do(t.Context(), "PUT", "/v1/backup", in, &plan); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "a scheduled backup", func() error {
		err := c.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/backup", nil, &plan)
		if err == nil && plan.Last == "" {
			err = errors.New("there is none yet")
		}
		return err
	})
}

// TestADeletedBucketIsBackAsItWasBefore restores the moment before a bucket was deleted, which no backup has: it was created after one,
// and deleted before the next.
func TestADeletedBucketIsBackAsItWasBefore(t *testing.T) {
	t.Parallel()
	old, ctx := testcluster.Start(t, 1), t.Context()
	keys, key, dir := rootOf(t, old), newKey(t, old), filepath.Join(t.TempDir(), "backups")
	root := newTenant(old.Nodes[0], keys.AccessKey, keys.SecretKey)
	planBackups(t, old, dir)
	bucket, name := aws.String("dear"), aws.String("letter")
	root.bucket(t, *bucket)
	if _, err := root.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: name, Body: strings.NewReader(strings.Repeat("love ", 50_000))}); err != nil {
		t.Fatal(err)
	}
	save := func() {
		t.Helper()
		if err := old.Nodes[0].Admin.Do(ctx, "POST", "/v1/backup/log", nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	save()
	testcluster.Eventually(t, "the object's content in the backup", func() error {
		found, err := filepath.Glob(filepath.Join(dir, "data-*", "*", "*.age"))
		if err == nil && len(found) == 0 {
			err = errors.New("there is none yet")
		}
		return err
	})
	before := time.Now()
	if _, err := root.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: name}); err != nil {
		t.Fatal(err)
	}
	if _, err := root.s3.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	save()

	at := archive.Directory(dir)
	if _, err := archive.ChooseAt(ctx, at, archive.Latest, time.Now().Add(time.Hour)); !errors.Is(err, archive.ErrMoment) || !strings.Contains(err.Error(), "at any point in time from") {
		t.Errorf("a moment to come: %v", err)
	}
	m, err := archive.ChooseAt(ctx, at, archive.Latest, before)
	if err != nil {
		t.Fatal(err)
	}
	b := openBackup(t, dir, m.Name, key)
	now, _ := testcluster.RestoreAt(t, 1, b, before)
	again := newTenant(now.Nodes[0], keys.AccessKey, keys.SecretKey)
	if back := fill(t, now.Nodes[0], b); back == 0 {
		t.Error("no content came back")
	}
	got, err := again.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: name})
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(got.Body); err != nil || string(body) != strings.Repeat("love ", 50_000) {
		t.Errorf("%d bytes, %v", len(body), err)
	}
	again.bucket(t, "new")
}
