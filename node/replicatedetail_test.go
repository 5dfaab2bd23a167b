package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/node/admin"
	"hive/node/testcluster"
)

// TestCopiesHaveWhatTheirOriginalsHave covers encryption, locks, lists and storage classes, and later changes of them.
func TestCopiesHaveWhatTheirOriginalsHave(t *testing.T) {
	t.Parallel()
	a, ctx := newSite(t, "here", "near"), t.Context()
	for _, name := range []string{"here", "near"} {
		_, err := a.PutBucketOwnershipControls(ctx, &s3.PutBucketOwnershipControlsInput{Bucket: &name, OwnershipControls: &types.OwnershipControls{
			Rules: []types.OwnershipControlsRule{{ObjectOwnership: types.ObjectOwnershipObjectWriter}}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := a.DeletePublicAccessBlock(ctx, &s3.DeletePublicAccessBlockInput{Bucket: &name}); err != nil {
			t.Fatal(err)
		}
	}
	rule := func(change func(*types.ReplicationRule)) *s3.PutBucketReplicationInput {
		r := types.ReplicationRule{
			Status: types.ReplicationRuleStatusEnabled, Priority: aws.Int32(1), Filter: &types.ReplicationRuleFilter{},
			DeleteMarkerReplication: &types.DeleteMarkerReplication{Status: types.DeleteMarkerReplicationStatusEnabled},
			Destination:             &types.Destination{Bucket: aws.String("arn:aws:s3:::near")},
		}
		change(&r)
		return &s3.PutBucketReplicationInput{Bucket: aws.String("here"), ReplicationConfiguration: &types.ReplicationConfiguration{Role: &a.role, Rules: []types.ReplicationRule{r}}}
	}
	if _, err := a.PutBucketReplication(ctx, rule(func(r *types.ReplicationRule) {
		r.SourceSelectionCriteria = &types.SourceSelectionCriteria{SseKmsEncryptedObjects: &types.SseKmsEncryptedObjects{Status: types.SseKmsEncryptedObjectsStatusEnabled}}
		r.Destination.EncryptionConfiguration = &types.EncryptionConfiguration{ReplicaKmsKeyID: aws.String("alias/aws/s3")}
	})); err != nil {
		t.Fatal(err)
	}
	a.permit("s3:BypassGovernanceRetention") // to end a retention early
	until := time.Now().Add(time.Hour).UTC().Truncate(time.Second)
	put := func(key string, change func(*s3.PutObjectInput)) (original, copied *s3.HeadObjectOutput) {
		t.Helper()
		in := &s3.PutObjectInput{Bucket: aws.String("here"), Key: &key, Body: strings.NewReader("text")}
		change(in)
		out, err := a.PutObject(ctx, in)
		if err != nil {
			t.Fatalf("%s: %v", key, err)
		}
		return a.wait("here", key, *out.VersionId, "COMPLETED"), a.wait("near", key, *out.VersionId, "REPLICA")
	}
	alike := func(key string, o, c *s3.HeadObjectOutput) {
		t.Helper()
		tell := func(h *s3.HeadObjectOutput) string {
			return fmt.Sprint(h.ServerSideEncryption, h.StorageClass, h.ObjectLockMode, h.ObjectLockLegalHoldStatus, aws.ToTime(h.ObjectLockRetainUntilDate).Unix(),
				aws.ToString(h.CacheControl), aws.ToString(h.ExpiresString), aws.ToInt32(h.TagCount), h.LastModified, aws.ToString(h.WebsiteRedirectLocation))
		}
		if tell(o) != tell(c) {
			t.Errorf("%s is %s, and its copy %s", key, tell(o), tell(c))
		}
		if text, err := a.text("near", key); err != nil || text != "text" {
			t.Errorf("%s: %q, %v", key, text, err)
		}
	}
	for key, change := range map[string]func(*s3.PutObjectInput){
		"sse-s3":  func(in *s3.PutObjectInput) { in.ServerSideEncryption = types.ServerSideEncryptionAes256 },
		"sse-kms": func(in *s3.PutObjectInput) { in.ServerSideEncryption = types.ServerSideEncryptionAwsKms },
		"class":   func(in *s3.PutObjectInput) { in.StorageClass = types.StorageClassStandardIa },
		"headers": func(in *s3.PutObjectInput) {
			in.CacheControl, in.Expires, in.WebsiteRedirectLocation = aws.String("no-store"), &until, aws.String("/other")
		},
		"locked": func(in *s3.PutObjectInput) {
			in.ObjectLockMode, in.ObjectLockRetainUntilDate, in.ObjectLockLegalHoldStatus = types.ObjectLockModeGovernance, &until, types.ObjectLockLegalHoldStatusOn
		},
	} {
		o, c := put(key, change)
		alike(key, o, c)
	}

	// The access control list, and later changes.
	original, _ := put("changed", func(in *s3.PutObjectInput) { in.ACL = types.ObjectCannedACLPublicRead })
	public := func(want int) {
		t.Helper()
		testcluster.Eventually(t, fmt.Sprint("the copy's list has ", want, " grants"), func() error {
			acl, err := a.GetObjectAcl(ctx, &s3.GetObjectAclInput{Bucket: aws.String("near"), Key: aws.String("changed")})
			if err == nil && len(acl.Grants) != want {
				err = fmt.Errorf("%+v", acl.Grants)
			}
			return err
		})
	}
	public(2)
	in := func() (bucket, key *string) { return aws.String("here"), aws.String("changed") }
	bucket, key := in()
	if _, err := a.PutObjectAcl(ctx, &s3.PutObjectAclInput{Bucket: bucket, Key: key, ACL: types.ObjectCannedACLPrivate}); err != nil {
		t.Fatal(err)
	}
	public(1)
	if _, err := a.PutObjectRetention(ctx, &s3.PutObjectRetentionInput{Bucket: bucket, Key: key, Retention: &types.ObjectLockRetention{Mode: types.ObjectLockRetentionModeGovernance, RetainUntilDate: &until}}); err != nil {
		t.Fatal(err)
	}
	if _, err := a.PutObjectLegalHold(ctx, &s3.PutObjectLegalHoldInput{Bucket: bucket, Key: key, LegalHold: &types.ObjectLockLegalHold{Status: types.ObjectLockLegalHoldStatusOn}}); err != nil {
		t.Fatal(err)
	}
	if _, err := a.PutObjectTagging(ctx, &s3.PutObjectTaggingInput{Bucket: bucket, Key: key, Tagging: &types.Tagging{TagSet: []types.Tag{{Key: aws.String("k"), Value: aws.String("v")}}}}); err != nil {
		t.Fatal(err)
	}
	version := *original.VersionId
	alike("changed", a.wait("here", *key, version, "COMPLETED"), a.wait("near", *key, version, "REPLICA"))
	if _, err := a.PutObjectRetention(ctx, &s3.PutObjectRetentionInput{Bucket: bucket, Key: key, Retention: &types.ObjectLockRetention{}, BypassGovernanceRetention: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	alike("changed", a.wait("here", *key, version, "COMPLETED"), a.wait("near", *key, version, "REPLICA"))

	// Objects with SSE-KMS are left out unless a rule wants them.
	if _, err := a.PutBucketReplication(ctx, rule(func(*types.ReplicationRule) {})); err != nil {
		t.Fatal(err)
	}
	out, err := a.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("here"), Key: aws.String("left"), ServerSideEncryption: types.ServerSideEncryptionAwsKms})
	if err != nil {
		t.Fatal(err)
	}
	a.wait("here", "left", *out.VersionId, "")
}

// TestCopiesInTheBucketOfAnotherAccount proves that they are the writer's, or the bucket owner's if a rule says so.
func TestCopiesInTheBucketOfAnotherAccount(t *testing.T) {
	t.Parallel()
	a, ctx := newSite(t, "here"), t.Context()
	var other admin.RootKey
	if err := a.Nodes[0].Admin.Do(ctx, "POST", "/v1/accounts", admin.NewAccount{Name: "other"}, &other); err != nil {
		t.Fatal(err)
	}
	theirs := s3.NewFromConfig(a.cfg, func(o *s3.Options) {
		o.UsePathStyle, o.Credentials = true, credentials.NewStaticCredentialsProvider(other.AccessKey, other.Secret, "")
	})
	bucket := aws.String("theirs")
	if _, err := theirs.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket, ObjectOwnership: types.ObjectOwnershipObjectWriter, CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: testcluster.Region}}); err != nil {
		t.Fatal(err)
	}
	if _, err := theirs.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{Bucket: bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}}); err != nil {
		t.Fatal(err)
	}
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + a.role + `"},"Action":["s3:ReplicateObject","s3:ReplicateTags","s3:ObjectOwnerOverrideToBucketOwner"],"Resource":"arn:aws:s3:::theirs/*"}}`
	if _, err := theirs.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: bucket, Policy: &policy}); err != nil {
		t.Fatal(err)
	}
	a.permit("s3:ObjectOwnerOverrideToBucketOwner")
	for key, to := range map[string]types.Destination{
		"writer's": {},
		"bucket's": {Account: aws.String(string(other.AccountID)), AccessControlTranslation: &types.AccessControlTranslation{Owner: types.OwnerOverrideDestination}},
	} {
		to.Bucket = aws.String("arn:aws:s3:::theirs")
		rule := types.ReplicationRule{Status: types.ReplicationRuleStatusEnabled, Priority: aws.Int32(1), Filter: &types.ReplicationRuleFilter{}, Destination: &to,
			DeleteMarkerReplication: &types.DeleteMarkerReplication{Status: types.DeleteMarkerReplicationStatusDisabled}}
		if _, err := a.PutBucketReplication(ctx, &s3.PutBucketReplicationInput{Bucket: aws.String("here"), ReplicationConfiguration: &types.ReplicationConfiguration{Role: &a.role, Rules: []types.ReplicationRule{rule}}}); err != nil {
			t.Fatal(err)
		}
		a.wait("here", key, a.put("here", key, "x"), "COMPLETED")
		_, err := theirs.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: &key})
		if mayRead := err == nil; mayRead != (key == "bucket's") {
			t.Errorf("%s: %v", key, err)
		}
	}
}
