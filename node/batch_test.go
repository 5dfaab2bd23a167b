package node_test

import (
	"encoding/json"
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
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"
	"github.com/aws/smithy-go"

	"hive/awsd/auth/principal"
	"hive/internal/awscall"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// jobRig is a cluster with a role for jobs and the buckets "data" and "reports".
type jobRig struct {
	t       *testing.T
	cluster *testcluster.Cluster
	s3      *s3.Client
	jobs    *s3control.Client
	iam     *iam.Client
	account string
	role    string
}

// withoutAccount removes the account from the host, which the client of S3 Control puts there: the nodes have only addresses.
type withoutAccount struct{}

func (withoutAccount) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Host = r.URL.Host
	_, r.URL.Host, _ = strings.Cut(r.URL.Host, ".")
	return http.DefaultTransport.RoundTrip(r)
}

func startJobs(t *testing.T, nodes int) *jobRig {
	t.Helper()
	c := testcluster.Start(t, nodes)
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	root, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	at, keys := aws.String("http://"+net.JoinHostPort(c.Nodes[nodes-1].IP, cluster.APIPort)), credentials.NewStaticCredentialsProvider(root.AccessKey, root.SecretKey, "")
	r := &jobRig{
		t: t, cluster: c,
		s3:   s3.New(s3.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: keys, UsePathStyle: true}),
		iam:  iam.New(iam.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: keys}),
		jobs: s3control.New(s3control.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: keys, HTTPClient: &http.Client{Transport: withoutAccount{}}}),
	}
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"batchoperations.s3.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	role, err := r.iam.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: aws.String("jobs"), AssumeRolePolicyDocument: &trust})
	if err != nil {
		t.Fatal(err)
	}
	r.role, r.account = *role.Role.Arn, principal.AccountOf(*role.Role.Arn)
	r.permit("s3:*")
	for _, name := range []string{"data", "reports"} {
		if _, err := r.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: testcluster.Region}}); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// permit gives the role an action on all resources.
func (r *jobRig) permit(action string) {
	r.t.Helper()
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"` + action + `","Resource":"*"}]}`
	if _, err := r.iam.PutRolePolicy(r.t.Context(), &iam.PutRolePolicyInput{RoleName: aws.String("jobs"), PolicyName: aws.String("p"), PolicyDocument: &policy}); err != nil {
		r.t.Fatal(err)
	}
}

func (r *jobRig) put(bucket, key, text string) (etag string) {
	r.t.Helper()
	out, err := r.s3.PutObject(r.t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(text)})
	if err != nil {
		r.t.Fatal(err)
	}
	return strings.Trim(*out.ETag, `"`)
}

