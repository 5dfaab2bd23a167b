package s3import

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strings"
	"time"

	"hive/fsm"
)

func (s *source) buckets(ctx context.Context) (names []string, err error) {
	for q := (url.Values{}); ; {
		var page struct {
			XMLName           xml.Name `xml:"ListAllMyBucketsResult"`
			Names             []string `xml:"Buckets>Bucket>Name"`
			ContinuationToken string
		}
		if err := s.locate(ctx, func() error { return s.decode(ctx, "", q, &page) }); err != nil {
			return nil, err
		}
		if names = append(names, page.Names...); page.ContinuationToken == "" {
			return names, nil
		}
		if page.ContinuationToken == q.Get("continuation-token") {
			return nil, errStuck
		}
		q.Set("continuation-token", page.ContinuationToken)
	}
}

var errStuck = errors.New("the source's listing does not advance")

// version is a version or a delete marker at the source.
type version struct {
	XMLName      xml.Name
	Key          string
	ID           string `xml:"VersionId"`
	ETag         string
	Size         int64
	LastModified time.Time
}

func (v *version) marker() bool { return v.XMLName.Local == "DeleteMarker" }

// listing is a page of ListObjectVersions or ListObjectsV2.
type listing struct {
	IsTruncated           *bool
	EncodingType          string
	NextKeyMarker         string
	NextVersionIDMarker   string `xml:"NextVersionIdMarker"`
	NextContinuationToken string
	Entries               []version `xml:",any"`
}

func (l *listing) unescape(key string) (string, error) {
	if l.EncodingType != "url" {
		return key, nil
	}
	return url.QueryUnescape(key)
}

// page returns the versions that q selects, and advances q if there are more.
func (s *source) page(ctx context.Context, q url.Values) (versions []version, more bool, err error) {
	var l listing
	if err := retry(ctx, func() error { return s.decode(ctx, "", q, &l) }); err != nil {
		return nil, false, err
	}
	if l.IsTruncated == nil {
		return nil, false, errors.New("the source did not return a listing: check the URL and its port")
	}
	for _, v := range l.Entries {
		if name := v.XMLName.Local; name != "Version" && name != "Contents" && !v.marker() {
			continue
		}
		if v.Key, err = l.unescape(v.Key); err != nil {
			return nil, false, fmt.Errorf("invalid key in the source's listing: %w", err)
		}
		v.ID, v.ETag = cmp.Or(v.ID, fsm.NullVersion), strings.Trim(v.ETag, `"`)
		versions = append(versions, v)
	}
	if !*l.IsTruncated {
		return versions, false, nil
	}
	before := q.Encode()
	marker, err := l.unescape(l.NextKeyMarker)
	for name, value := range map[string]string{
		"key-marker": marker, "version-id-marker": l.NextVersionIDMarker, "continuation-token": l.NextContinuationToken,
	} {
		if q.Del(name); value != "" {
			q.Set(name, value)
		}
	}
	if err == nil && (q.Encode() == before || marker+l.NextContinuationToken == "") {
		err = errStuck
	}
	return versions, true, err
}

func (s *source) listQuery(prefix string) url.Values {
	if s.versioned {
		return url.Values{"versions": {""}, "encoding-type": {"url"}, "prefix": {prefix}}
	}
	return url.Values{"list-type": {"2"}, "encoding-type": {"url"}, "prefix": {prefix}}
}

// maxVersions bounds the memory for one key.
const maxVersions = 100_000

var errTooManyVersions = fmt.Errorf("the key has more than %d versions: delete some first", maxVersions)

// keys iterates over the keys with a prefix. It yields up to maxVersions+1 versions of each, the newest first.
func (s *source) keys(ctx context.Context, prefix string) iter.Seq2[[]version, error] {
	return func(yield func([]version, error) bool) {
		var key, page []version
		var err error
		for q, more := s.listQuery(prefix), true; more; {
			if page, more, err = s.page(ctx, q); err != nil {
				yield(nil, err)
				return
			}
			for _, v := range page {
				if len(key) > 0 && key[0].Key != v.Key {
					if !yield(key, nil) {
						return
					}
					key = nil
				}
				if len(key) <= maxVersions {
					key = append(key, v)
				}
			}
		}
		if len(key) > 0 {
			yield(key, nil)
		}
	}
}

// lists reports whether the source's listing has a version.
func (s *source) lists(ctx context.Context, key, id string) (bool, error) {
	for q := s.listQuery(key); ; {
		page, more, err := s.page(ctx, q)
		for _, v := range page {
			if v.Key == key && v.ID == id {
				return true, nil
			}
			more = more && v.Key == key
		}
		if err != nil || !more {
			return false, err
		}
	}
}
