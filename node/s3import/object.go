package s3import

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/s3"
)

// query selects a version, and subresources of it.
func (s *source) query(x s3.ImportVersion, subresources ...string) url.Values {
	q := url.Values{}
	if s.versioned {
		q.Set("versionId", x.Imported.Version)
	}
	for _, name := range subresources {
		q.Set(name, "")
	}
	return q
}

// headerText reads a header that is not UTF-8 as ISO 8859-1.
func headerText(h http.Header, name string) string {
	text := strings.Join(h.Values(name), ",")
	if utf8.ValidString(text) {
		return text
	}
	var out strings.Builder
	for _, b := range []byte(text) {
		out.WriteRune(rune(b))
	}
	return out.String()
}

// describe completes a version from the headers of its GET or HEAD, and reads its tags and lock.
func (s *source) describe(ctx context.Context, x s3.ImportVersion, h http.Header) (o s3.ImportObject, err error) {
	o = s3.ImportObject{ImportVersion: x, Class: types.StorageClass(h.Get("X-Amz-Storage-Class"))}
	if (&fsm.ObjectHead{Class: string(o.Class)}).Archived() { // it was restored, and must stay readable
		o.Class = ""
	}
	o.Encryption = types.ServerSideEncryption(strings.TrimSuffix(h.Get("X-Amz-Server-Side-Encryption"), ":dsse"))
	o.Headers = fsm.ObjectHeaders{
		ContentType: headerText(h, "Content-Type"), CacheControl: headerText(h, "Cache-Control"),
		ContentDisposition: headerText(h, "Content-Disposition"), ContentEncoding: headerText(h, "Content-Encoding"),
		ContentLanguage: headerText(h, "Content-Language"), Redirect: headerText(h, "X-Amz-Website-Redirect-Location"),
		UserMeta: map[string]string{}, Tags: map[string]string{},
	}
	if expires, err := http.ParseTime(h.Get("Expires")); err == nil {
		o.Headers.Expires = expires.Unix()
	}
	for name := range h {
		if key, ok := strings.CutPrefix(name, "X-Amz-Meta-"); ok {
			o.Headers.UserMeta[key] = headerText(h, name)
		}
	}
	for _, algorithm := range o.Checksum.Values() {
		if sum := h.Get("X-Amz-Checksum-" + string(algorithm)); sum != "" {
			if o.Checksum = algorithm; strings.HasPrefix(string(algorithm), "CRC") && !strings.Contains(sum, "-") {
				o.ChecksumType = types.ChecksumTypeFullObject
			}
		}
	}
	var found tagging
	if err := s.attribute(ctx, x, "tagging", &found); err != nil {
		return o, err
	}
	for _, tag := range slices.DeleteFunc(found.Tags, tag.reserved) {
		o.Headers.Tags[tag.Key] = tag.Value
	}
	if s.objectLock {
		o.Lock, err = s.lock(ctx, x)
	}
	return o, err
}

// attribute reads a subresource that may be unset. Headers are no substitute, because S3 silently omits those that the
// caller may not see.
func (s *source) attribute(ctx context.Context, x s3.ImportVersion, name string, into any) error {
	err := s.decode(ctx, x.Key, s.query(x, name), into)
	e, ok := errors.AsType[*sourceError](err)
	unset := []string{"NoSuchObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", "NoSuchTagSet"}
	if err == nil || ok && (slices.Contains(unset, e.Code) || e.status == http.StatusNotImplemented) {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

func (s *source) lock(ctx context.Context, x s3.ImportVersion) (lock fsm.ObjectLock, err error) {
	var found struct{ Mode, RetainUntilDate, Status string }
	for _, name := range []string{"retention", "legal-hold"} {
		if err := s.attribute(ctx, x, name, &found); err != nil {
			return lock, err
		}
	}
	lock.Hold = map[string]fsm.LegalHold{"ON": fsm.HoldOn, "OFF": fsm.HoldOff}[strings.ToUpper(found.Status)]
	if found.Mode == "" {
		return lock, nil
	}
	modes := map[string]fsm.LockMode{"GOVERNANCE": fsm.Governance, "COMPLIANCE": fsm.Compliance}
	until, err := time.Parse(time.RFC3339, found.RetainUntilDate)
	lock.Mode, lock.Until = modes[strings.ToUpper(found.Mode)], until.UnixMilli()
	if err != nil || lock.Mode == fsm.NoRetention {
		return lock, fmt.Errorf("invalid retention %q until %q", found.Mode, found.RetainUntilDate)
	}
	return lock, nil
}

// S3's limits for multipart uploads.
const (
	minPart  = 5 << 20
	maxPart  = 5 << 30
	maxParts = 10_000
)

// parts returns the sizes of the parts that reproduce a version's ETag. If the source does not tell them, it returns
// parts only for an object that is too large without.
func (s *source) parts(ctx context.Context, x s3.ImportVersion) (sizes []int64, err error) {
	_, suffix, _ := strings.Cut(x.Imported.ETag, "-")
	count, err := strconv.Atoi(suffix)
	if err != nil || count < 1 || count > maxParts {
		return evenParts(x.Size), nil
	}
	left := x.Size
	for n := 1; n < count; n++ {
		q := s.query(x)
		q.Set("partNumber", strconv.Itoa(n))
		resp, err := s.head(ctx, x.Key, q)
		if err != nil && severityOf(err) != failed {
			return nil, err
		}
		if err != nil || resp.StatusCode != http.StatusPartialContent ||
			resp.ContentLength < minPart || resp.ContentLength > min(left, maxPart) {
			return evenParts(x.Size), nil
		}
		sizes, left = append(sizes, resp.ContentLength), left-resp.ContentLength
	}
	if left > maxPart {
		return evenParts(x.Size), nil
	}
	return append(sizes, left), nil
}

func evenParts(size int64) (sizes []int64) {
	for left := size; size > maxPart && left > 0 && len(sizes) <= maxParts; left -= maxPart {
		sizes = append(sizes, min(left, maxPart))
	}
	return sizes
}
