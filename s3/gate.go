package s3

import (
	"context"
	"errors"
	"reflect"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// maxTries limits how often an operation starts again because the state that it had read has changed.
const maxTries = 8

// scope identifies the caller and the bucket of a request.
type scope struct {
	caller   *principal.Caller
	bucket   fsm.BucketName
	expected *string // x-amz-expected-bucket-owner
	bypass   bool    // x-amz-bypass-governance-retention

	imported *ImportObject // the version that an Import writes
}

// ownerFor returns the account whose bucket a caller may use under this name: its own, or the one whose bucket policy
// admits it.
func ownerFor(c *principal.Caller, bucket fsm.BucketName) fsm.AccountID {
	if owner, ok := c.Guest[string(bucket)]; ok {
		return fsm.AccountID(owner)
	}
	return fsm.AccountID(c.Account)
}

// allows refuses a bucket of another account that has not admitted the caller.
func (sc scope) allows(owner fsm.AccountID) error {
	if sc.expected != nil && !fsm.AccountID(*sc.expected).Valid() {
		return protocol.Errorf(400, "InvalidBucketOwnerAWSAccountID", "The value of the expected bucket owner parameter must be an AWS Account ID... [%s]", *sc.expected)
	}
	if sc.caller == nil || owner != ownerFor(sc.caller, sc.bucket) || (sc.expected != nil && *sc.expected != string(owner)) {
		return accessDenied.with()
	}
	return nil
}

func (sc scope) noSuchBucket() *protocol.Error {
	return noSuchBucket.with("BucketName", string(sc.bucket))
}

// record returns the present record of the bucket from the control group.
func (s *Service) record(ctx context.Context, sc scope) (fsm.Bucket, error) {
	var b fsm.Bucket
	var ok bool
	err := s.view(ctx, s.cfg.Control, func(v *fsm.View) error {
		b, ok = fsm.Buckets.Get(v, sc.bucket)
		return nil
	})
	switch {
	case err != nil:
		return b, err
	case !ok:
		return b, sc.noSuchBucket()
	}
	return b, sc.allows(b.Owner)
}

// Denied returns the response to a caller whose request was denied. If the bucket does not exist, the response says so,
// as S3 tells everybody.
//
// It reads only the state of this node. For callers with a key, the authorizer has already brought it up to date.
// Anonymous callers must not cause work for the leader.
func (s *Service) Denied(_ context.Context, _ *principal.Caller, input any, denial *protocol.Error) error {
	if _, creates := input.(*sdk.CreateBucketInput); creates {
		return denial
	}
	name := reflect.ValueOf(input).Elem().FieldByName("Bucket")
	if !name.IsValid() || name.IsNil() {
		return denial
	}
	sc, known := scope{bucket: fsm.BucketName(name.Elem().String())}, false
	if err := s.local(s.cfg.Control, func(v *fsm.View) error { known = fsm.Buckets.Has(v, sc.bucket); return nil }); err != nil || known {
		return denial
	}
	return sc.noSuchBucket()
}

// read runs fn on the present state of an index group if the caller may use the bucket. A bucket without a gate there
// has no objects there. fn runs all the same if the bucket exists.
func (s *Service) read(ctx context.Context, sc scope, g Group, fn func(*fsm.View) error) error {
	return s.readGated(ctx, sc, g, func(v *fsm.View, _ fsm.Gate) error { return fn(v) })
}

// readGated is like read, for callers that need the bucket's gate.
func (s *Service) readGated(ctx context.Context, sc scope, g Group, fn func(*fsm.View, fsm.Gate) error) error {
	known := false
	err := s.view(ctx, g, func(v *fsm.View) error {
		gate, ok := fsm.Gates.Get(v, sc.bucket)
		if !ok || gate.Sealed {
			return nil
		}
		known = true
		if err := sc.allows(gate.Owner); err != nil {
			return err
		}
		return fn(v, gate)
	})
	if err != nil || known {
		return err
	}
	b, err := s.record(ctx, sc)
	if err != nil {
		return err
	}
	return s.view(ctx, g, func(v *fsm.View) error {
		return fn(v, fsm.Gate{Owner: b.Owner, Versioning: b.Versioning, Lock: b.Lock})
	})
}

// write runs propose for a bucket whose gate is open in an index group. It repeats that when the bucket has changed in
// the meantime (fsm.ErrConflict).
func (s *Service) write(ctx context.Context, sc scope, g Group, propose func(fsm.Gate) error) error {
	gate, err := s.gate(ctx, sc, g)
	for range maxTries {
		if err != nil {
			return err
		}
		if err = propose(gate); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
		gate, err = s.openGate(ctx, sc, g)
	}
	return operationAborted.with("BucketName", string(sc.bucket))
}

// gate returns the bucket's open gate in an index group. It reads this node's state, because a command's Check detects
// outdated data. It checks the present state only before it refuses a request.
func (s *Service) gate(ctx context.Context, sc scope, g Group) (fsm.Gate, error) {
	gate, err := s.localGate(sc, g)
	if err != nil {
		return s.openGate(ctx, sc, g)
	}
	return gate, nil
}

func (s *Service) localGate(sc scope, g Group) (fsm.Gate, error) {
	var gate fsm.Gate
	err := s.local(g, func(v *fsm.View) error {
		var ok bool
		if gate, ok = fsm.Gates.Get(v, sc.bucket); !ok || gate.Sealed {
			return sc.noSuchBucket()
		}
		return sc.allows(gate.Owner)
	})
	return gate, err
}

// opening returns the command that opens the gate of a bucket.
func opening(name fsm.BucketName, b fsm.Bucket) *fsm.OpenGate {
	return &fsm.OpenGate{Name: name, Owner: b.Owner, Born: b.Born, Seq: b.Rev, Versioning: b.Versioning, Lock: b.Lock}
}

// openGate opens the bucket's gate in an index group if it is not open. By doing so it continues an interrupted
// creation, and cancels a deletion.
func (s *Service) openGate(ctx context.Context, sc scope, g Group) (fsm.Gate, error) {
	for range maxTries {
		if err := g.ReadIndex(ctx); err != nil {
			return fsm.Gate{}, err
		}
		if gate, err := s.localGate(sc, g); err == nil {
			return gate, nil
		}
		b, err := s.record(ctx, sc)
		if err != nil {
			return fsm.Gate{}, err
		}
		if !b.Deleting {
			err := g.Propose(ctx, opening(sc.bucket, b))
			if err == nil {
				return fsm.Gate{Owner: b.Owner, Born: b.Born, Seq: b.Rev, Versioning: b.Versioning, Lock: b.Lock}, nil
			}
			if !errors.Is(err, fsm.ErrConflict) {
				return fsm.Gate{}, err
			}
		}
		// The bucket is being deleted, or the index group has seen a later decision, or its floor is above this Rev. A
		// new Rev resolves each case.
		err = s.cfg.Control.Propose(ctx, &fsm.ReopenBucket{Name: sc.bucket, Rev: b.Rev})
		if err != nil && !refused(err) {
			return fsm.Gate{}, err
		}
	}
	return fsm.Gate{}, operationAborted.with("BucketName", string(sc.bucket))
}
