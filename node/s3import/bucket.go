package s3import

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"unicode/utf8"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/s3"
)

// bucket is the import of one bucket.
type bucket struct {
	*Importer
	from source
	name string // in Hive
}

// send makes one call to the Receiver.
func (b *bucket) send(ctx context.Context, call string, in request, content io.Reader) (out response, err error) {
	in.Account, in.Bucket = b.cfg.Account, fsm.BucketName(b.name)
	head, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	switch err := b.cfg.Node.Exchange(ctx, routePrefix+call, io.MultiReader(bytes.NewReader(head), content), &out); {
	case errors.Is(err, admin.ErrOlder):
		return out, &problem{fatal, admin.ErrOlder.Error()}
	case err != nil:
		return out, &problem{offline, err.Error()}
	case out.Error != nil:
		return out, out.Error
	}
	return out, nil
}

// call is send without content and with retries.
func (b *bucket) call(ctx context.Context, call string, in request) (out response, err error) {
	err = retry(ctx, func() (err error) { out, err = b.send(ctx, call, in, http.NoBody); return err })
	return out, err
}

// settle lists an item that has an error. It returns the error only if the import must stop.
func (b *bucket) settle(ctx context.Context, item Finding, err error) error {
	s := severityOf(err)
	if err == nil || ctx.Err() != nil || s == fatal || s == offline {
		return err
	}
	item.Bucket, item.Reason, item.Failed = b.name, err.Error(), s != skipped
	b.add(item)
	return nil
}

func (b *bucket) run(ctx context.Context) error {
	if b.cfg.Mode == Verify {
		return b.eachStep(ctx, b.verifyStep)
	}
	if _, err := b.call(ctx, "create", request{Source: b.origin()}); err != nil {
		return err
	}
	err := b.configure(ctx, "versioning", "object-lock", "encryption", "policy", "tagging", "cors", "website")
	if err != nil {
		return err
	}
	if err := b.reportNotImported(ctx); err != nil {
		return err
	}
	if err := b.eachStep(ctx, b.copyStep); err != nil || b.cfg.Mode != Final {
		return err
	}
	if err := b.catchUp(ctx); err != nil {
		return err
	}
	// Lifecycle rules come last. Their delete markers would count as users' writes and hide newer versions of the source.
	return b.configure(ctx, "lifecycle")
}

// eachStep visits the source's versions: keys in parallel, and the versions of a key from the oldest.
func (b *bucket) eachStep(ctx context.Context, do func(context.Context, step) error) error {
	workers, ctx := supervise.WithContext(ctx)
	workers.SetLimit(b.cfg.Parallel)
	for there, err := range b.from.keys(ctx, "") {
		if err != nil || ctx.Err() != nil {
			return cmp.Or(workers.Wait(), err, context.Cause(ctx))
		}
		workers.Go(func() error { return b.visitKey(ctx, there, do) })
	}
	return workers.Wait()
}

func (b *bucket) visitKey(ctx context.Context, there []version, do func(context.Context, step) error) error {
	item := Finding{Key: there[0].Key}
	if item.Key == "" || !utf8.ValidString(item.Key) {
		return b.settle(ctx, item, errors.New("the key is empty or not valid UTF-8"))
	}
	var here []s3.ImportVersion
	err := b.versions(ctx, item.Key, func(x s3.ImportVersion) bool {
		here = append(here, x)
		return len(here) <= maxVersions
	})
	if max(len(here), len(there)) > maxVersions {
		err = errTooManyVersions
	}
	if err != nil {
		return b.settle(ctx, item, err)
	}
	for _, s := range plan(there, here) {
		item.Version = s.Imported.Version
		b.count(func(r *Result) { r.Listed++ })
		if s.conflict {
			err = &problem{skipped, s3.ErrChangedHere.Error()}
		} else {
			err = retry(ctx, func() error { return do(ctx, s) })
		}
		if err := b.settle(ctx, item, err); err != nil {
			return err
		}
	}
	return nil
}

