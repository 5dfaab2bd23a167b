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
func createJob(r *request, in *s3control.CreateJobInput) {
	facts := append(key("s3:requestjobpriority", strconv.Itoa(int(aws.ToInt32(in.Priority)))), key("s3:requestjoboperation", jobOperation(in.Operation))...)
	var tags []fact
	for _, t := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	r.need(everything, facts, tags)
	if len(tags) > 0 {
		r.needAction("s3:PutJobTagging", everything, tags)
	}
	for _, arn := range given(in.RoleArn) {
		r.needPassRole(arn, "batchoperations.s3.amazonaws.com")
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
func findJob(v *fsm.View, owner fsm.AccountID, id string) (record, bool) {
	j, ok := fsm.BatchJobs.Get(v, fsm.BatchJobID("job-"+id))
	if !ok || j.Account != owner {
		return record{}, false
	}
	facts := []fact{{"s3:existingjoboperation", j.Operation}, {"s3:existingjobpriority", strconv.Itoa(int(j.Priority))}}
	if j.State == fsm.JobSuspended {
		facts = append(facts, fact{"s3:jobsuspendedcause", "AWAITING_CONFIRMATION"})
	}
	return record{tags: fsm.TagsOf(v, string(j.ID)), facts: facts}, true
}
