package batch

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// order is what CreateJob has asked for, as the job's record keeps it in JSON.
type order struct {
	Operation   *types.JobOperation
	Report      *types.JobReport
	Manifest    *types.JobManifest
	Generator   *types.S3JobManifestGenerator
	Encrypted   []cipher // the generator's filter by encryption, whose own type JSON cannot read
	Role        string
	Description *string
	Confirm     bool
}

func readOrder(j *fsm.BatchJob) (*order, error) {
	o := &order{}
	if err := json.Unmarshal([]byte(j.Text), o); err != nil {
		return nil, fmt.Errorf("job %s: %w", shown(j.ID), err)
	}
	return o, nil
}

const idPrefix = "job-"

// shown returns the id that clients see.
func shown(id fsm.BatchJobID) string { return strings.TrimPrefix(string(id), idPrefix) }

func arnOf(region string, j *fsm.BatchJob) *string {
	return aws.String("arn:aws:s3:" + region + ":" + string(j.Account) + ":job/" + shown(j.ID))
}

// own refuses requests that name another account than the caller's.
func own(c *principal.Caller, account *string) error {
	if account != nil && *account != c.Account {
		return accessDenied.with()
	}
	return nil
}

// CreateJob records a job. The node that leads the control group begins it at once.
func (s *Service) CreateJob(ctx context.Context, c *principal.Caller, in *s3control.CreateJobInput) (*s3control.CreateJobOutput, error) {
	if err := own(c, in.AccountId); err != nil {
		return nil, err
	}
	o, err := newOrder(c, in)
	if err != nil {
		return nil, err
	}
	if o.Operation.S3ReplicateObject != nil && s.cfg.Replicate == nil {
		return nil, notImplemented.says("S3ReplicateObject is not supported in jobs of S3 Batch Operations.")
	}
	text, err := json.Marshal(o)
	if err != nil {
		return nil, fmt.Errorf("job definition: %w", err)
	}
	tags, err := s.tagsOf(in.Tags)
	if err != nil {
		return nil, err
	}
	id, err := s.newID()
	if err != nil {
		return nil, err
	}
	token, err := operation.NewClientToken(c, in, aws.ToString(in.ClientRequestToken), s.cfg.Clock())
	if err != nil {
		return nil, err
	}
	account := fsm.AccountID(c.Account)
	err = s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if used, ok := fsm.TokenUsed(v, account, token.Op, token.Token); ok {
			if !used.Same(token.Hash) {
				return nil, reused.with()
			}
			id = fsm.BatchJobID(used.IDs[0])
			return nil, nil //nolint:nilnil // the first request has made the job
		}
		d := fsm.NewDraft(v)
		fsm.BatchJobs.Save(d, id, fsm.BatchJob{
			ID: id, Account: account, Text: string(text), Priority: aws.ToInt32(in.Priority), State: fsm.JobNew, Created: s.cfg.Clock().UnixMilli(), Operation: o.name(),
		})
		d.Tag(account, string(id), tags)
		d.Once(token, string(id))
		return d.Command(), nil
	})
	return &s3control.CreateJobOutput{JobId: aws.String(shown(id))}, err
}

// newID returns "job-" and a random UUID.
func (s *Service) newID() (fsm.BatchJobID, error) {
	var b [16]byte
	if _, err := io.ReadFull(s.cfg.Rand, b[:]); err != nil {
		return "", fmt.Errorf("generate job ID: %w", err)
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80 // RFC 9562, version 4
	text := hex.EncodeToString(b[:])
	return fsm.BatchJobID(idPrefix + text[:8] + "-" + text[8:12] + "-" + text[12:16] + "-" + text[16:20] + "-" + text[20:]), nil
}

// find returns an account's job by the id that clients see.
func find(v *fsm.View, c *principal.Caller, id *string) (fsm.BatchJob, error) {
	j, ok := fsm.BatchJobs.Get(v, fsm.BatchJobID(idPrefix+aws.ToString(id)))
	if !ok || string(j.Account) != c.Account {
		return j, noSuchJob.with()
	}
	return j, nil
}

func (s *Service) DescribeJob(ctx context.Context, c *principal.Caller, in *s3control.DescribeJobInput) (*s3control.DescribeJobOutput, error) {
	if err := own(c, in.AccountId); err != nil {
		return nil, err
	}
	var j fsm.BatchJob
	err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
		j, err = find(v, c, in.JobId)
		return err
	})
	if err != nil {
		return nil, err
	}
	o, err := readOrder(&j)
	if err != nil {
		return nil, err
	}
	out := &types.JobDescriptor{
		JobId: aws.String(shown(j.ID)), JobArn: arnOf(s.cfg.Region, &j), Status: types.JobStatus(j.State), Priority: j.Priority,
		ConfirmationRequired: &o.Confirm, Description: o.Description, RoleArn: &o.Role, Operation: o.Operation, Report: o.Report, Manifest: o.Manifest,
		CreationTime: timeOf(j.Created), TerminationDate: timeOf(j.Ended), SuspendedDate: timeOf(j.Suspended), ProgressSummary: progressOf(&j),
	}
	if j.Update != "" {
		out.StatusUpdateReason = &j.Update
	}
	if j.Suspended != 0 {
		out.SuspendedCause = aws.String("Awaiting confirmation to run")
	}
	if j.Failure != "" {
		out.FailureReasons = []types.JobFailure{{FailureCode: &j.Failure, FailureReason: &j.Why}}
	}
	if g := o.Generator; g != nil {
		restoreFilter(o)
		out.ManifestGenerator = &types.JobManifestGeneratorMemberS3JobManifestGenerator{Value: *g}
		if at := generated(&j, o); at != nil {
			out.GeneratedManifestDescriptor = &types.S3GeneratedManifestDescriptor{Format: types.GeneratedManifestFormatS3InventoryReportCsv20211130, Location: at}
		}
	}
	return &s3control.DescribeJobOutput{Job: out}, nil
}

