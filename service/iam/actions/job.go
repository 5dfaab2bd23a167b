package actions

import (
	"reflect"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/fsm"
)

// createJob needs to pass the role to S3 Batch Operations, which then acts as the role.
func createJob(r *Request, in *s3control.CreateJobInput) {
	facts := append(Key("s3:requestjobpriority", strconv.Itoa(int(aws.ToInt32(in.Priority)))), Key("s3:requestjoboperation", jobOperation(in.Operation))...)
	var tags []Fact
	for _, t := range in.Tags {
		tags = append(tags, RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	r.Need(Everything, facts, tags)
	if len(tags) > 0 {
		r.NeedAction("s3:PutJobTagging", Everything, tags)
	}
	for _, arn := range Given(in.RoleArn) {
		r.NeedPassRole(arn, "batchoperations.s3.amazonaws.com")
	}
}

// jobOperation returns the name of the member that is set.
func jobOperation(op *types.JobOperation) string {
	if op == nil {
		return ""
	}
	v := reflect.ValueOf(op).Elem()
	for i := range v.NumField() {
		if f := v.Type().Field(i); f.IsExported() && !v.Field(i).IsNil() {
			return f.Name
		}
	}
	return ""
}

// findJob finds a job by the id that clients see.
func findJob(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	j, ok := fsm.BatchJobs.Get(v, fsm.BatchJobID("job-"+id))
	if !ok || j.Account != owner {
		return Record{}, false
	}
	facts := []Fact{{"s3:existingjoboperation", j.Operation}, {"s3:existingjobpriority", strconv.Itoa(int(j.Priority))}}
	if j.State == fsm.JobSuspended {
		facts = append(facts, Fact{"s3:jobsuspendedcause", "AWAITING_CONFIRMATION"})
	}
	return Record{Tags: fsm.TagsOf(v, string(j.ID)), Facts: facts}, true
}
