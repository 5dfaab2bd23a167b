package s3

import (
	"context"
	"encoding/base64"
	"iter"
	"slices"
	"strings"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
)

const maxPage = 1000

// listQuery selects a page of a bucket's names in byte order.
type listQuery struct {
	scope
	prefix, delimiter string
	from              string // the page begins with the first name at or after this one
	max               int
}

// entry is one entry of a listing: an item, or a common prefix of many names. The name of an object is its key. The
// name of an upload is its key, a zero byte and its id.
type entry[T any] struct {
	Name   string `cbor:"1,keyasint"`
	Common bool   `cbor:"2,keyasint,omitempty"`
	Item   T      `cbor:"3,keyasint"`
}

// next returns the first name after the entry.
func (e *entry[T]) next() string {
	if e.Common {
		return after(e.Name)
	}
	return e.Name + "\x00"
}

// rows iterates over the names in a bucket that one index group has, with their items, beginning at from.
type rows[T any] func(v *fsm.View, from string) iter.Seq2[string, T]

// listRequest is a listQuery on its way to an index group.
type listRequest struct {
	Bucket                  fsm.BucketName
	Prefix, Delimiter, From string
	Max                     int
}

// listResponse is one index group's part of a page.
type listResponse[T any] struct {
	Owner   fsm.AccountID // of the bucket; "" without an open gate, and then there are no entries
	Entries []entry[T]
	Renames []fsm.RenameAttempt // of keys from the start of the page on
	Rest    string              // see keysAfter
}

// listing is the query for one kind of entries.
type listing[T any] = index.Query[listRequest, listResponse[T]]

func newListing[T any](name string, in func(fsm.BucketName) rows[T]) *listing[T] {
	return index.NewQuery(name, func(v *fsm.View, r listRequest) (listResponse[T], error) {
		out := listResponse[T]{Rest: keysAfter(v, r.Bucket)}
		gate, ok := fsm.Gates.Get(v, r.Bucket)
		if !ok || gate.Sealed {
			return out, nil
		}
		q, all := listQuery{prefix: r.Prefix, delimiter: r.Delimiter, from: r.From, max: r.Max}, in(r.Bucket)
		out.Owner, out.Entries = gate.Owner, take(q, func(from string) iter.Seq2[string, T] { return all(v, from) })
		out.Renames = slices.DeleteFunc(attemptsIn(v, fsm.NewObjectID(r.Bucket, r.Prefix)),
			func(a fsm.RenameAttempt) bool { return a.From < r.From })
		return out, nil
	})
}

// list returns the page that q selects, and the name with which the next page begins, or "" at the end. It merges the
// first entries of each keyspace.
func list[T any](
	ctx context.Context, s *Service, q listQuery, of *listing[T],
) (page []entry[T], next string, err error) {
	found := make([][]entry[T], s.cfg.Router.Keyspaces())
	if len(found) == 1 {
		found[0], err = keyspaceLister[T]{s, of, 0}.entries(ctx, q)
	} else {
		all, ctx := supervise.WithContext(ctx)
		for i := range found {
			all.Go(func() (err error) { found[i], err = keyspaceLister[T]{s, of, i}.entries(ctx, q); return err })
		}
		err = all.Wait()
	}
	if err != nil || q.max == 0 {
		return nil, "", err
	}
	page = found[0]
	if len(found) > 1 {
		page = slices.Concat(found...)
		operation.SortByKey(page, func(e entry[T]) string { return e.Name })
		page = slices.CompactFunc(page, func(a, b entry[T]) bool { return a.Common && a.Name == b.Name })
	}
	if len(page) <= q.max {
		return page, "", nil
	}
	return page[:q.max], page[q.max-1].next(), nil
}

type keyspaceLister[T any] struct {
	s        *Service
	listing  *listing[T]
	keyspace int
}

// entries returns up to one more entry than the page has. It asks one group after the other, and skips those that lie
// within a common prefix.
func (l keyspaceLister[T]) entries(ctx context.Context, q listQuery) (out []entry[T], _ error) {
	q.from = max(q.from, q.prefix)
	for {
		found, err := l.askSettled(ctx, q)
		if err != nil {
			return nil, err
		}
		if out == nil {
			out = found.Entries
		} else {
			out = append(out, found.Entries...)
		}
		if q.from, q.max = found.Rest, q.max-len(found.Entries); len(out) > 0 {
			q.from = max(q.from, out[len(out)-1].next())
		}
		if q.max < 0 || found.Rest == "" || !strings.HasPrefix(q.from, q.prefix) {
			return out, nil
		}
	}
}

