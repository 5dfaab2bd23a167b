package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// tenant is a user of a cluster with clients.
type tenant struct {
	iam *iam.Client
	s3  *s3.Client
}

func newTenant(n *testcluster.Node, accessKey, secret string) tenant {
	at, keys := aws.String("http://"+net.JoinHostPort(n.IP, cluster.APIPort)), credentials.NewStaticCredentialsProvider(accessKey, secret, "")
	return tenant{
		iam.New(iam.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: keys}),
		s3.New(s3.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: keys, UsePathStyle: true}),
	}
}

// bucket creates a bucket.
func (u tenant) bucket(t *testing.T, name string) {
	t.Helper()
	in := &s3.CreateBucketInput{Bucket: &name, CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: testcluster.Region}}
	if _, err := u.s3.CreateBucket(t.Context(), in); err != nil {
		t.Fatal(err)
	}
}

// createBackup has the cluster write a backup into dir.
func createBackup(t *testing.T, c *testcluster.Cluster, dir string) admin.Backup {
	t.Helper()
	return takeBackup(t, c, admin.BackupRequest{To: &admin.BackupPlace{Directory: dir}})
}

func takeBackup(t *testing.T, c *testcluster.Cluster, request admin.BackupRequest) (made admin.Backup) {
	t.Helper()
	err := c.Nodes[0].Admin.Stream(t.Context(), "POST", "/v1/backups", request, func(p admin.Progress) {
		if p.Backup != nil {
			made = *p.Backup
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func newKey(t *testing.T, c *testcluster.Cluster) archive.Key {
	t.Helper()
	key, err := archive.NewKey()
	if err == nil {
		err = c.Nodes[0].Admin.Do(t.Context(), "PUT", "/v1/backup/recipient", admin.BackupRecipient{Recipient: key.Recipient()}, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// scheduleTo has the cluster save itself into one of its own buckets, and waits for the first backup.
func scheduleTo(t *testing.T, c *testcluster.Cluster, bucket string, keys awscall.Config) archive.Store {
	t.Helper()
	to := admin.BackupPlace{
		Endpoint: "http://" + net.JoinHostPort(c.Nodes[0].IP, cluster.APIPort), Region: testcluster.Region, Bucket: bucket, Prefix: "saved",
		AccessKey: keys.AccessKey, SecretKey: keys.SecretKey,
	}
	var plan admin.BackupPlan
	if err := c.Nodes[0].Admin.Do(t.Context(), "PUT", "/v1/backup", admin.BackupSchedule{To: &to, Every: new(int64(3600)), Keep: new(1), Data: new(true)}, &plan); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "a scheduled backup", func() error {
		err := c.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/backup", nil, &plan)
		if err == nil && plan.Last == "" {
			err = fmt.Errorf("%+v", plan)
		}
		return err
	})
	at, err := archive.At(fsm.BackupPlace{
		Endpoint: to.Endpoint, Region: to.Region, Bucket: bucket, Prefix: "saved/", AccessKey: keys.AccessKey,
	}, keys.SecretKey)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// fill brings the content of objects back.
func fill(t *testing.T, n *testcluster.Node, from *archive.Opened) (count int) {
	t.Helper()
	err := n.Admin.Lines(t.Context(), "/v1/backup/lost", func(line []byte) error {
		var lost admin.LostBlob
		if err := json.Unmarshal(line, &lost); err != nil || lost.Done {
			return err
		}
		id, err := fsm.ParseBlobID(lost.ID)
		if err != nil {
			return fmt.Errorf("%s: %w", line, err)
		}
		count++
		return from.Blob(t.Context(), id, func(key [32]byte, content io.Reader) error {
			return n.Admin.Send(t.Context(), "/v1/backup/blobs?blob="+url.QueryEscape(string(line)), io.MultiReader(bytes.NewReader(key[:]), content))
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return count
}

func openBackup(t *testing.T, dir, name string, key archive.Key) *archive.Opened {
	t.Helper()
	b, err := archive.Open(t.Context(), archive.Directory(dir), name, key)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestANewClusterHasWhatTheBackupHas restores users, keys, policies and buckets, and calls the new cluster with a user's old key.
func TestANewClusterHasWhatTheBackupHas(t *testing.T) {
	t.Parallel()
	old, ctx := testcluster.Start(t, 1), t.Context()
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": old.Init.Credentials}
	keys, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	root := newTenant(old.Nodes[0], keys.AccessKey, keys.SecretKey)
	const allowed = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","iam:ListUsers"],"Resource":"*"}]}`
	if _, err := root.iam.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("ann")}); err != nil {
		t.Fatal(err)
	}
	if _, err := root.iam.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: aws.String("ann"), PolicyName: aws.String("p"), PolicyDocument: aws.String(allowed)}); err != nil {
		t.Fatal(err)
	}
	hers, err := root.iam.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: aws.String("ann")})
	if err != nil {
		t.Fatal(err)
	}
	const public = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::kept-%d/*"}]}`
	for i := range 5 {
		name := aws.String(fmt.Sprintf("kept-%d", i))
		root.bucket(t, *name)
		if _, err := root.s3.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: name, Policy: aws.String(fmt.Sprintf(public, i))}); err != nil {
			t.Fatal(err)
		}
	}
	photo := bytes.Repeat([]byte("0123456789abcdef"), 200_000)
	for name, size := range map[string]int{"large": len(photo), "small": 16} {
		in := &s3.PutObjectInput{Bucket: aws.String("kept-1"), Key: &name, Body: bytes.NewReader(photo[:size])}
		if _, err := root.s3.PutObject(ctx, in); err != nil {
			t.Fatal(err)
		}
	}
	key := newKey(t, old)
	at := scheduleTo(t, old, "kept-0", keys)
	root.bucket(t, "later")
	b, err := archive.Open(ctx, at, archive.Latest, key)
	if err != nil {
		t.Fatal(err)
	}
	content, err := b.Verify(ctx, func(archive.Part) {})
	if err != nil || content.Accounts != 1 || content.Buckets != 5 {
		t.Fatal(content, err)
	}

	now, restored := testcluster.Restore(t, 1, b)
	if restored.ClusterID == old.Init.ClusterID || restored.Former != old.Init.ClusterID {
		t.Errorf("%+v", restored)
	}
	ann := newTenant(now.Nodes[0], *hers.AccessKey.AccessKeyId, *hers.AccessKey.SecretAccessKey)
	if users, err := ann.iam.ListUsers(ctx, &iam.ListUsersInput{}); err != nil || len(users.Users) != 1 {
		t.Fatal(users, err)
	}
	found, err := ann.s3.ListBuckets(ctx, &s3.ListBucketsInput{})
	if err != nil || len(found.Buckets) != 5 {
		t.Fatal(found, err)
	}
	for i, bucket := range found.Buckets {
		policy, err := ann.s3.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: bucket.Name})
		if err != nil || *policy.Policy != fmt.Sprintf(public, i) {
			t.Error(policy, err)
		}
	}
	ann.bucket(t, "new")

	large := &s3.GetObjectInput{Bucket: aws.String("kept-1"), Key: aws.String("large")}
	if _, err := ann.s3.GetObject(ctx, large); err == nil {
		t.Error("an object is read whose content is not there")
	}
	if back := fill(t, now.Nodes[0], b); back < 2 {
		t.Errorf("%d blobs came back", back)
	}
	got, err := ann.s3.GetObject(ctx, large)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(got.Body); err != nil || !bytes.Equal(body, photo) {
		t.Errorf("%d bytes, %v", len(body), err)
	}
}

// TestABackupIsOfOneMoment writes on all nodes while one saves the cluster. The backup has the bucket of
// each object in it.
func TestABackupIsOfOneMoment(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	keys, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	key, dir := newKey(t, c), filepath.Join(t.TempDir(), "backups")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writers sync.WaitGroup
	var written atomic.Int64
	for i, n := range c.Nodes {
		who := newTenant(n, keys.AccessKey, keys.SecretKey)
		writers.Go(func() {
			for j := 0; ctx.Err() == nil; j++ {
				name := aws.String(fmt.Sprintf("b-%d-%d", i, j))
				who.bucket(t, *name)
				if _, err := who.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: name, Key: aws.String("k"), Body: strings.NewReader("x")}); err != nil {
					t.Error(err)
				}
				written.Add(1)
			}
		})
	}
	testcluster.Eventually(t, "writes", func() error {
		if written.Load() < 10 {
			return errors.New("not yet")
		}
		return nil
	})
	made := createBackup(t, c, dir)
	stop()
	writers.Wait()
	t.Logf("changes waited for %.1f ms", made.Held)

	b := openBackup(t, dir, archive.Latest, key)
	buckets := map[fsm.BucketName]bool{}
	for _, p := range b.Groups() { // the control group is the first
		m, err := archive.OpenState(filepath.Join(t.TempDir(), "state"), p.Group)
		if err != nil {
			t.Fatal(err)
		}
		err = b.Load(t.Context(), p, m)
		if err == nil {
			err = m.View(func(v *fsm.View) error {
				for name := range fsm.Buckets.Scan(v, "") {
					buckets[name] = true
				}
				for id := range fsm.Objects.Scan(v, "") {
					if bucket, _ := id.Split(); !buckets[bucket] {
						t.Errorf("the backup has an object of %s and not the bucket", bucket)
					}
				}
				return nil
			})
		}
		if err := errors.Join(err, m.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if len(buckets) < 10 {
		t.Errorf("%d buckets", len(buckets))
	}
}
