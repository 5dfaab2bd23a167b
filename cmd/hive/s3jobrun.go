package main

import (
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"
	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
)

// s3Job is a job as the commands show it.
type s3Job struct {
	ID        string      `json:"job_id"`
	Status    string      `json:"status"`
	Operation string      `json:"operation,omitempty"`
	Priority  int         `json:"priority"`
	Total     int64       `json:"objects"`
	Succeeded int64       `json:"succeeded"`
	Failed    int64       `json:"failed"`
	Created   string      `json:"created"`
	Why       string      `json:"reason,omitempty"`
	Failures  []s3Failure `json:"failures,omitempty"`
	report    *types.JobReport
}

func newS3Job(j types.JobListDescriptor) *s3Job {
	tasks := cmp.Or(j.ProgressSummary, &types.JobProgressSummary{})
	return &s3Job{
		ID: aws.ToString(j.JobId), Status: string(j.Status), Operation: string(j.Operation), Priority: int(j.Priority),
		Total: aws.ToInt64(tasks.TotalNumberOfTasks), Succeeded: aws.ToInt64(tasks.NumberOfTasksSucceeded),
		Failed:  aws.ToInt64(tasks.NumberOfTasksFailed),
		Created: aws.ToTime(j.CreationTime).UTC().Format("2006-01-02T15:04:05.000Z"),
	}
}

func (j *s3Job) over() bool {
	return j.Status == "Complete" || j.Status == "Failed" || j.Status == "Cancelled"
}

// lookAtJob is how often a command asks for the progress of a job.
const lookAtJob = time.Second

// runS3Job creates a job and waits for it. arguments is the number of arguments, or less than 0 if there can be more.
func runS3Job(c *cli.Context, f *s3JobFlags, n int, set func(*types.JobOperation) error) error {
	least, most := n, n
	if n < 0 {
		least, most = -n, 11 // an object has at most ten tags
	}
	if err := arguments(c, least, most); err != nil {
		return err
	}
	if f.priority < 0 || f.priority > math.MaxInt32 {
		return usagef("invalid --priority %d: expected 0 to %d", f.priority, math.MaxInt32)
	}
	bucket, op := c.Args().First(), &types.JobOperation{}
	if err := set(op); err != nil {
		return err
	}
	before, err := f.before(time.Now())
	if err != nil {
		return err
	}
	filter := &types.JobManifestGeneratorFilter{CreatedBefore: before}
	if f.prefix != "" {
		filter.KeyNameConstraint = &types.KeyNameConstraint{MatchAnyPrefix: []string{f.prefix}}
	}
	to, prefix, _ := strings.Cut(f.report, "/")
	if to == "" {
		to, prefix = bucket, batchReports
	}
	client, err := newS3Client(c, &f.imageTarget)
	if err != nil {
		return err
	}
	if f.role == "" {
		if f.role, err = client.role(c.Context, outputOf(c)); err != nil {
			return err
		}
	}
	job, err := client.control.CreateJob(c.Context, &s3control.CreateJobInput{
		AccountId: &client.account, RoleArn: &f.role, Operation: op, ConfirmationRequired: &f.dry,
		Priority: new(int32(f.priority)), Description: new("hive s3 batch " + c.Command.Name),
		ManifestGenerator: &types.JobManifestGeneratorMemberS3JobManifestGenerator{
			Value: types.S3JobManifestGenerator{SourceBucket: new("arn:aws:s3:::" + bucket), Filter: filter},
		},
		Report: &types.JobReport{
			Enabled: !f.dry, Bucket: new("arn:aws:s3:::" + to), Prefix: optional(prefix),
			Format: types.JobReportFormatReportCsv20180820, ReportScope: types.JobReportScopeFailedTasksOnly,
		},
	})
	if err != nil {
		return err
	}
	if f.dry {
		return client.count(c, aws.ToString(job.JobId))
	}
	return client.wait(c, aws.ToString(job.JobId))
}

// role returns the role for jobs, which it creates if the account has none.
func (s *s3Client) role(ctx context.Context, out output) (string, error) {
	arn := "arn:aws:iam::" + s.account + ":role/" + batchRole
	_, err := s.iam.GetRole(ctx, &iam.GetRoleInput{RoleName: new(batchRole)})
	if refused := (*awscall.Error)(nil); !errors.As(err, &refused) || refused.Code != "NoSuchEntity" {
		return arn, err
	}
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"batchoperations.s3.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	_, err = s.iam.CreateRole(ctx, &iam.CreateRoleInput{
		RoleName: new(batchRole), AssumeRolePolicyDocument: &trust, Description: new("Jobs of hive s3 batch"),
	})
	if err != nil {
		return "", err
	}
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","kms:Decrypt","kms:GenerateDataKey"],"Resource":"*"}]}`
	out.say("created the role %s for batch jobs, with access to all buckets of the account", arn)
	_, err = s.iam.PutRolePolicy(ctx,
		&iam.PutRolePolicyInput{RoleName: new(batchRole), PolicyName: new("s3"), PolicyDocument: &policy})
	return arn, err
}

