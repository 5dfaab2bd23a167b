package main

import (
	"context"
	"crypto/rand"
	"encoding/csv"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
)

// s3JobOrder is the document of CreateJob.
type s3JobOrder struct {
	XMLName   xml.Name `xml:"http://awss3control.amazonaws.com/doc/2018-08-20/ CreateJobRequest"`
	Confirm   bool     `xml:"ConfirmationRequired"`
	Operation s3Operation
	Report    struct {
		Bucket, Format string
		Enabled        bool
		Prefix         string
		ReportScope    string
	}
	Token       string `xml:"ClientRequestToken"`
	Description string
	Priority    int
	RoleArn     string
	Source      string     `xml:"ManifestGenerator>S3JobManifestGenerator>SourceBucket"`
	Output      bool       `xml:"ManifestGenerator>S3JobManifestGenerator>EnableManifestOutput"`
	Before      *time.Time `xml:"ManifestGenerator>S3JobManifestGenerator>Filter>CreatedBefore,omitempty"`
	Prefixes    []string   `xml:"ManifestGenerator>S3JobManifestGenerator>Filter>KeyNameConstraint>MatchAnyPrefix>member,omitempty"`
}

// s3Job is a job as the commands show it.
type s3Job struct {
	ID        string      `json:"job_id" xml:"JobId"`
	Status    string      `json:"status" xml:"Status"`
	Operation string      `json:"operation,omitempty" xml:"-"`
	Priority  int         `json:"priority" xml:"Priority"`
	Total     int64       `json:"objects" xml:"ProgressSummary>TotalNumberOfTasks"`
	Succeeded int64       `json:"succeeded" xml:"ProgressSummary>NumberOfTasksSucceeded"`
	Failed    int64       `json:"failed" xml:"ProgressSummary>NumberOfTasksFailed"`
	Created   string      `json:"created" xml:"CreationTime"`
	Why       string      `json:"reason,omitempty" xml:"FailureReasons>member>FailureReason"`
	Failures  []s3Failure `json:"failures,omitempty" xml:"-"`
	Report    *struct {
		Bucket, Prefix string
		Enabled        bool
	} `json:"-" xml:"Report"`
}

func (j *s3Job) over() bool {
	return j.Status == "Complete" || j.Status == "Failed" || j.Status == "Cancelled"
}

// lookAtJob is how often a command asks for the progress of a job.
const lookAtJob = time.Second

// runS3Job creates a job and waits for it. arguments is the number of arguments, or less than 0 if there can be more.
func runS3Job(c *cli.Context, f *s3JobFlags, n int, set func(*s3Operation) error) error {
	least, most := n, n
	if n < 0 {
		least, most = -n, 11 // an object has at most ten tags
	}
	if err := arguments(c, least, most); err != nil {
		return err
	}
	bucket := c.Args().First()
	o := &s3JobOrder{Confirm: f.dry, Priority: f.priority, Source: "arn:aws:s3:::" + bucket, Token: rand.Text(), Description: "hive s3 batch " + c.Command.Name}
	if err := set(&o.Operation); err != nil {
		return err
	}
	var err error
	if o.Before, err = f.before(time.Now()); err != nil {
		return err
	}
	if f.prefix != "" {
		o.Prefixes = []string{f.prefix}
	}
	to, prefix, _ := strings.Cut(f.report, "/")
	if to == "" {
		to, prefix = bucket, batchReports
	}
	o.Report.Bucket, o.Report.Prefix, o.Report.Enabled, o.Report.Format, o.Report.ReportScope = "arn:aws:s3:::"+to, prefix, !f.dry, "Report_CSV_20180820", "FailedTasksOnly"
	client, err := newS3Client(c, &f.imageTarget)
	if err != nil {
		return err
	}
	if o.RoleArn = f.role; o.RoleArn == "" {
		if o.RoleArn, err = client.role(c.Context, outputOf(c)); err != nil {
			return err
		}
	}
	var made s3Job
	if err := client.control(c.Context, http.MethodPost, "jobs", o, &made); err != nil {
		return err
	}
	if f.dry {
		return client.count(c, made.ID)
	}
	return client.wait(c, made.ID)
}

// role returns the role for jobs, which it creates if the account has none.
func (s *s3Client) role(ctx context.Context, out output) (string, error) {
	const version = "2010-05-08"
	arn := "arn:aws:iam::" + s.account + ":role/" + batchRole
	err := s.explain(s.Query(ctx, "iam", version, "GetRole", url.Values{"RoleName": {batchRole}}, nil))
	if refused := (*awscall.Error)(nil); !errors.As(err, &refused) || refused.Code != "NoSuchEntity" {
		return arn, err
	}
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"batchoperations.s3.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	err = s.explain(s.Query(ctx, "iam", version, "CreateRole", url.Values{"RoleName": {batchRole}, "AssumeRolePolicyDocument": {trust}, "Description": {"Jobs of hive s3 batch"}}, nil))
	if err != nil {
		return "", err
	}
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","kms:Decrypt","kms:GenerateDataKey"],"Resource":"*"}]}`
	out.say("created the role %s for batch jobs, with access to all buckets of the account", arn)
	return arn, s.explain(s.Query(ctx, "iam", version, "PutRolePolicy", url.Values{"RoleName": {batchRole}, "PolicyName": {"s3"}, "PolicyDocument": {policy}}, nil))
}

func (s *s3Client) job(ctx context.Context, id string) (*s3Job, error) {
	var answer struct{ Job s3Job }
	err := s.control(ctx, http.MethodGet, "jobs/"+url.PathEscape(id), nil, &answer)
	return &answer.Job, err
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
	return s.control(ctx, http.MethodPost, "jobs/"+url.PathEscape(id)+"/status?requestedJobStatus=Cancelled", nil, nil)
}

// wait waits for the end of a job and prints it with its failures.
func (s *s3Client) wait(c *cli.Context, id string) error {
	j, err := s.until(c, id, (*s3Job).over)
	if err != nil {
		return err
	}
	if j.Failed > 0 && j.Report != nil && j.Report.Enabled {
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
	bucket := "/" + strings.TrimPrefix(j.Report.Bucket, "arn:aws:s3:::") + "/"
	folder := "job-" + j.ID + "/"
	if p := strings.TrimSuffix(j.Report.Prefix, "/"); p != "" {
		folder = p + "/" + folder
	}
	raw, err := s.Raw(ctx, awscall.Request{Service: "s3", Method: http.MethodGet, Path: bucket + folder + "manifest.json"})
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
		raw, err := s.Raw(ctx, awscall.Request{Service: "s3", Method: http.MethodGet, Path: bucket + f.Key})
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