// timeOf returns nil for 0.
func timeOf(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	t := time.UnixMilli(ms).UTC()
	return &t
}

func progressOf(j *fsm.BatchJob) *types.JobProgressSummary {
	return &types.JobProgressSummary{
		TotalNumberOfTasks: &j.Total, NumberOfTasksSucceeded: &j.Succeeded, NumberOfTasksFailed: &j.Failed,
		Timers: &types.JobTimers{ElapsedTimeInActiveSeconds: aws.Int64(j.Active / 1000)},
	}
}

// maxListed is the largest page of ListJobs, and its default.
const maxListed = 1000

// ListJobs lists an account's jobs, the newest first.
func (s *Service) ListJobs(ctx context.Context, c *principal.Caller, in *s3control.ListJobsInput) (*s3control.ListJobsOutput, error) {
	if err := own(c, in.AccountId); err != nil {
		return nil, err
	}
	after := ""
	if in.NextToken != nil {
		var ok bool
		if after, ok = operation.After(*in.NextToken); !ok {
			return nil, invalidToken.with()
		}
	}
	var jobs []fsm.BatchJob
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		jobs = nil
		for _, j := range fsm.BatchJobs.By(v, fsm.ByAccount, c.Account) {
			if (len(in.JobStatuses) == 0 || slices.Contains(in.JobStatuses, types.JobStatus(j.State))) && sortKey(&j) > after {
				j.Why = ""
				jobs = append(jobs, j)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	operation.SortByKey(jobs, func(j fsm.BatchJob) string { return sortKey(&j) })
	out, size := &s3control.ListJobsOutput{Jobs: []types.JobListDescriptor{}}, maxListed
	if in.MaxResults != nil && *in.MaxResults > 0 {
		size = min(size, int(*in.MaxResults))
	}
	if len(jobs) > size {
		jobs = jobs[:size]
		out.NextToken = operation.Token(sortKey(&jobs[size-1]))
	}
	for i := range jobs {
		j := &jobs[i]
		o, err := readOrder(j)
		if err != nil {
			return nil, err
		}
		out.Jobs = append(out.Jobs, types.JobListDescriptor{
			JobId: aws.String(shown(j.ID)), Description: o.Description, Operation: types.OperationName(j.Operation), Priority: j.Priority, Status: types.JobStatus(j.State),
			CreationTime: timeOf(j.Created), TerminationDate: timeOf(j.Ended), ProgressSummary: progressOf(j),
		})
	}
	return out, nil
}

// sortKey sorts the newest job first.
func sortKey(j *fsm.BatchJob) string {
	return fmt.Sprintf("%016x", uint64(1)<<62-uint64(j.Created)) + string(j.ID) //nolint:gosec // after 1970
}

// change makes a decision about a job of the caller.
func (s *Service) change(ctx context.Context, c *principal.Caller, id *string, set func(*fsm.BatchJob) error) (j fsm.BatchJob, err error) {
	err = s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if j, err = find(v, c, id); err != nil {
			return nil, err
		}
		if err := set(&j); err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		fsm.BatchJobs.Save(d, j.ID, j)
		return d.Command(), nil
	})
	return j, err
}

func (s *Service) UpdateJobPriority(ctx context.Context, c *principal.Caller, in *s3control.UpdateJobPriorityInput) (*s3control.UpdateJobPriorityOutput, error) {
	if err := own(c, in.AccountId); err != nil {
		return nil, err
	}
	j, err := s.change(ctx, c, in.JobId, func(j *fsm.BatchJob) error {
		if j.State.Over() {
			return badStatus.says("The priority of a job in the status %s cannot be changed.", j.State)
		}
		j.Priority = in.Priority
		return nil
	})
	return &s3control.UpdateJobPriorityOutput{JobId: in.JobId, Priority: j.Priority}, err
}

// UpdateJobStatus confirms a job that waits for that, or cancels one.
func (s *Service) UpdateJobStatus(ctx context.Context, c *principal.Caller, in *s3control.UpdateJobStatusInput) (*s3control.UpdateJobStatusOutput, error) {
	if err := own(c, in.AccountId); err != nil {
		return nil, err
	}
	j, err := s.change(ctx, c, in.JobId, func(j *fsm.BatchJob) error {
		switch {
		case in.RequestedJobStatus == types.RequestedJobStatusReady && j.State == fsm.JobSuspended:
			j.State, j.Suspended = fsm.JobReady, 0
		case in.RequestedJobStatus == types.RequestedJobStatusCancelled && !j.State.Over() && !ending(j.State):
			j.State = fsm.JobCancelling
		default:
			return badStatus.says("A job in the status %s cannot be set to %s.", j.State, in.RequestedJobStatus)
		}
		j.Update = aws.ToString(in.StatusUpdateReason)
		return nil
	})
	out := &s3control.UpdateJobStatusOutput{JobId: in.JobId, Status: types.JobStatus(j.State)}
	if j.Update != "" {
		out.StatusUpdateReason = &j.Update
	}
	return out, err
}

// ending tells whether only the report of a job remains to be written.
func ending(s fsm.JobState) bool {
	return s == fsm.JobCompleting || s == fsm.JobFailing || s == fsm.JobCancelling
}

// number returns a count for a message.
func number(n int64) string { return strconv.FormatInt(n, 10) }
