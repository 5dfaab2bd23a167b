package batch

import (
	"fmt"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// fault is an error response: AWS's code and status, and its usual message.
type fault struct {
	status  int
	code    string
	message string
}

func (f fault) with() *protocol.Error {
	return &protocol.Error{Code: f.code, Message: f.message, Status: f.status}
}

func (f fault) says(format string, args ...any) *protocol.Error {
	f.message = fmt.Sprintf(format, args...)
	return f.with()
}

var (
	accessDenied   = fault{403, "AccessDenied", "Access Denied"}
	badStatus      = fault{400, "JobStatusException", "The requested job status cannot be set in the current status of the job."}
	invalidRequest = fault{400, "InvalidRequest", "Invalid Request"}
	invalidToken   = fault{400, "InvalidNextTokenException", "The NextToken is not valid."}
	noSuchJob      = fault{404, "NoSuchJobException", "The specified job does not exist"}
	notImplemented = fault{501, "NotImplemented", "A parameter you provided implies functionality that is not implemented."}
	reused         = fault{400, "IdempotencyException", "The ClientRequestToken was used for another job."}
	tooManyJobs    = fault{400, "TooManyRequestsException", "The account has too many jobs. Jobs are removed 90 days after they finish."}
	tooManyTags    = fault{400, "TooManyTagsException", "A job can have at most 50 tags."}
)

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, "", tooManyJobs.with()),
	operation.On(fsm.ErrNotFound, "", noSuchJob.with()),
}
