package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/node/testcluster"
)

// from makes a job read its tasks from a manifest in the bucket "reports".
func from(format types.JobManifestFormat, key, etag string, fields ...types.JobManifestFieldName) func(*s3control.CreateJobInput) {
	return func(in *s3control.CreateJobInput) {
		in.ManifestGenerator = nil
		in.Manifest = &types.JobManifest{
			Location: &types.JobManifestLocation{ObjectArn: aws.String("arn:aws:s3:::reports/" + key), ETag: &etag},
			Spec:     &types.JobManifestSpec{Format: format, Fields: fields},
		}
	}
}

// TestAGeneratedManifestIsTheListOfTheTasks also gives the stored manifest to another job.
func TestAGeneratedManifestIsTheListOfTheTasks(t *testing.T) {
	t.Parallel()
	r := startJobs(t, 1)
	for _, key := range []string{"a/1", "a/2 ü+", "b/1"} {
		r.put("data", key, "x")
	}
	inA := types.JobManifestGeneratorFilter{KeyNameConstraint: &types.KeyNameConstraint{MatchAnyPrefix: []string{"a/"}}}
	tag := types.JobOperation{S3PutObjectTagging: &types.S3SetObjectTaggingOperation{TagSet: []types.S3Tag{{Key: aws.String("k"), Value: aws.String("v")}}}}
	want := func(in *s3control.CreateJobInput) {
		g := &in.ManifestGenerator.(*types.JobManifestGeneratorMemberS3JobManifestGenerator).Value
		g.EnableManifestOutput = true
		g.ManifestOutputLocation = &types.S3ManifestOutputLocation{
			Bucket: aws.String("arn:aws:s3:::reports"), ManifestPrefix: aws.String("lists"), ManifestFormat: types.GeneratedManifestFormatS3InventoryReportCsv20211130,
		}
	}
	made := r.wait(r.create(tag, inA, want), types.JobStatusComplete).GeneratedManifestDescriptor
	if made == nil || made.Format != types.GeneratedManifestFormatS3InventoryReportCsv20211130 {
		t.Fatalf("%+v", made)
	}
	key, ok := strings.CutPrefix(*made.Location.ObjectArn, "arn:aws:s3:::reports/")
	if !ok || !strings.HasPrefix(key, "lists/data/job-") {
		t.Fatalf("it is at %s", *made.Location.ObjectArn)
	}
	generator := types.S3JobManifestGenerator{SourceBucket: aws.String("arn:aws:s3:::data"), EnableManifestOutput: true}
	_, err := r.jobs.CreateJob(t.Context(), &s3control.CreateJobInput{
		AccountId: &r.account, Operation: &tag, Priority: aws.Int32(1), RoleArn: &r.role, Report: &types.JobReport{},
		ManifestGenerator: &types.JobManifestGeneratorMemberS3JobManifestGenerator{Value: generator},
	})
	wantError(t, err, "InvalidRequest") // because nobody says where to

	r.put("data", "a/3", "x") // which is not in the manifest
	again := r.create(types.JobOperation{S3DeleteObjectTagging: &types.S3DeleteObjectTaggingOperation{}}, inA, from(types.JobManifestFormatS3InventoryReportCsv20161130, key, *made.Location.ETag))
	r.wait(again, types.JobStatusComplete)
	if rows := strings.Join(r.rows(again), "\n"); rows != "data,a/1,,succeeded,200,,Successful\ndata,a/2%20%C3%BC%2B,,succeeded,200,,Successful" {
		t.Errorf("the second job has done %s", rows)
	}
}