func (r *jobRig) get(bucket, key string) string {
	r.t.Helper()
	out, err := r.s3.GetObject(r.t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		r.t.Fatalf("%s: %v", key, err)
	}
	text, err := io.ReadAll(out.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(text)
}

// create creates a job on the objects of "data" that a filter selects, unless change says otherwise.
func (r *jobRig) create(op types.JobOperation, filter types.JobManifestGeneratorFilter, change func(*s3control.CreateJobInput)) string {
	r.t.Helper()
	in := &s3control.CreateJobInput{
		AccountId: &r.account, Operation: &op, Priority: aws.Int32(1), RoleArn: &r.role, ConfirmationRequired: aws.Bool(false),
		Report:            &types.JobReport{Enabled: true, Bucket: aws.String("arn:aws:s3:::reports"), Format: types.JobReportFormatReportCsv20180820, ReportScope: types.JobReportScopeAllTasks},
		ManifestGenerator: &types.JobManifestGeneratorMemberS3JobManifestGenerator{Value: types.S3JobManifestGenerator{SourceBucket: aws.String("arn:aws:s3:::data"), Filter: &filter}},
	}
	if change != nil {
		change(in)
	}
	out, err := r.jobs.CreateJob(r.t.Context(), in)
	if err != nil {
		r.t.Fatal(err)
	}
	return *out.JobId
}

// wait waits for a status of a job.
func (r *jobRig) wait(id string, want types.JobStatus) *types.JobDescriptor {
	r.t.Helper()
	var job *types.JobDescriptor
	testcluster.Eventually(r.t, "a job is "+string(want), func() error {
		out, err := r.jobs.DescribeJob(r.t.Context(), &s3control.DescribeJobInput{AccountId: &r.account, JobId: &id})
		if err != nil {
			return err
		}
		if job = out.Job; job.Status != want {
			return fmt.Errorf("it is %s: %d of %d, %+v", job.Status, *job.ProgressSummary.NumberOfTasksSucceeded, *job.ProgressSummary.TotalNumberOfTasks, job.FailureReasons)
		}
		return nil
	})
	return job
}

// rows returns the rows of a job's report.
func (r *jobRig) rows(id string) (rows []string) {
	r.t.Helper()
	var m struct{ Results []struct{ Key string } }
	if err := json.Unmarshal([]byte(r.get("reports", "job-"+id+"/manifest.json")), &m); err != nil {
		r.t.Fatal(err)
	}
	for _, f := range m.Results {
		rows = append(rows, strings.Split(strings.TrimSpace(r.get("reports", f.Key)), "\n")...)
	}
	return rows
}

func wantError(t *testing.T, err error, code string) {
	t.Helper()
	var e smithy.APIError
	if !errors.As(err, &e) || e.ErrorCode() != code {
		t.Errorf("%v, want %s", err, code)
	}
}

func TestJobsDoWhatTheirOrdersSay(t *testing.T) {
	t.Parallel()
	r := startJobs(t, 1)
	for _, key := range []string{"a/1", "a/2 ü+", "b/1"} {
		r.put("data", key, "body of "+key)
	}
	inA := types.JobManifestGeneratorFilter{KeyNameConstraint: &types.KeyNameConstraint{MatchAnyPrefix: []string{"a/"}}, MatchAnyObjectEncryption: []types.ObjectEncryptionFilter{&types.ObjectEncryptionFilterMemberNOTSSE{}}}

	copied := r.create(types.JobOperation{S3PutObjectCopy: &types.S3CopyObjectOperation{
		TargetResource: aws.String("arn:aws:s3:::data"), TargetKeyPrefix: aws.String("a/copy"), NewObjectTagging: []types.S3Tag{{Key: aws.String("k"), Value: aws.String("v + w")}},
	}}, inA, nil)
	job := r.wait(copied, types.JobStatusComplete)
	if *job.ProgressSummary.NumberOfTasksSucceeded != 2 || *job.ProgressSummary.TotalNumberOfTasks != 2 {
		t.Errorf("%+v", job.ProgressSummary)
	}
	if g, ok := job.ManifestGenerator.(*types.JobManifestGeneratorMemberS3JobManifestGenerator); !ok || len(g.Value.Filter.MatchAnyObjectEncryption) != 1 {
		t.Errorf("the generator comes back as %+v", job.ManifestGenerator)
	}
	if got := r.get("data", "a/copy/a/2 ü+"); got != "body of a/2 ü+" {
		t.Errorf("the copy is %q", got)
	}
	tags, err := r.s3.GetObjectTagging(t.Context(), &s3.GetObjectTaggingInput{Bucket: aws.String("data"), Key: aws.String("a/copy/a/1")})
	if err != nil || len(tags.TagSet) != 1 || *tags.TagSet[0].Value != "v + w" {
		t.Errorf("%+v, %v", tags, err)
	}

	etag := r.put("reports", "list.csv", "data,b/1\ndata,none\n")
	summed := r.create(types.JobOperation{S3ComputeObjectChecksum: &types.S3ComputeObjectChecksumOperation{ChecksumAlgorithm: types.ComputeObjectChecksumAlgorithmCrc32}}, inA, func(in *s3control.CreateJobInput) {
		in.ManifestGenerator, in.ConfirmationRequired = nil, aws.Bool(true)
		in.Manifest = &types.JobManifest{
			Location: &types.JobManifestLocation{ObjectArn: aws.String("arn:aws:s3:::reports/list.csv"), ETag: &etag},
			Spec:     &types.JobManifestSpec{Format: types.JobManifestFormatS3BatchOperationsCsv20180820, Fields: []types.JobManifestFieldName{"Bucket", "Key"}},
		}
	})
	r.wait(summed, types.JobStatusSuspended)
	if _, err := r.jobs.UpdateJobStatus(t.Context(), &s3control.UpdateJobStatusInput{AccountId: &r.account, JobId: &summed, RequestedJobStatus: types.RequestedJobStatusReady}); err != nil {
		t.Fatal(err)
	}
	r.wait(summed, types.JobStatusComplete)
	rows := r.rows(summed)
	if len(rows) != 2 || !strings.Contains(rows[0], `data,b/1,,succeeded,200,,"{""checksum_base64"":""`) || rows[1] != "data,none,,failed,404,NoSuchKey,The specified key does not exist." {
		t.Errorf("the report says %q", rows)
	}
	_, err = r.jobs.UpdateJobStatus(t.Context(), &s3control.UpdateJobStatusInput{AccountId: &r.account, JobId: &summed, RequestedJobStatus: types.RequestedJobStatusCancelled})
	wantError(t, err, "JobStatusException")

	r.permit("s3:Get*")
	denied := r.wait(r.create(types.JobOperation{S3DeleteObjectTagging: &types.S3DeleteObjectTaggingOperation{}}, inA, nil), types.JobStatusFailed)
	if len(denied.FailureReasons) != 1 || *denied.FailureReasons[0].FailureCode != "AccessDenied" {
		t.Errorf("a role without permissions: %+v", denied.FailureReasons)
	}
	_, err = r.jobs.DescribeJob(t.Context(), &s3control.DescribeJobInput{AccountId: &r.account, JobId: aws.String("00000000-0000")})
	wantError(t, err, "NoSuchJobException")
}

// TestAJobGoesOnAfterTheLossOfItsNode stops the node that runs a job. The job has to do every task, and report each once.
func TestAJobGoesOnAfterTheLossOfItsNode(t *testing.T) {
	t.Parallel()
	r := startJobs(t, 3)
	r.cluster.AwaitVoters(t)
	const tasks = 3000
	var list strings.Builder
	r.put("data", "one", "x")
	for range tasks {
		list.WriteString("data,one\n")
	}
	etag := r.put("reports", "list.csv", list.String())
	id := r.create(types.JobOperation{S3PutObjectTagging: &types.S3SetObjectTaggingOperation{}}, types.JobManifestGeneratorFilter{}, func(in *s3control.CreateJobInput) {
		in.ManifestGenerator = nil
		in.Manifest = &types.JobManifest{
			Location: &types.JobManifestLocation{ObjectArn: aws.String("arn:aws:s3:::reports/list.csv"), ETag: &etag},
			Spec:     &types.JobManifestSpec{Format: types.JobManifestFormatS3BatchOperationsCsv20180820, Fields: []types.JobManifestFieldName{"Bucket", "Key"}},
		}
	})
	r.wait(id, types.JobStatusActive)
	first := r.cluster.Nodes[0] // which has formed the cluster and leads it
	first.Stop()
	job := r.wait(id, types.JobStatusComplete)
	if *job.ProgressSummary.NumberOfTasksSucceeded != tasks {
		t.Errorf("%d tasks of %d", *job.ProgressSummary.NumberOfTasksSucceeded, tasks)
	}
	if rows := r.rows(id); len(rows) != tasks {
		t.Errorf("the report has %d rows", len(rows))
	}
	first.Start()
	first.WaitServing()
}
