// Package batch runs the jobs of S3 Batch Operations: one operation on every object of a manifest. It answers the operations
// of S3 Control about jobs, and its Runner does the work. It changes objects only by the operations of S3, as a session of the
// job's role, so a job may do what its role may do and nothing else.
package batch

import (
	"context"
	"io"
	"log/slog"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/s3"
)

// Group is the control Raft group, which has the jobs.
type Group interface {
	operation.Group
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Principal is the service that a job's role has to trust.
const Principal = "batchoperations.s3.amazonaws.com"

// Config holds the dependencies of a Service.
type Config struct {
	Region  string
	Control Group
	API     *protocol.Service // S3 Control's
	Clock   func() time.Time
	Rand    io.Reader // for ids of jobs; must be safe for concurrent use
	Log     *slog.Logger
	// Assume returns a session of a role for the service.
	Assume func(ctx context.Context, by principal.Service, role, session string) (*principal.Caller, error)
	// Do calls an operation of S3 if the caller may do that.
	Do func(ctx context.Context, c *principal.Caller, operation string, in any) (any, error)
	// Scan reads the versions of a bucket, for generated manifests.
	Scan func(ctx context.Context, bucket fsm.BucketName, at fsm.JobPosition, each func(*s3.Listed) error) (next fsm.JobPosition, more bool, err error)
	// May returns an error if the caller may not do an action on a resource, given by its ARN.
	May func(ctx context.Context, c *principal.Caller, action, resource string) error
	// Replicate copies a version to where the bucket's replication rules say.
	Replicate func(ctx context.Context, c *principal.Caller, bucket, key, version string) error
	// Eligible reports whether a replication rule of the bucket is about a version.
	Eligible func(bucket fsm.BucketName, x *s3.Listed) (bool, error)
	Leads    func() bool // whether this node leads the control group
}

// Service answers the operations about jobs, and runs the jobs while this node leads the control group.
type Service struct {
	cfg   Config
	steps operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	group := cfg.Control
	s := &Service{cfg: cfg}
	if group != nil {
		s.steps = *operation.NewSteps(group, cfg.API, refusals)
	}
	return s
}