// versions visits Hive's versions of a key, or of all keys if it is "", until visit returns false.
func (b *bucket) versions(ctx context.Context, key string, visit func(s3.ImportVersion) bool) error {
	for q := (s3.ImportQuery{Key: key}); ; {
		out, err := b.call(ctx, "versions", request{Query: q})
		for _, x := range out.Page.Versions {
			if !visit(x) {
				return ctx.Err()
			}
		}
		if q.From = out.Page.Next; err != nil || q.From == "" {
			return err
		}
	}
}

func (b *bucket) copyStep(ctx context.Context, s step) error {
	if s.present {
		return nil
	}
	err := b.copyVersion(ctx, s.ImportVersion)
	if b.cfg.Mode != Final && (errors.Is(err, errSourceChanged) || hasStatus(err, http.StatusNotFound)) {
		return &problem{skipped, errSourceChanged.Error()} // expected while the source is in use
	}
	if err != nil {
		return err
	}
	if b.count(func(r *Result) { r.Copied++ }); s.superseded {
		return &problem{skipped, "copied as a noncurrent version, because the key was also written in Hive"}
	}
	return nil
}

func (b *bucket) verifyStep(ctx context.Context, s step) error {
	if !s.present {
		return errors.New("missing in Hive")
	}
	if !s.Marker {
		if err := b.compare(ctx, s.ImportVersion); err != nil {
			return err
		}
	}
	b.count(func(r *Result) { r.Compared++ })
	return nil
}

// catchUp looks up every imported version at the source, because listings show neither tags nor locks.
func (b *bucket) catchUp(ctx context.Context) error {
	workers, ctx := supervise.WithContext(ctx)
	workers.SetLimit(b.cfg.Parallel)
	err := b.versions(ctx, "", func(x s3.ImportVersion) bool {
		if x.Imported != nil {
			workers.Go(func() error {
				err := retry(ctx, func() error { return b.revise(ctx, x) })
				b.count(func(r *Result) { r.Compared++ })
				return b.settle(ctx, Finding{Key: x.Key, Version: x.Imported.Version}, err)
			})
		}
		return ctx.Err() == nil
	})
	return cmp.Or(workers.Wait(), err)
}

func (b *bucket) revise(ctx context.Context, x s3.ImportVersion) error {
	if !b.from.versioned && !x.Null {
		return &problem{fatal, "the source's bucket has no versioning, so it is not the one that was imported"}
	}
	resp, err := b.from.head(ctx, x.Key, b.from.query(x))
	isMarker := hasStatus(err, http.StatusMethodNotAllowed)
	switch {
	case hasStatus(err, http.StatusNotFound):
		return b.deleteIfGone(ctx, x)
	case isMarker && x.Marker:
		return nil
	case err != nil && !isMarker:
		return err
	case isMarker || !sameETag(resp.Header, x):
		if x.Imported.Edited { // the copy has listed the conflict
			return nil
		}
		return errSourceChanged
	}
	o, err := b.from.describe(ctx, x, resp.Header)
	if err != nil {
		return err
	}
	out, err := b.send(ctx, "update", request{Object: o}, http.NoBody)
	if out.Changed {
		b.count(func(r *Result) { r.Updated++ })
	}
	return err
}

// deleteIfGone asks for a listing too, because a 404 may also come from a proxy or mean a missing bucket.
func (b *bucket) deleteIfGone(ctx context.Context, x s3.ImportVersion) error {
	switch listed, err := b.from.lists(ctx, x.Key, x.Imported.Version); {
	case err != nil || listed && x.Marker:
		return err
	case listed:
		return errors.New("the source lists this version but cannot find it")
	}
	if _, err := b.send(ctx, "delete", request{Object: s3.ImportObject{ImportVersion: x}}, http.NoBody); err != nil {
		return fmt.Errorf("deleted at the source: %w", err)
	}
	b.count(func(r *Result) { r.Deleted++ })
	return nil
}
