package sqsfsm

import (
	"slices"
	"strings"

	"hive/fsm"
)

// QueueID is "queue-…". It is never reused, so a new queue does not get the messages of a deleted one with its name.
type QueueID string

// QueuePrefix is the prefix of the IDs of SQS's queues.
const QueuePrefix = "queue"

// QuotaQueueMiB limits the waiting messages of each queue of an account, because nodes store them beside their Raft logs.
const QuotaQueueMiB = "mib-per-queue"

// Queue is a queue of SQS without its messages, which are in an index group. Its times are Unix ms.
type Queue struct {
	fsm.Meta
	QueueSettings
	ID      QueueID       `cbor:"1,keyasint"`
	Account fsm.AccountID `cbor:"2,keyasint"`
	Name    string        `cbor:"3,keyasint"`
	Tags    []fsm.Tag     `cbor:"4,keyasint,omitempty"`
	Created int64         `cbor:"5,keyasint"`
	Changed int64         `cbor:"6,keyasint"`
	Policy  string        `cbor:"7,keyasint,omitempty"`
	Trusted []fsm.Trusted `cbor:"8,keyasint,omitempty"` // the users and roles in Policy
	Moves   []MoveTask    `cbor:"9,keyasint,omitempty"` // newest first
}

// QueueSettings are the attributes of a queue. Durations are in seconds.
type QueueSettings struct {
	Delay      int64 `cbor:"20,keyasint,omitempty"`
	MaxSize    int64 `cbor:"21,keyasint"`
	Retention  int64 `cbor:"22,keyasint"`
	Wait       int64 `cbor:"23,keyasint,omitempty"`
	Visibility int64 `cbor:"24,keyasint,omitempty"`

	DeadLetterQueue string `cbor:"25,keyasint,omitempty"` // name of a queue of the same account
	MaxReceives     int64  `cbor:"26,keyasint,omitempty"`
	// RedrivePermission says which queues may use this one for dead letters: "", allowAll, denyAll or byQueue.
	RedrivePermission string   `cbor:"27,keyasint,omitempty"`
	RedriveSources    []string `cbor:"28,keyasint,omitempty"` // ARNs, for byQueue

	ManagedEncryption bool   `cbor:"29,keyasint,omitempty"`
	KeyName           string `cbor:"30,keyasint,omitempty"` // KMS key of new messages, as the request named it
	KeyReuse          int64  `cbor:"31,keyasint"`

	ContentDeduplication bool `cbor:"32,keyasint,omitempty"`
	GroupDeduplication   bool `cbor:"33,keyasint,omitempty"`
	GroupThroughput      bool `cbor:"34,keyasint,omitempty"`
}

// States of a MoveTask.
const (
	MoveRunning   = "RUNNING"
	MoveCompleted = "COMPLETED"
	MoveCancelled = "CANCELLED"
	MoveFailed    = "FAILED"
)

// MoveTask moves the messages of a dead-letter queue to other queues.
type MoveTask struct {
	ID          string    `cbor:"1,keyasint"`
	State       string    `cbor:"2,keyasint"`
	Started     int64     `cbor:"3,keyasint"`
	Destination string    `cbor:"4,keyasint,omitempty"` // name; "": each message returns to its source
	Permitted   []QueueID `cbor:"5,keyasint,omitempty"` // the queues to which the task's creator could send
	Rate        int32     `cbor:"6,keyasint,omitempty"` // messages a second
	Total       int64     `cbor:"7,keyasint,omitempty"`
	Moved       int64     `cbor:"8,keyasint,omitempty"`
	Failure     string    `cbor:"9,keyasint,omitempty"`
}

// Queues has the queues of all accounts. The key is Queue.Key.
var Queues = fsm.NewTable(fsm.Schema[string, Queue]{
	Name:  "queue",
	Owner: func(x *Queue) fsm.AccountID { return x.Account }, ID: func(x *Queue) string { return string(x.ID) },
	Is: fsm.Resource{Type: "queue", Prefix: QueuePrefix, Service: "sqs", Quota: "queues", Limit: 1_000},
})

// QueueKey returns the key of an account's queue in Queues.
func QueueKey(account fsm.AccountID, name string) string { return fsm.Key(string(account), name) }

// Key returns the queue's key in Queues.
func (x *Queue) Key() string { return QueueKey(x.Account, x.Name) }

// FIFO reports whether the queue keeps the order within each message group.
func (x *Queue) FIFO() bool { return strings.HasSuffix(x.Name, ".fifo") }

// PolicyNow returns Policy with the present names of the users and roles in it: see Role.TrustNow.
func (x *Queue) PolicyNow(v *fsm.View) string { return fsm.WithCurrentNames(v, x.Policy, x.Trusted) }

// RunningMove returns the task that is moving the queue's messages, or nil.
func (x *Queue) RunningMove() *MoveTask {
	if len(x.Moves) == 0 || x.Moves[0].State != MoveRunning {
		return nil
	}
	return &x.Moves[0]
}

// QueueARN returns the ARN of a queue.
func QueueARN(region string, account fsm.AccountID, name string) string {
	return "arn:aws:sqs:" + region + ":" + string(account) + ":" + name
}

// QueueByARN returns an account's queue in a region.
func QueueByARN(v *fsm.View, region string, account fsm.AccountID, arn string) (Queue, bool) {
	name, ok := strings.CutPrefix(arn, QueueARN(region, account, ""))
	if !ok {
		return Queue{}, false
	}
	return Queues.Get(v, QueueKey(account, name))
}

// ParseQueueURL returns the account and the name at the end of a queue's URL. Its host does not matter, because every
// node serves every queue. As in AWS, a name alone is a queue of the caller.
func ParseQueueURL(url string, caller fsm.AccountID) (fsm.AccountID, string) {
	rest, name := "", strings.TrimSuffix(url, "/")
	if at := strings.LastIndexByte(name, '/'); at >= 0 {
		rest, name = name[:at], name[at+1:]
	}
	if rest == "" {
		return caller, name
	}
	return fsm.AccountID(rest[strings.LastIndexByte(rest, '/')+1:]), name
}

// DeadLetterSources returns the queues whose dead letters go to x, by name.
func DeadLetterSources(v *fsm.View, x *Queue) (sources []Queue) {
	for _, other := range Queues.Scan(v, QueueKey(x.Account, "")) {
		if other.DeadLetterQueue == x.Name {
			sources = append(sources, other)
		}
	}
	return sources
}

// AcceptsDeadLetters reports whether the queue with an ARN may use this one as its dead-letter queue.
func (s *QueueSettings) AcceptsDeadLetters(source string) bool {
	if s.RedrivePermission == "byQueue" {
		return slices.Contains(s.RedriveSources, source)
	}
	return s.RedrivePermission != "denyAll"
}

// MoveTaskHandle returns what clients call a task of a queue.
func MoveTaskHandle(queue, task string) string { return task + ":" + queue }

// ParseMoveTaskHandle is the inverse of MoveTaskHandle.
func ParseMoveTaskHandle(handle string) (queue, task string) {
	task, queue, _ = strings.Cut(handle, ":")
	return queue, task
}
