package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// site is a cluster with a client for its objects.
type site struct {
	*testcluster.Cluster
	*s3.Client
	t    *testing.T
	keys awscall.Config
	cfg  aws.Config
	role string
}

func newSite(t *testing.T, buckets ...string) *site { return newSiteOf(t, 1, buckets...) }

// newSiteOf returns a cluster of n nodes. The client uses the last one.
func newSiteOf(t *testing.T, n int, buckets ...string) *site {
	t.Helper()
	c := testcluster.Start(t, n)
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	keys, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	cfg := aws.Config{Region: testcluster.Region, BaseEndpoint: aws.String("http://" + net.JoinHostPort(c.Nodes[n-1].IP, cluster.APIPort)), Credentials: credentials.NewStaticCredentialsProvider(keys.AccessKey, keys.SecretKey, "")}
	s := &site{Cluster: c, t: t, keys: keys, cfg: cfg, Client: s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true })}
	for _, name := range buckets {
		_, err := s.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name, ObjectLockEnabledForBucket: aws.Bool(true),
			CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: testcluster.Region}})
		if err != nil {
			t.Fatal(err)
		}
	}
	s.role = newRole(t, iam.NewFromConfig(cfg))
	return s
}

// newRole creates a role with the permissions that AWS documents for replication.
func newRole(t *testing.T, users *iam.Client) string {
	t.Helper()
	name := aws.String("replication")
	role, err := users.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: name, AssumeRolePolicyDocument: aws.String(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"Service":"s3.amazonaws.com"},"Action":"sts:AssumeRole"}}`)})
	if err != nil {
		t.Fatal(err)
	}
	_, err = users.PutRolePolicy(t.Context(), &iam.PutRolePolicyInput{RoleName: name, PolicyName: name, PolicyDocument: aws.String(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["s3:GetObjectVersionForReplication","s3:ReplicateObject","s3:ReplicateDelete","s3:ReplicateTags","kms:Decrypt","kms:GenerateDataKey"],"Resource":"*"}}`)})
	if err != nil {
		t.Fatal(err)
	}
	return *role.Role.Arn
}

// replicate has a bucket replicated to others.
func (s *site) replicate(bucket string, to ...string) {
	s.t.Helper()
	config := &types.ReplicationConfiguration{Role: &s.role}
	for i, name := range to {
		config.Rules = append(config.Rules, types.ReplicationRule{
			Status: types.ReplicationRuleStatusEnabled, Priority: aws.Int32(int32(i)), Filter: &types.ReplicationRuleFilter{Prefix: aws.String("")},
			DeleteMarkerReplication: &types.DeleteMarkerReplication{Status: types.DeleteMarkerReplicationStatusEnabled},
			SourceSelectionCriteria: &types.SourceSelectionCriteria{ReplicaModifications: &types.ReplicaModifications{Status: types.ReplicaModificationsStatusEnabled}},
			Destination:             &types.Destination{Bucket: aws.String("arn:aws:s3:::" + name)},
		})
	}
	if _, err := s.PutBucketReplication(s.t.Context(), &s3.PutBucketReplicationInput{Bucket: &bucket, ReplicationConfiguration: config}); err != nil {
		s.t.Fatal(err)
	}
}

// register makes a bucket of another site a target.
func (s *site) register(other *site, bucket string) {
	s.t.Helper()
	body := admin.ReplicationTarget{
		Bucket: fsm.BucketName(bucket), Endpoint: endpoint(other.Cluster), Region: testcluster.Region, AccessKey: other.keys.AccessKey, SecretKey: other.keys.SecretKey,
	}
	if err := s.Nodes[0].Admin.Do(s.t.Context(), http.MethodPost, "/v1/replication/targets", body, nil); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) put(bucket, key, text string) string {
	s.t.Helper()
	out, err := s.PutObject(s.t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(text),
		Metadata: map[string]string{"from": "tést"}, Tagging: aws.String("team=blue+sky"), ContentType: aws.String("text/x")})
	if err != nil {
		s.t.Fatal(err)
	}
	return *out.VersionId
}

// wait waits until a version has a status.
func (s *site) wait(bucket, key, version, status string) *s3.HeadObjectOutput {
	s.t.Helper()
	var out *s3.HeadObjectOutput
	testcluster.Eventually(s.t, bucket+"/"+key+" is "+status, func() (err error) {
		if out, err = s.HeadObject(context.Background(), &s3.HeadObjectInput{Bucket: &bucket, Key: &key, VersionId: &version}); err != nil {
			return err
		}
		if string(out.ReplicationStatus) != status {
			return fmt.Errorf("its status is %q", out.ReplicationStatus)
		}
		return nil
	})
	return out
}

