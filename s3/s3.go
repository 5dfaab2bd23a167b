// Package s3 implements the operations of Amazon S3: buckets, objects, listings and multipart uploads. It works on the
// records of the index groups and on a store of blobs. It never parses a request, verifies a signature or evaluates a
// policy, and it does not know where a blob's bytes are.
//
// A PUT first writes a blob and then commits one record in the index group of its key. Blobs without a committed record
// are garbage. A read begins with ReadIndex, so that it sees every write that was acknowledged before it on any node.
// fsm.Gate describes how buckets and index groups agree.
package s3

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hive/awsd/api/s3api"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/s3/multimd5"
	"hive/s3/notify"
)

// Group is a Raft group's replicated state machine, as raftnode runs it.
type Group = operation.Group

// Blobs is the blob layer, implemented by package shard.
type Blobs interface {
	// Write stores size bytes of r, or all when size is -1. They are durable when it returns.
	Write(ctx context.Context, key string, r io.Reader, size int64) (fsm.BlobRef, []fsm.Owed, error)
	// Admit waits until size bytes can be accepted, or refuses them. It is called before a body is read. The caller
	// calls release when Write has returned.
	Admit(ctx context.Context, size int64) (release func(), err error)
	// Read opens n bytes from off on. The reader may implement io.WriterTo.
	Read(ctx context.Context, ref fsm.BlobRef, off, n int64) (io.ReadCloser, error)
	// Delete removes a blob. done is true when no node has a shard of it any more.
	Delete(ctx context.Context, ref fsm.BlobRef) (done bool, err error)
}

// Config configures a Service.
type Config struct {
	Region  string
	Control Group         // the control group, which has the buckets
	Router  *index.Router // reaches the index groups, which have the objects
	Blobs   Blobs
	Clock   func() time.Time
	// MaySee reports whether a caller may see the retention or the legal hold of a version. in is the input of
	// GetObjectRetention or GetObjectLegalHold. If it is nil, every caller may that reads the object.
	MaySee func(ctx context.Context, c *principal.Caller, in any) (bool, error)
	// Agreed returns the time on which most nodes agree. It decides whether a retention or an object has expired. If it is
	// nil, Clock decides.
	Agreed func(ctx context.Context) time.Time
	Rand   io.Reader // for upload ids; must be safe for concurrent use
	Log    *slog.Logger
	// PublicBuckets reports whether new buckets get access control lists and no public access block, as in AWS before April
	// 2023. nil means that they do not.
	PublicBuckets func() bool
	// AcceptUSEast1 reports whether CreateBucket accepts us-east-1 as a name of the region. It may be nil.
	AcceptUSEast1 func() bool
	// MayList reports whether a caller may list the objects of a bucket.
	MayList func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error)
	Keys    Keys
	Notify  notify.SendFunc
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	// OtherBytes returns what other services store under an account's quota of bytes. It may be nil.
	OtherBytes func(context.Context, fsm.AccountID) (int64, error)
}

// Service implements the operations of S3. Its methods have their names; see awsd/api/s3api.
type Service struct {
	cfg     Config
	steps   operation.Steps // of decisions in the control group
	buffers sync.Pool       // of *[smallBody]byte
	md5     *multimd5.Hasher
	parsed  parsed
	rules   sync.Map // parsedRules by fsm.BucketName

	transitions atomic.Uint64 // how often lifecycle rules have changed storage classes through this node

	watched    fsm.Source // the control group's state, if it tells its changes; else nil
	rulesKept  fsm.Kept[map[fsm.BucketName][]ReplicationRule]
	quotasKept fsm.Kept[fsm.ByteQuotas]
	estimates  estimates
}

func New(cfg Config) *Service {
	service := s3api.API().Service
	watched, _ := cfg.Control.(fsm.Source)
	cfg.Control = operation.InTime(cfg.Control, service.InDoubt)
	steps := operation.Steps{Group: cfg.Control, Service: service, Refusal: func(err error) error { return err }}
	return &Service{
		cfg: cfg, steps: steps, watched: watched, md5: multimd5.New(),
		buffers:   sync.Pool{New: func() any { return new([smallBody]byte) }},
		estimates: estimates{all: map[estimateKey]*estimate{}},
	}
}

// target identifies an object.
type target struct {
	bucket fsm.BucketName
	key    string
	id     fsm.ObjectID
}

// target checks the names of an object.
func (s *Service) target(bucket, key *string) (target, error) {
	name, err := bucketName(bucket)
	if err != nil {
		return target{}, err
	}
	if err := checkKey(key); err != nil {
		return target{}, err
	}
	id := fsm.NewObjectID(name, *key)
	return target{bucket: name, key: *key, id: id}, nil
}

// blobKey returns the key by which the blob store places the object's bytes.
func (t target) blobKey() string { return string(t.bucket) + "/" + t.key }

func (s *Service) now() int64 { return s.cfg.Clock().UnixMilli() }

// agreed returns the time for removals that are due, in Unix ms.
func (s *Service) agreed(ctx context.Context) int64 {
	if s.cfg.Agreed == nil {
		return s.now()
	}
	return s.cfg.Agreed(ctx).UnixMilli()
}

func timeOf(ms int64) *time.Time {
	t := time.UnixMilli(ms).UTC()
	return &t
}