func TestJobsChangeListsOfAccessAndLocks(t *testing.T) {
	t.Parallel()
	r := startJobs(t, 1)
	_, err := r.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("locked"), ObjectLockEnabledForBucket: aws.Bool(true), ObjectOwnership: s3types.ObjectOwnershipObjectWriter,
		CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: testcluster.Region},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.s3.DeletePublicAccessBlock(t.Context(), &s3.DeletePublicAccessBlockInput{Bucket: aws.String("locked")}); err != nil {
		t.Fatal(err)
	}
	r.put("locked", "o", "x")
	etag := r.put("reports", "list.csv", "locked,o\n")
	list := from(types.JobManifestFormatS3BatchOperationsCsv20180820, "list.csv", etag, "Bucket", "Key")
	until := time.Now().AddDate(0, 0, 3).UTC().Truncate(time.Second)
	retain := func(bypass bool, until time.Time) types.JobOperation {
		return types.JobOperation{S3PutObjectRetention: &types.S3SetObjectRetentionOperation{
			BypassGovernanceRetention: &bypass, Retention: &types.S3Retention{Mode: types.S3ObjectLockRetentionModeGovernance, RetainUntilDate: &until},
		}}
	}
	for _, job := range []struct {
		op   types.JobOperation
		want string
	}{
		{types.JobOperation{S3PutObjectAcl: &types.S3SetObjectAclOperation{AccessControlPolicy: &types.S3AccessControlPolicy{CannedAccessControlList: types.S3CannedAccessControlListAuthenticatedRead}}}, "200"},
		{types.JobOperation{S3PutObjectLegalHold: &types.S3SetObjectLegalHoldOperation{LegalHold: &types.S3ObjectLockLegalHold{Status: types.S3ObjectLockLegalHoldStatusOn}}}, "200"},
		{retain(false, until.AddDate(0, 0, 1)), "200"},
		{retain(false, until), "403,AccessDenied"}, // earlier
		{retain(true, until), "200"},
	} {
		id := r.create(job.op, types.JobManifestGeneratorFilter{}, list)
		r.wait(id, types.JobStatusComplete)
		if rows := r.rows(id); len(rows) != 1 || !strings.Contains(rows[0], ","+job.want+",") {
			t.Errorf("%+v: %q, want %s", job.op, rows, job.want)
		}
	}
	o, err := r.s3.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: aws.String("locked"), Key: aws.String("o")})
	if err != nil || o.ObjectLockLegalHoldStatus != s3types.ObjectLockLegalHoldStatusOn || !aws.ToTime(o.ObjectLockRetainUntilDate).Equal(until) {
		t.Errorf("the object's lock is %s, %v, %v", o.ObjectLockLegalHoldStatus, o.ObjectLockRetainUntilDate, err)
	}
	acl, err := r.s3.GetObjectAcl(t.Context(), &s3.GetObjectAclInput{Bucket: aws.String("locked"), Key: aws.String("o")})
	if err != nil || len(acl.Grants) != 2 {
		t.Errorf("%+v, %v", acl, err)
	}
}

func TestAJobRestoresArchivedObjects(t *testing.T) {
	t.Parallel()
	r := startJobs(t, 1)
	for key, class := range map[string]s3types.StorageClass{"cold": s3types.StorageClassGlacier, "warm": s3types.StorageClassStandard} {
		_, err := r.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("data"), Key: &key, Body: strings.NewReader("x"), StorageClass: class})
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := r.s3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("data"), Key: aws.String("cold")})
	wantError(t, err, "InvalidObjectState")
	id := r.create(types.JobOperation{S3InitiateRestoreObject: &types.S3InitiateRestoreObjectOperation{
		ExpirationInDays: aws.Int32(1), GlacierJobTier: types.S3GlacierJobTierBulk,
	}}, types.JobManifestGeneratorFilter{}, nil)
	r.wait(id, types.JobStatusComplete)
	if rows := strings.Join(r.rows(id), "\n"); rows != "data,cold,,succeeded,200,,Successful\ndata,warm,,failed,403,InvalidObjectState,Restore is not allowed for the object's current storage class" {
		t.Error(rows)
	}
	if _, err := r.s3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("data"), Key: aws.String("cold")}); err != nil {
		t.Error(err)
	}
}

func TestAJobFailsWhenMostOfManyTasksFail(t *testing.T) {
	t.Parallel()
	r := startJobs(t, 1)
	var list strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&list, "data,none/%d\n", i)
	}
	etag := r.put("reports", "list.csv", list.String())
	tag := types.JobOperation{S3DeleteObjectTagging: &types.S3DeleteObjectTaggingOperation{}}
	job := r.wait(r.create(tag, types.JobManifestGeneratorFilter{}, from(types.JobManifestFormatS3BatchOperationsCsv20180820, "list.csv", etag, "Bucket", "Key")), types.JobStatusFailed)
	if n := *job.ProgressSummary.NumberOfTasksFailed; n <= 1000 || n == 3000 || len(job.FailureReasons) != 1 || *job.FailureReasons[0].FailureCode != "FailureThresholdExceeded" {
		t.Errorf("%d tasks have failed: %+v", n, job.FailureReasons)
	}
}
