package admin

import (
	"time"

	"hive/fsm"
)

// ReplicationTarget is a bucket of another cluster or S3 service that replication rules can name. GET /v1/replication/targets lists them.
// POST adds one. DELETE removes the one in the query's "bucket" and "account". POST /v1/replication/targets/test tries one.
type ReplicationTarget struct {
	Bucket    fsm.BucketName `json:"bucket"`
	Account   fsm.AccountID  `json:"account,omitempty"` // whose buckets can be replicated to it; "" in a request means the first account
	Endpoint  string         `json:"endpoint,omitempty"`
	Region    string         `json:"region,omitempty"`
	AccessKey string         `json:"access_key_id,omitempty"`
	SecretKey string         `json:"secret_access_key,omitempty"` // only in a request
	CA        string         `json:"ca,omitempty"`                // PEM
	Name      fsm.BucketName `json:"remote_bucket,omitempty"`     // the bucket's name there, if it is another one
}

// ReplicationResync is the body of POST /v1/replication/resync.
type ReplicationResync struct {
	Bucket fsm.BucketName `json:"bucket"`
	Again  bool           `json:"again,omitempty"` // versions that have a copy are copied again
}

// Replication is the state of the replication of a bucket. GET /v1/replication lists all with copies that are due, and all that were
// searched for existing versions.
type Replication struct {
	Bucket fsm.BucketName `json:"bucket"`
	Due    []DueCopies    `json:"due,omitempty"`
	Resync *Resync        `json:"resync,omitempty"`
}

// DueCopies counts the copies that a destination lacks.
type DueCopies struct {
	To     fsm.BucketName `json:"to"`
	Count  int            `json:"count"`
	More   bool           `json:"more,omitempty"` // there are more, which were not counted
	Oldest time.Time      `json:"oldest,omitzero"`
}

// Resync is the progress of the last search for existing versions.
type Resync struct {
	Started time.Time `json:"started"`
	Found   int64     `json:"found"` // versions that got due
	Done    bool      `json:"done"`
}
