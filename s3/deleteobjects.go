package s3

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

const maxDeletes = 1000

// DeleteObjects removes up to 1000 objects. It usually needs one commit per index group, plus one for each object with
// a condition.
func (s *Service) DeleteObjects(ctx context.Context, c *principal.Caller, in *sdk.DeleteObjectsInput) (*sdk.DeleteObjectsOutput, error) {
	name, err := bucketName(in.Bucket)
	if err != nil {
		return nil, err
	}
	if in.Delete == nil || len(in.Delete.Objects) == 0 || len(in.Delete.Objects) > maxDeletes {
		return nil, malformedXML.with()
	}
	sc := scope{caller: c, bucket: name, expected: in.ExpectedBucketOwner, bypass: aws.ToBool(in.BypassGovernanceRetention)}
	d := deletion{
		s: s, sc: sc, plain: map[Group][]int{}, versions: map[Group][]int{}, items: in.Delete.Objects,
		errs: make([]error, len(in.Delete.Objects)), done: make([]removed, len(in.Delete.Objects)),
	}
	for i, item := range d.items {
		d.add(ctx, i, item)
	}
	for g, indexes := range d.versions {
		d.versions[g] = d.unlocked(ctx, g, indexes)
	}
	for _, part := range []map[Group][]int{d.plain, d.versions} {
		for g, indexes := range part {
			d.removeAll(ctx, g, indexes)
		}
	}
	return d.output(aws.ToBool(in.Delete.Quiet))
}

type deletion struct {
	s        *Service
	sc       scope
	plain    map[Group][]int // indexes of the items with neither a version nor a condition
	versions map[Group][]int // indexes of the items with a version and no condition
	items    []types.ObjectIdentifier
	errs     []error // error of each item
	done     []removed
}

func (d *deletion) add(ctx context.Context, i int, item types.ObjectIdentifier) {
	t, err := d.s.target(aws.String(string(d.sc.bucket)), item.Key)
	if err == nil {
		_, err = versionAsked(item.VersionId)
	}
	if err == nil && (item.Size != nil || item.LastModifiedTime != nil) {
		err = notImplemented.says("Deletes can be conditional on ETag only.")
	}
	switch {
	case err != nil:
		d.errs[i] = err
	case aws.ToString(item.ETag) != "":
		d.finish([]int{i}, func(keys []fsm.ObjectVersion) ([]removed, error) {
			return d.s.remove(ctx, d.sc, t.group, keys, fsm.Precondition{ETag: unquoted(*item.ETag)})
		})
	case aws.ToString(item.VersionId) != "":
		d.versions[t.group] = append(d.versions[t.group], i)
	default:
		d.plain[t.group] = append(d.plain[t.group], i)
	}
}

// maxDrops is how many blobs one command may turn into garbage, because the whole index group waits while it is
// recorded. A single object may have more.
const maxDrops = 4000

func (d *deletion) removeAll(ctx context.Context, g Group, indexes []int) {
	for len(indexes) > 0 {
		n, err := d.few(g, indexes)
		if err != nil {
			d.finish(indexes, func([]fsm.ObjectVersion) ([]removed, error) { return nil, err })
			return
		}
		d.finish(indexes[:n], func(keys []fsm.ObjectVersion) ([]removed, error) {
			return d.s.remove(ctx, d.sc, g, keys, fsm.Precondition{})
		})
		indexes = indexes[n:]
	}
}

// finish removes some of the items and keeps the result of each.
func (d *deletion) finish(indexes []int, remove func([]fsm.ObjectVersion) ([]removed, error)) {
	keys := make([]fsm.ObjectVersion, len(indexes))
	for at, i := range indexes {
		keys[at] = fsm.ObjectVersion{Key: *d.items[i].Key, Version: aws.ToString(d.items[i].VersionId)}
	}
	done, err := remove(keys)
	if isLocked(err) && len(indexes) > 1 { // one has been locked since it was looked at
		for at := range indexes {
			d.finish(indexes[at:at+1], remove)
		}
		return
	}
	for at, i := range indexes {
		if d.errs[i] = err; err == nil {
			d.done[i] = done[at]
		}
	}
}

// unlocked returns the items that are not locked. The others fail, and do not keep their command from removing the rest.
func (d *deletion) unlocked(ctx context.Context, g Group, indexes []int) (free []int) {
	now := d.s.now()
	err := d.s.view(ctx, g, func(v *fsm.View) error {
		for _, i := range indexes {
			o, _, _ := fsm.FindVersion(v, fsm.NewObjectID(d.sc.bucket, *d.items[i].Key), *d.items[i].VersionId)
			if o.Lock.Keeps(v, now, d.sc.bypass) {
				d.errs[i] = objectLocked.with()
			} else {
				free = append(free, i)
			}
		}
		return nil
	})
	if err != nil {
		return indexes // the removal reports it
	}
	return free
}

// few returns how many of the items one command should remove, based on the number of their parts that this node knows.
func (d *deletion) few(g Group, indexes []int) (n int, err error) {
	drops := 0
	return n, d.s.local(g, func(v *fsm.View) error {
		for _, i := range indexes {
			head, _ := fsm.ObjectHeads.Get(v, fsm.NewObjectID(d.sc.bucket, *d.items[i].Key))
			if drops += 1 + head.Parts; drops > maxDrops && n > 0 {
				return nil
			}
			n++
		}
		return nil
	})
}

func (r removed) output(item types.ObjectIdentifier) types.DeletedObject {
	out := types.DeletedObject{Key: item.Key, VersionId: item.VersionId}
	if r.marker {
		out.DeleteMarker, out.DeleteMarkerVersionId = aws.Bool(true), r.version
	}
	return out
}

// output returns the result of each item. If the bucket cannot be used, the whole request fails.
func (d *deletion) output(quiet bool) (*sdk.DeleteObjectsOutput, error) {
	out := &sdk.DeleteObjectsOutput{}
	for i, err := range d.errs {
		item := d.items[i]
		if err == nil {
			if !quiet {
				out.Deleted = append(out.Deleted, d.done[i].output(item))
			}
			continue
		}
		var answer *protocol.Error
		if !errors.As(err, &answer) {
			return nil, err
		}
		if answer.Code == noSuchBucket.code || answer.Code == accessDenied.code && !isLocked(answer) {
			return nil, answer
		}
		out.Errors = append(out.Errors, types.Error{Key: item.Key, VersionId: item.VersionId, Code: &answer.Code, Message: &answer.Message})
	}
	return out, nil
}