// askSettled is ask without the sources of committed renames. It need not look at renames that begin after its first
// call, because their sources did exist during the request. So a stream of renames cannot starve it.
func (l keyspaceLister[T]) askSettled(ctx context.Context, q listQuery) (listResponse[T], error) {
	found, err := l.ask(ctx, q)
	for renames := found.Renames; err == nil; found, err = l.ask(ctx, q) {
		ended := false
		for len(renames) > 0 && (len(found.Entries) <= q.max || renames[0].From < found.Entries[q.max].next()) {
			committed, err := l.s.endIfCommitted(ctx, renames[0])
			if err != nil {
				return found, err
			}
			ended, renames = ended || committed, renames[1:]
		}
		if !ended {
			break
		}
	}
	return found, err
}

// ask queries the group in which q.from lies, and refuses a caller that may not use the bucket.
func (l keyspaceLister[T]) ask(ctx context.Context, q listQuery) (found listResponse[T], err error) {
	at := fsm.NewObjectID(q.bucket, q.from)
	err = l.s.routeIn(ctx, l.keyspace, at, func(ctx context.Context, g index.Group) (err error) {
		found, err = l.listing.Ask(ctx, g, listRequest{q.bucket, q.prefix, q.delimiter, q.from, q.max})
		return err
	})
	if err != nil {
		return found, err
	}
	if found.Owner == "" {
		_, err = l.s.record(ctx, q.scope)
		return found, err
	}
	return found, q.allows(found.Owner)
}

// take returns the first entries of one index group: one more than the page, which shows whether there are more. It
// reads only the first name under a common prefix and seeks past the others.
func take[T any](q listQuery, all func(from string) iter.Seq2[string, T]) []entry[T] {
	out := make([]entry[T], 0, min(q.max+1, 64))
	from, more := max(q.from, q.prefix), true
	for more {
		more = false
		for name, item := range all(from) {
			if !strings.HasPrefix(name, q.prefix) {
				break
			}
			if len(out) == cap(out) { // entries are large: grow once, and not by doubling
				out = slices.Grow(out, q.max+1-len(out))
			}
			common := commonPrefix(name, len(q.prefix), q.delimiter)
			if common != "" {
				out = append(out, entry[T]{Name: common, Common: true})
				from, more = after(common), true
			} else {
				out = append(out, entry[T]{Name: name, Item: item})
			}
			if len(out) > q.max {
				return out
			}
			if more {
				break
			}
		}
	}
	return out
}

// commonPrefix returns the name up to the first delimiter after skip bytes, or "" if there is none.
func commonPrefix(name string, skip int, delimiter string) string {
	if delimiter == "" {
		return ""
	}
	key, _, _ := strings.Cut(name[skip:], "\x00")
	if i := strings.Index(key, delimiter); i >= 0 {
		return name[:skip+i+len(delimiter)]
	}
	return ""
}

// after returns the first name after all names that begin with prefix. prefix must be UTF-8 and not empty.
func after(prefix string) string {
	b := []byte(prefix)
	b[len(b)-1]++
	return string(b)
}

// inBucket iterates over a table whose keys begin with the bucket's name and a zero byte.
func inBucket[K ~string, V any](t *fsm.Table[K, V], bucket fsm.BucketName) rows[V] {
	inside := string(bucket) + "\x00"
	return func(v *fsm.View, from string) iter.Seq2[string, V] {
		return func(yield func(string, V) bool) {
			for k, item := range t.From(v, K(inside+from)) {
				name, ok := strings.CutPrefix(string(k), inside)
				if !ok || !yield(name, item) {
					return
				}
			}
		}
	}
}

// pageSize returns the number of entries that a client asks for.
func pageSize(asked *int32, argument string) (int, error) {
	switch {
	case asked == nil:
		return maxPage, nil
	case *asked < 0:
		return 0, invalidArgument.says("Argument "+argument+" must be an integer between 0 and 2147483647",
			"ArgumentName", argument, "ArgumentValue", decimal(int64(*asked)))
	}
	return min(int(*asked), maxPage), nil
}

func token(next string) *string {
	if next == "" {
		return nil
	}
	text := base64.URLEncoding.EncodeToString([]byte(next))
	return &text
}

func tokenValue(text string) (string, error) {
	next, err := base64.URLEncoding.DecodeString(text)
	if err != nil || len(next) == 0 {
		return "", badToken()
	}
	return string(next), nil
}
