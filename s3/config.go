package s3

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/api/s3api"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// This file stores the configurations of buckets as their clients give them, so that they come back as they were told.
// A configuration is the document of a request, under the name of its operation (see fsm.BucketConfig).

// documents reads and writes the documents of requests.
var documents = s3api.API()

// configuration identifies a configuration of a bucket in a request.
type configuration struct {
	bucket, expected *string
	operation        string // that sets it
	id               *string
}

func (q configuration) key() fsm.BucketConfigKey {
	return fsm.NewBucketConfigKey(fsm.BucketName(*q.bucket), q.operation, aws.ToString(q.id))
}

// configure stores a configuration. in is the input of its operation. more has what the request's headers say about it.
// The caller has checked the configuration.
func (s *Service) configure(ctx context.Context, c *principal.Caller, q configuration, in any, more map[string]string) error {
	b, err := s.bucket(ctx, c, q.bucket, q.expected)
	if err != nil {
		return err
	}
	text, err := documents.Document(q.operation, in)
	if err != nil {
		return err
	}
	full := false
	err = s.decideConfig(ctx, b, q, func(d *fsm.Draft) {
		if full = q.id != nil && q.full(d); !full {
			fsm.BucketConfigs.Save(d, q.key(), fsm.BucketConfig{Owner: b.Owner, Text: text, More: more})
		}
	})
	if err == nil && full {
		return tooManyConfigs.with()
	}
	return err
}

// maxConfigured is how many configurations of one kind a bucket may have, as in AWS.
const maxConfigured = 1000

// full tells whether the bucket has no room for another configuration of the kind.
func (q configuration) full(d *fsm.Draft) bool {
	if _, replaces := fsm.BucketConfigs.Read(d, q.key()); replaces {
		return false
	}
	n := 0
	for range fsm.BucketConfigs.Scan(d.View(), fsm.NewBucketConfigKey(fsm.BucketName(*q.bucket), q.operation, "")) {
		n++
	}
	return n >= maxConfigured
}

// unconfigure removes a configuration. If there is none, it returns missing, which may be nil.
func (s *Service) unconfigure(ctx context.Context, c *principal.Caller, q configuration, missing error) error {
	b, err := s.bucket(ctx, c, q.bucket, q.expected)
	if err != nil {
		return err
	}
	found := false
	err = s.decideConfig(ctx, b, q, func(d *fsm.Draft) {
		if _, found = fsm.BucketConfigs.Read(d, q.key()); found {
			fsm.BucketConfigs.Remove(d, q.key())
		}
	})
	if err == nil && !found {
		return missing
	}
	return err
}

// decideConfig makes a decision about a configuration of a bucket that still exists.
func (s *Service) decideConfig(ctx context.Context, b fsm.Bucket, q configuration, decide func(*fsm.Draft)) error {
	name := fsm.BucketName(*q.bucket)
	return s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		if now, ok := fsm.Buckets.Read(d, name); !ok || now.Born != b.Born {
			return nil, scope{bucket: name}.noSuchBucket()
		}
		decide(d)
		return d.Command(), nil
	})
}

// configured returns a configuration as an input struct of its operation, which has only the document, and what the
// request's headers said. It returns missing if the bucket has no such configuration.
func (s *Service) configured(ctx context.Context, c *principal.Caller, q configuration, missing error) (in any, more map[string]string, err error) {
	if _, err := s.bucket(ctx, c, q.bucket, q.expected); err != nil {
		return nil, nil, err
	}
	var found fsm.BucketConfig
	err = s.local(s.cfg.Control, func(v *fsm.View) error {
		var ok bool
		if found, ok = fsm.BucketConfigs.Get(v, q.key()); !ok {
			return missing
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	in, err = documents.ReadDocument(q.operation, found.Text)
	return in, found.More, err
}

// maxListed is the largest page of a listing of configurations.
const maxListed = 100

// listConfigured returns a page of a bucket's configurations of one kind, in the order of their ids, and the token for
// the next page, or nil.
func (s *Service) listConfigured(ctx context.Context, c *principal.Caller, q configuration, continuation *string) (all []any, next *string, err error) {
	if _, err := s.bucket(ctx, c, q.bucket, q.expected); err != nil {
		return nil, nil, err
	}
	from := ""
	if continuation != nil {
		if from, err = tokenValue(*continuation); err != nil {
			return nil, nil, err
		}
	}
	var texts []string
	prefix := fsm.NewBucketConfigKey(fsm.BucketName(*q.bucket), q.operation, "")
	err = s.local(s.cfg.Control, func(v *fsm.View) error {
		for key, found := range fsm.BucketConfigs.Scan(v, prefix) {
			_, _, id := key.Split()
			if id < from {
				continue
			}
			if len(texts) == maxListed {
				next = token(id)
				break
			}
			texts = append(texts, found.Text)
		}
		return nil
	})
	for _, text := range texts {
		if err == nil {
			var in any
			in, err = documents.ReadDocument(q.operation, text)
			all = append(all, in)
		}
	}
	return all, next, err
}
