package batch

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/s3"
)

// A generated manifest is no object unless the job asks for one: the tasks are the versions of the bucket that are older than
// the job. So a job on a bucket of any size stores nothing, and its own copies do not become tasks.

// cipher is one encryption that the generator's filter admits.
type cipher struct {
	Kind      string // NOT-SSE, SSE-S3, SSE-KMS, DSSE-KMS or SSE-C
	Key       *string
	BucketKey *bool
}

// takeFilter moves the filter by encryption out of the SDK's type.
func (o *order) takeFilter() error {
	f := o.Generator.Filter
	if f == nil {
		return nil
	}
	for _, one := range f.MatchAnyObjectEncryption {
		switch e := one.(type) {
		case *types.ObjectEncryptionFilterMemberNOTSSE:
			o.Encrypted = append(o.Encrypted, cipher{Kind: "NOT-SSE"})
		case *types.ObjectEncryptionFilterMemberSSES3:
			o.Encrypted = append(o.Encrypted, cipher{Kind: "SSE-S3"})
		case *types.ObjectEncryptionFilterMemberSSEC:
			o.Encrypted = append(o.Encrypted, cipher{Kind: "SSE-C"})
		case *types.ObjectEncryptionFilterMemberSSEKMS:
			o.Encrypted = append(o.Encrypted, cipher{"SSE-KMS", e.Value.KmsKeyArn, e.Value.BucketKeyEnabled})
		case *types.ObjectEncryptionFilterMemberDSSEKMS:
			return notImplemented.says("No object is encrypted with DSSE-KMS.")
		}
	}
	other := *f
	other.MatchAnyObjectEncryption = nil
	generator := *o.Generator
	generator.Filter = &other
	o.Generator = &generator
	return nil
}

// restoreFilter is the inverse of takeFilter.
func restoreFilter(o *order) {
	for _, e := range o.Encrypted {
		var one types.ObjectEncryptionFilter
		switch e.Kind {
		case "NOT-SSE":
			one = &types.ObjectEncryptionFilterMemberNOTSSE{}
		case "SSE-S3":
			one = &types.ObjectEncryptionFilterMemberSSES3{}
		case "SSE-C":
			one = &types.ObjectEncryptionFilterMemberSSEC{}
		default:
			one = &types.ObjectEncryptionFilterMemberSSEKMS{Value: types.SSEKMSFilter{KmsKeyArn: e.Key, BucketKeyEnabled: e.BucketKey}}
		}
		o.Generator.Filter.MatchAnyObjectEncryption = append(o.Generator.Filter.MatchAnyObjectEncryption, one)
	}
}

// scan is the source of a job with a generated manifest.
type scan struct {
	s      *Service
	o      *order
	before int64 // Unix ms
	from   fsm.JobPosition
	page   []found
	more   bool
	begun  bool
}

// found is a task with the position behind it.
type found struct {
	task
	then fsm.JobPosition
}

func (m *scan) at() fsm.JobPosition { return m.from }

func (m *scan) next(ctx context.Context) (task, error) {
	bucket := bucketIn(*m.o.Generator.SourceBucket)
	for len(m.page) == 0 {
		if m.begun && !m.more {
			return task{}, io.EOF
		}
		m.begun = true
		then, more, err := m.s.cfg.Scan(ctx, fsm.BucketName(bucket), m.from, func(x *s3.Listed) error {
			if x.Modified > m.before || !m.o.selects(x) {
				return nil
			}
			fits, err := m.fitsReplication(fsm.BucketName(bucket), x)
			if fits {
				m.page = append(m.page, found{task{bucket, x.Key, x.Shown}, x.Then})
			}
			return err
		})
		if err != nil {
			return task{}, err
		}
		m.more = more
		if len(m.page) == 0 {
			m.from = then
		} else {
			m.page[len(m.page)-1].then = then
		}
	}
	t := m.page[0]
	m.page, m.from = m.page[1:], t.then
	return t.task, nil
}

// selects tells whether a version belongs to the generated manifest.
func (o *order) selects(x *s3.Listed) bool {
	if x.Marker || !x.Latest && o.Operation.S3ReplicateObject == nil {
		return false
	}
	f := o.Generator.Filter
	if f == nil {
		return true
	}
	class := types.S3StorageClass(x.Class)
	if x.Class == "" {
		class = types.S3StorageClassStandard
	}
	switch {
	case f.CreatedAfter != nil && x.Modified <= f.CreatedAfter.UnixMilli(),
		f.CreatedBefore != nil && x.Modified >= f.CreatedBefore.UnixMilli(),
		f.ObjectSizeGreaterThanBytes != nil && x.Size <= *f.ObjectSizeGreaterThanBytes,
		f.ObjectSizeLessThanBytes != nil && x.Size >= *f.ObjectSizeLessThanBytes,
		len(f.MatchAnyStorageClass) > 0 && !slices.Contains(f.MatchAnyStorageClass, class),
		len(o.Encrypted) > 0 && !slices.ContainsFunc(o.Encrypted, func(e cipher) bool { return e.fits(x.Crypt) }):
		return false
	}
	if k := f.KeyNameConstraint; k != nil {
		return anyOf(k.MatchAnyPrefix, x.Key, strings.HasPrefix) && anyOf(k.MatchAnySuffix, x.Key, strings.HasSuffix) && anyOf(k.MatchAnySubstring, x.Key, strings.Contains)
	}
	return true
}

// fitsReplication tells whether a version passes the filters by its replication.
func (m *scan) fitsReplication(bucket fsm.BucketName, x *s3.Listed) (bool, error) {
	f := m.o.Generator.Filter
	if f == nil {
		return true, nil
	}
	status := types.ReplicationStatus(x.Replication.Status())
	if status == "" {
		status = types.ReplicationStatusNone
	}
	if len(f.ObjectReplicationStatuses) > 0 && !slices.Contains(f.ObjectReplicationStatuses, status) {
		return false, nil
	}
	if f.EligibleForReplication == nil {
		return true, nil
	}
	eligible, err := m.s.cfg.Eligible(bucket, x)
	return eligible == *f.EligibleForReplication, err
}

func anyOf(parts []string, key string, matches func(string, string) bool) bool {
	return len(parts) == 0 || slices.ContainsFunc(parts, func(p string) bool { return matches(key, p) })
}

func (e cipher) fits(c *fsm.Crypt) bool {
	switch {
	case c == nil:
		return e.Kind == "NOT-SSE"
	case e.Kind == "SSE-S3":
		return c.Kind == fsm.SSES3
	case e.Kind == "SSE-C":
		return c.Kind == fsm.SSEC
	}
	return e.Kind == "SSE-KMS" && c.Kind == fsm.SSEKMS && (e.BucketKey == nil || *e.BucketKey == c.BucketKey) &&
		(e.Key == nil || c.CustomerKey != "" && strings.HasSuffix(aws.ToString(e.Key), "/"+string(c.CustomerKey)))
}

// mayScan refuses a generated manifest of a bucket that the role may not take stock of.
func (s *Service) mayScan(ctx context.Context, c *principal.Caller, o *order) error {
	if o.Generator == nil {
		return nil
	}
	return s.cfg.May(ctx, c, "s3:PutInventoryConfiguration", *o.Generator.SourceBucket)
}
