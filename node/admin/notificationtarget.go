package admin

import (
	"time"

	"hive/fsm"
)

// NotificationTarget is where buckets can have notifications of their objects' changes sent. GET /v1/notification-targets lists them. POST adds
// one. DELETE /v1/notification-targets/{name} removes one. POST /v1/notification-targets/{name}/test sends it a message.
type NotificationTarget struct {
	Name    string        `json:"name"`
	Kind    string        `json:"kind"`                 // webhook or nats
	URL     string        `json:"url"`                  // without its secrets in an answer
	Token   string        `json:"token,omitempty"`      // of a webhook; only in a request
	Secret  bool          `json:"has_token,omitempty"`  // the webhook has a token
	Subject string        `json:"subject,omitempty"`    // of NATS
	Account fsm.AccountID `json:"account_id,omitempty"` // whose buckets alone may use it; "": those of all accounts
	ARNs    []string      `json:"arns,omitempty"`       // as which buckets refer to it; ACCOUNT stands for the owner of the bucket
	Backlog
}

// Backlog describes the messages that a notification target has not taken.
type Backlog struct {
	Waiting int64     `json:"waiting"`
	Since   time.Time `json:"waiting_since,omitzero"`
	Problem string    `json:"problem,omitempty"`     // why the target does not take them
	Dropped uint64    `json:"dropped"`               // messages that were too many or too old
	Last    time.Time `json:"last_dropped,omitzero"` // when one was dropped
}

// TargetTest is the answer of POST /v1/notification-targets/{name}/test.
type TargetTest struct {
	Taken   bool   `json:"taken"`
	Problem string `json:"problem,omitempty"`
}