func (s *site) text(bucket, key string) (string, error) {
	out, err := s.GetObject(s.t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return "", err
	}
	raw, err := io.ReadAll(out.Body)
	return string(raw), errors.Join(err, out.Body.Close())
}

// TestBucketsReplicateWithinAClusterAndToAnother proves that copies have the versions, the metadata and the tags of their originals,
// that changes follow, and that two buckets can replicate to each other.
func TestBucketsReplicateWithinAClusterAndToAnother(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "here", "near"), newSite(t, "far")
	a.register(b, "far")
	b.register(a, "here")
	a.replicate("here", "near", "far")
	b.replicate("far", "here")

	key, ctx := "ä/b c+d", t.Context()
	first := a.put("here", key, "") // an empty body has a length too
	second := a.put("here", key, "two")
	for _, version := range []string{first, second} {
		a.wait("here", key, version, "COMPLETED")
		for _, copied := range []*s3.HeadObjectOutput{a.wait("near", key, version, "REPLICA"), b.wait("far", key, version, "REPLICA")} {
			if copied.Metadata["from"] != "=?UTF-8?B?dMOpc3Q=?=" || aws.ToInt32(copied.TagCount) != 1 || *copied.ContentType != "text/x" {
				t.Errorf("%+v", copied)
			}
		}
	}
	if text, err := b.text("far", key); err != nil || text != "two" {
		t.Errorf("%q, %v", text, err)
	}

	// Parts stay parts.
	upload, err := a.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: aws.String("here"), Key: aws.String("large")})
	if err != nil {
		t.Fatal(err)
	}
	var parts []types.CompletedPart
	for i, size := range []int{5 << 20, 100} {
		number := aws.Int32(int32(i + 1))
		part, err := a.UploadPart(ctx, &s3.UploadPartInput{Bucket: upload.Bucket, Key: upload.Key, UploadId: upload.UploadId, PartNumber: number, Body: bytes.NewReader(bytes.Repeat([]byte{byte(i)}, size))})
		if err != nil {
			t.Fatal(err)
		}
		parts = append(parts, types.CompletedPart{ETag: part.ETag, PartNumber: number, ChecksumCRC32: part.ChecksumCRC32})
	}
	large, err := a.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: upload.Bucket, Key: upload.Key, UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	if err != nil {
		t.Fatal(err)
	}
	a.wait("here", "large", *large.VersionId, "COMPLETED")
	if copied := b.wait("far", "large", *large.VersionId, "REPLICA"); *copied.ETag != *large.ETag || *copied.ContentLength != 5<<20+100 {
		t.Errorf("%s, %d bytes, not %s", *copied.ETag, *copied.ContentLength, *large.ETag)
	}

	// A change of a replica goes back, and ends there.
	tags := &types.Tagging{TagSet: []types.Tag{{Key: aws.String("team"), Value: aws.String("red")}, {Key: aws.String("x"), Value: aws.String("y")}}}
	if _, err := b.PutObjectTagging(ctx, &s3.PutObjectTaggingInput{Bucket: aws.String("far"), Key: &key, VersionId: &first, Tagging: tags}); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the tags have arrived", func() error {
		out, err := a.GetObjectTagging(ctx, &s3.GetObjectTaggingInput{Bucket: aws.String("here"), Key: &key, VersionId: &first})
		if err == nil && len(out.TagSet) != 2 {
			err = fmt.Errorf("%+v", out.TagSet)
		}
		return err
	})

	// The destination is away for a while. Nothing is lost, and the order stays.
	b.Nodes[0].Stop()
	third := a.put("here", key, "three")
	fourth := a.put("here", key, "four")
	a.wait("near", key, fourth, "REPLICA")
	a.wait("here", key, third, "PENDING")
	if _, err := a.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String("here"), Key: aws.String("large")}); err != nil {
		t.Fatal(err)
	}
	b.Nodes[0].Start()
	b.Nodes[0].WaitServing()
	a.wait("here", key, fourth, "COMPLETED")
	if text, err := b.text("far", key); err != nil || text != "four" {
		t.Errorf("%q, %v", text, err)
	}
	testcluster.Eventually(t, "the delete marker has arrived", func() error {
		if _, err := b.text("far", "large"); err == nil || !strings.Contains(err.Error(), "NoSuchKey") {
			return fmt.Errorf("it is read: %w", err)
		}
		return nil
	})
}

// permit gives the role of the rules one more permission.
func (s *site) permit(action string) {
	s.t.Helper()
	_, err := iam.NewFromConfig(s.cfg).PutRolePolicy(s.t.Context(), &iam.PutRolePolicyInput{RoleName: aws.String("replication"), PolicyName: aws.String("more"), PolicyDocument: aws.String(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"` + action + `","Resource":"*"}}`)})
	if err != nil {
		s.t.Fatal(err)
	}
}