func (s *s3Client) job(ctx context.Context, id string) (*s3Job, error) {
	out, err := s.control.DescribeJob(ctx, &s3control.DescribeJobInput{AccountId: &s.account, JobId: &id})
	if err != nil {
		return nil, err
	}
	d := cmp.Or(out.Job, &types.JobDescriptor{})
	j := newS3Job(types.JobListDescriptor{
		JobId: &id, Status: d.Status, Priority: d.Priority, CreationTime: d.CreationTime, ProgressSummary: d.ProgressSummary,
	})
	j.report = d.Report
	for _, failure := range d.FailureReasons {
		j.Why = aws.ToString(failure.FailureReason)
	}
	return j, nil
}

// until asks for a job until it is as wanted.
func (s *s3Client) until(c *cli.Context, id string, wanted func(*s3Job) bool) (*s3Job, error) {
	shown := outputOf(c).progress(0)
	defer shown.close()
	for {
		j, err := s.job(c.Context, id)
		if err != nil || wanted(j) {
			return j, err
		}
		shown.show(int(j.Succeeded+j.Failed), "%s: %d of %d objects, %d failed", j.Status, j.Succeeded+j.Failed, j.Total, j.Failed)
		select {
		case <-time.After(lookAtJob):
		case <-c.Context.Done():
			return nil, fmt.Errorf("job %s continues in the background: follow it with `hive s3 batch wait %s`", id, id)
		}
	}
}

// count has S3 count the objects of a job that waits for its confirmation, and cancels the job.
func (s *s3Client) count(c *cli.Context, id string) error {
	j, err := s.until(c, id, func(j *s3Job) bool { return j.Status == "Suspended" || j.over() })
	if err != nil {
		return err
	}
	if j.over() {
		return fmt.Errorf("cannot count the objects: %s", j.Why)
	}
	if err := s.cancel(c.Context, id); err != nil {
		return err
	}
	return outputOf(c).answer(map[string]int64{"objects": j.Total}, func(w io.Writer) { fmt.Fprintf(w, "%d objects\n", j.Total) })
}

func (s *s3Client) cancel(ctx context.Context, id string) error {
	_, err := s.control.UpdateJobStatus(ctx, &s3control.UpdateJobStatusInput{
		AccountId: &s.account, JobId: &id, RequestedJobStatus: types.RequestedJobStatusCancelled,
	})
	return err
}

// wait waits for the end of a job and prints it with its failures.
func (s *s3Client) wait(c *cli.Context, id string) error {
	j, err := s.until(c, id, (*s3Job).over)
	if err != nil {
		return err
	}
	if j.Failed > 0 && j.report != nil && j.report.Enabled {
		if err := s.failures(c.Context, j); err != nil {
			outputOf(c).say("cannot read the failure report: %v", err)
		}
	}
	err = outputOf(c).answer(j, func(w io.Writer) {
		fmt.Fprintf(w, "job %s is %s: %d objects, %d failed\n", j.ID, strings.ToLower(j.Status), j.Succeeded+j.Failed, j.Failed)
		for _, f := range j.Failures {
			row(w, f.Key, f.Version, f.Code, f.Message)
		}
	})
	switch {
	case err != nil:
		return err
	case j.Why != "":
		return errors.New(j.Why)
	case j.Failed > 0:
		return fmt.Errorf("%d objects failed", j.Failed)
	}
	return nil
}

// shownFailures is how many failures of a job are read.
const shownFailures = 1000

// failures reads the report of a job.
func (s *s3Client) failures(ctx context.Context, j *s3Job) error {
	bucket := strings.TrimPrefix(aws.ToString(j.report.Bucket), "arn:aws:s3:::")
	folder := "job-" + j.ID + "/"
	if p := strings.TrimSuffix(aws.ToString(j.report.Prefix), "/"); p != "" {
		folder = p + "/" + folder
	}
	raw, err := s.read(ctx, bucket, folder+"manifest.json")
	if err != nil {
		return err
	}
	var manifest struct {
		Results []struct{ TaskExecutionStatus, Key string }
	}
	if err := json.Unmarshal(raw, &manifest); err != nil {
		return fmt.Errorf("report manifest: %w", err)
	}
	for _, f := range manifest.Results {
		if f.TaskExecutionStatus != "failed" {
			continue
		}
		raw, err := s.read(ctx, bucket, f.Key)
		if err != nil {
			return err
		}
		lines, err := csv.NewReader(strings.NewReader(string(raw))).ReadAll()
		if err != nil {
			return fmt.Errorf("report %s: %w", f.Key, err)
		}
		for _, l := range lines {
			if len(l) != 7 || len(j.Failures) == shownFailures {
				break
			}
			key, err := url.QueryUnescape(l[1])
			if err != nil {
				key = l[1]
			}
			j.Failures = append(j.Failures, s3Failure{key, l[2], l[5], l[6]})
		}
	}
	return nil
}

func (s *s3Client) read(ctx context.Context, bucket, key string) ([]byte, error) {
	object, err := s.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return nil, err
	}
	defer object.Body.Close()
	return io.ReadAll(object.Body)
}
