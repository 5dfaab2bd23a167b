package fsm

import "fmt"

// BatchJobID is "job-" and a UUID. Clients see the UUID alone.
type BatchJobID string

// JobState is what S3 calls the status of a job.
type JobState string

// The states of a job, in the order of its life.
const (
	JobNew        JobState = "New"        // the manifest has not been read
	JobPreparing  JobState = "Preparing"  // the manifest is being read and counted
	JobSuspended  JobState = "Suspended"  // it waits for its owner's confirmation
	JobReady      JobState = "Ready"      // it waits for its turn
	JobActive     JobState = "Active"     // its tasks are being done
	JobPaused     JobState = "Paused"     // a job with a higher priority has its turn
	JobCompleting JobState = "Completing" // its report is being written; so it is in the other states that end with -ing
	JobComplete   JobState = "Complete"
	JobFailing    JobState = "Failing"
	JobFailed     JobState = "Failed"
	JobCancelling JobState = "Cancelling"
	JobCancelled  JobState = "Cancelled"
)

// Over tells whether nothing happens to the job any more.
func (s JobState) Over() bool { return s == JobComplete || s == JobFailed || s == JobCancelled }

// BatchJob is a job of S3 Batch Operations: one operation on all objects of a manifest. Whoever runs it records how far it
// has come, so that another node can go on from there.
type BatchJob struct {
	Meta
	ID       BatchJobID `cbor:"1,keyasint"`
	Account  AccountID  `cbor:"2,keyasint"`
	Text     string     `cbor:"3,keyasint"` // the XML document of CreateJob
	Priority int32      `cbor:"4,keyasint,omitempty"`
	State    JobState   `cbor:"5,keyasint"`
	Created  int64      `cbor:"6,keyasint"`           // Unix ms, as all times here
	Ended    int64      `cbor:"7,keyasint,omitempty"` // 0 while it is not over
	Update   string     `cbor:"8,keyasint,omitempty"` // the reason that a client gave for the last change of the state

	Suspended int64  `cbor:"9,keyasint,omitempty"`  // when the job began to wait for its confirmation
	Failure   string `cbor:"10,keyasint,omitempty"` // code of the error that ended the job
	Why       string `cbor:"11,keyasint,omitempty"` // its explanation

	Total     int64       `cbor:"12,keyasint,omitempty"` // tasks in the manifest
	Succeeded int64       `cbor:"13,keyasint,omitempty"`
	Failed    int64       `cbor:"14,keyasint,omitempty"`
	Active    int64       `cbor:"15,keyasint,omitempty"` // ms that were spent on tasks
	Next      JobPosition `cbor:"16,keyasint,omitzero"`  // of the first task that is not recorded as done
	Reports   int         `cbor:"17,keyasint,omitempty"` // number of files in JobReports
	Manifest  string      `cbor:"18,keyasint,omitempty"` // key of the generated manifest in its bucket
	ETag      string      `cbor:"19,keyasint,omitempty"` // of that manifest
	Operation string      `cbor:"20,keyasint"`           // S3PutObjectCopy, …
}

// JobPosition is a place in a manifest: a file or an index group, and a byte or a name in it.
type JobPosition struct {
	Part   int    `cbor:"1,keyasint,omitempty"`
	Offset int64  `cbor:"2,keyasint,omitempty"`
	Name   string `cbor:"3,keyasint,omitempty"`
}

// JobReport is a file with results of a job.
type JobReport struct {
	Meta
	Key    string `cbor:"1,keyasint"`
	MD5    string `cbor:"2,keyasint"`
	Failed bool   `cbor:"3,keyasint,omitempty"` // its tasks have failed
}

var (
	// BatchJobs are the jobs of all accounts.
	BatchJobs = NewTable(Schema[BatchJobID, BatchJob]{
		Name: "batch-job", Owner: func(x *BatchJob) AccountID { return x.Account }, Watch: watchBatchJob,
		Given: func(x *BatchJob) bool { return x.State.Over() }, // nobody can remove it before its time
		Is:    Resource{Type: "job", Prefix: "job", Service: "s3", Quota: "batch-jobs", Limit: 10_000},
	})
	// JobReports has the files with results of all jobs. The key is JobReportKey. They are removed with their job.
	JobReports = NewTable(Schema[string, JobReport]{Name: "batch-job-report"})
)

// JobReportKey returns the key of a job's report file. Files sort by number.
func JobReportKey(id BatchJobID, number int) string {
	return Key(string(id), fmt.Sprintf("%08d", number))
}

func watchBatchJob(w *Writer, id BatchJobID, _, now *BatchJob) {
	if now != nil {
		return
	}
	var keys []string
	for key := range JobReports.Scan(&w.View, Key(string(id), "")) {
		keys = append(keys, key)
	}
	for _, key := range keys {
		JobReports.Delete(w, key)
	}
}
