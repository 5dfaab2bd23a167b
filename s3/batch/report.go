package batch

import (
	"bytes"
	"context"
	"crypto/md5"  //nolint:gosec // the report's format has it
	"crypto/sha1" //nolint:gosec // it only makes names
	"encoding/csv"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// A job writes a file of results with each step of its progress, and at its end the manifest.json that lists them.
// Source: "Examples: S3 Batch Operations completion reports", Amazon S3 User Guide. The rows there have the status before the
// code, unlike the schema beside them; real reports do too.

const reportSchema = "Bucket, Key, VersionId, TaskStatus, ErrorCode, HTTPStatusCode, ResultMessage"

// escaped encodes a key as manifests and reports have it: like a path in a URL.
func escaped(key string) string {
	return strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(key))
}

// rows collects the results of a step.
type rows struct {
	succeeded, failed bytes.Buffer
	good, bad         int64
}

func (r *rows) add(x result) error {
	to, status := &r.succeeded, "succeeded"
	if x.code != "" {
		to, status = &r.failed, "failed"
		r.bad++
	} else {
		r.good++
	}
	w := csv.NewWriter(to)
	if err := w.Write([]string{x.bucket, escaped(x.key), x.version, status, strconv.Itoa(x.status), x.code, x.message}); err != nil {
		return fmt.Errorf("write a report: %w", err)
	}
	w.Flush()
	return w.Error()
}

// folder returns where the report of a job is.
func folder(prefix *string, id fsm.BatchJobID) string {
	if p := strings.TrimSuffix(aws.ToString(prefix), "/"); p != "" {
		return p + "/" + string(id) + "/"
	}
	return string(id) + "/"
}

// file writes the results of a step and returns the records of the files.
func (s *Service) file(ctx context.Context, c *principal.Caller, j *fsm.BatchJob, o *order, r *rows) (files []fsm.JobReport, err error) {
	if !o.Report.Enabled {
		return nil, nil
	}
	for _, part := range []struct {
		text   *bytes.Buffer
		failed bool
	}{{&r.succeeded, false}, {&r.failed, true}} {
		if part.text.Len() == 0 || !part.failed && o.Report.ReportScope == types.JobReportScopeFailedTasksOnly {
			continue
		}
		name := sha1.Sum([]byte(fsm.JobReportKey(j.ID, j.Reports+len(files)))) //nolint:gosec // the name is the same when the step is repeated
		sum := md5.Sum(part.text.Bytes())                                      //nolint:gosec // the report's format has it
		f := fsm.JobReport{Key: folder(o.Report.Prefix, j.ID) + "results/" + hex.EncodeToString(name[:]) + ".csv", MD5: hex.EncodeToString(sum[:]), Failed: part.failed}
		if err := s.put(ctx, c, o, f.Key, "text/csv", part.text.Bytes()); err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// put writes an object into the bucket of the report.
func (s *Service) put(ctx context.Context, c *principal.Caller, o *order, key, kind string, text []byte) error {
	bucket := bucketIn(*o.Report.Bucket)
	_, err := s.cfg.Do(ctx, c, "PutObject", &sdk.PutObjectInput{
		Bucket: &bucket, Key: &key, Body: bytes.NewReader(text), ContentLength: aws.Int64(int64(len(text))), ContentType: &kind,
		ExpectedBucketOwner: o.Report.ExpectedBucketOwner, ServerSideEncryption: s3types.ServerSideEncryptionAes256,
	})
	if refused := (*protocol.Error)(nil); errors.As(err, &refused) && refused.Status < 500 {
		return jobFailure{refused.Code, fmt.Sprintf("The report cannot be written to s3://%s/%s: %s", bucket, key, refused.Message)}
	}
	return err
}

// reportManifest is the manifest.json of a report.
type reportManifest struct {
	Format             string
	ReportCreationDate string
	Results            []reportResult
	ReportSchema       string
}

type reportResult struct {
	TaskExecutionStatus, Bucket, MD5Checksum, Key string
}

// conclude writes the manifest of the report.
func (s *Service) conclude(ctx context.Context, c *principal.Caller, j *fsm.BatchJob, o *order) error {
	if !o.Report.Enabled || j.Succeeded+j.Failed == 0 {
		return nil
	}
	m := reportManifest{
		Format: string(o.Report.Format), ReportCreationDate: s.cfg.Clock().UTC().Format("2006-01-02T15:04:05.000Z"), ReportSchema: reportSchema, Results: []reportResult{},
	}
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		for _, f := range fsm.JobReports.Scan(v, fsm.Key(string(j.ID), "")) {
			status := "succeeded"
			if f.Failed {
				status = "failed"
			}
			m.Results = append(m.Results, reportResult{status, bucketIn(*o.Report.Bucket), f.MD5, f.Key})
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(m.Results) == 0 {
		return nil // only failures are reported, and there was none
	}
	text, err := json.MarshalIndent(m, "", "    ")
	if err != nil {
		return fmt.Errorf("report manifest: %w", err)
	}
	return s.put(ctx, c, o, folder(o.Report.Prefix, j.ID)+"manifest.json", "application/json", text)
}
