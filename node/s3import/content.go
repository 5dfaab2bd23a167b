package s3import

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"hive/internal/supervise"
	"hive/s3"
)

var errSourceChanged = errors.New("changed at the source during the import: run the command again")

// download reads a version's content, and resumes after a broken connection.
type download struct {
	header         http.Header
	body           io.ReadCloser
	reopen         func(offset int64) (*http.Response, error)
	opened, offset int64 // where body started, and where it is
	size           int64
}

func (s *source) open(ctx context.Context, x s3.ImportVersion) (*download, error) {
	resp, err := s.get(ctx, x, 0)
	if err != nil {
		return nil, err
	}
	reopen := func(offset int64) (resp *http.Response, err error) {
		err = retry(ctx, func() (err error) { resp, err = s.get(ctx, x, offset); return err })
		return resp, err
	}
	return &download{header: resp.Header, body: resp.Body, reopen: reopen, size: x.Size}, nil
}

func (s *source) get(ctx context.Context, x s3.ImportVersion, offset int64) (*http.Response, error) {
	h := http.Header{"X-Amz-Checksum-Mode": {"ENABLED"}}
	if offset > 0 {
		h.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	resp, err := s.send(ctx, http.MethodGet, x.Key, s.query(x), h)
	if err != nil {
		return nil, err
	}
	if !sameETag(resp.Header, x) || resp.ContentLength >= 0 && resp.ContentLength != x.Size-offset {
		return nil, errors.Join(errSourceChanged, resp.Body.Close())
	}
	return resp, nil
}

func sameETag(h http.Header, x s3.ImportVersion) bool {
	return strings.Trim(h.Get("ETag"), `"`) == x.Imported.ETag
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if d.offset += int64(n); err == nil || d.offset >= d.size {
		return n, err
	}
	if d.offset == d.opened {
		return n, &problem{transient, fmt.Sprintf("the download from the source broke off: %v", err)}
	}
	resp, err := d.reopen(d.offset)
	if err != nil {
		return n, err
	}
	broken := d.body
	d.body, d.opened = resp.Body, d.offset
	return n, broken.Close()
}

func (d *download) Close() error { return d.body.Close() }

// copyWithETag copies an object's content and returns the ETag that it has without encryption.
func copyWithETag(w io.Writer, r io.Reader, o *s3.ImportObject) (string, error) {
	whole := md5.New()
	if o.Parts == nil {
		_, err := io.CopyN(io.MultiWriter(w, whole), r, o.Size)
		return hex.EncodeToString(whole.Sum(nil)), err
	}
	for _, size := range o.Parts {
		part := md5.New()
		if _, err := io.CopyN(io.MultiWriter(w, part), r, size); err != nil {
			return "", err
		}
		whole.Write(part.Sum(nil))
	}
	return fmt.Sprintf("%x-%d", whole.Sum(nil), len(o.Parts)), nil
}

// confirm verifies a download that no checksum has verified by the source's ETag. If that need not be an MD5 of the
// content, a second download must agree with the first.
func (s *source) confirm(ctx context.Context, o *s3.ImportObject, etag string) error {
	want := strings.ToLower(o.Imported.ETag)
	if etag == want {
		return nil
	}
	if sum, err := hex.DecodeString(want); err != nil || len(sum) != md5.Size || o.Encryption != "" || o.Parts != nil {
		again, err := s.open(ctx, o.ImportVersion)
		if err != nil {
			return err
		}
		defer again.Close()
		if want, err = copyWithETag(io.Discard, again, o); err != nil || want == etag {
			return err
		}
	}
	return fmt.Errorf("the download is corrupt: its MD5 is %s, expected %s", etag, want)
}

// copyVersion streams a version from the source to Hive, which records it only if the stream ends after verification.
func (b *bucket) copyVersion(ctx context.Context, x s3.ImportVersion) error {
	if x.Marker {
		_, err := b.send(ctx, "put", request{Object: s3.ImportObject{ImportVersion: x}}, http.NoBody)
		return err
	}
	parts, err := b.from.parts(ctx, x)
	if err != nil {
		return err
	}
	content, err := b.from.open(ctx, x)
	if err != nil {
		return err
	}
	defer content.Close()
	o, err := b.from.describe(ctx, x, content.header)
	if err != nil {
		return err
	}
	o.Parts = parts
	r, w := io.Pipe()
	upload := supervise.NewGroup()
	upload.Go(func() error {
		defer r.Close()
		_, err := b.send(ctx, "put", request{Object: o}, r)
		return err
	})
	sum, want := s3.NewChecksum(o.Checksum), content.header.Get("X-Amz-Checksum-"+string(o.Checksum))
	etag, err := copyWithETag(io.MultiWriter(w, sum, byteCounter{b.Importer}), content, &o)
	if err == nil && base64.StdEncoding.EncodeToString(sum.Sum(nil)) != want {
		err = b.from.confirm(ctx, &o, etag)
	}
	w.CloseWithError(err)
	if rejected := upload.Wait(); rejected != nil && (err == nil || errors.Is(err, io.ErrClosedPipe)) {
		return rejected
	}
	if err == nil {
		b.reportLosses(&o, etag, content.header)
	}
	return err
}

// reportLosses lists the attributes that a copied version has lost.
func (b *bucket) reportLosses(o *s3.ImportObject, etag string, h http.Header) {
	lost := func(reason string) {
		b.add(Finding{Bucket: b.name, Key: o.Key, Version: o.Imported.Version, Reason: reason})
	}
	switch {
	case o.Encryption == "aws:kms":
		lost("copied, but encrypted with the key aws/s3 and with a new ETag")
	case !strings.EqualFold(etag, o.Imported.ETag):
		lost("copied, but with a new ETag: the source's cannot be computed from the content")
	}
	if class := h.Get("X-Amz-Storage-Class"); !s3.IsStorageClass(o.Class) || class != string(o.Class) {
		lost("copied, but in the storage class STANDARD instead of " + class)
	}
	if h.Get("X-Amz-Missing-Meta") != "" || h.Get("Expires") != "" && o.Headers.Expires == 0 {
		lost("copied, but without metadata that is not valid in HTTP")
	}
}

type byteCounter struct{ *Importer }

func (c byteCounter) Write(p []byte) (int, error) {
	c.count(func(r *Result) { r.Bytes += int64(len(p)) })
	return len(p), nil
}

// compare reads a version from both sides.
func (b *bucket) compare(ctx context.Context, x s3.ImportVersion) error {
	here, err := b.send(ctx, "hash", request{Object: s3.ImportObject{ImportVersion: x}}, http.NoBody)
	if err != nil {
		return err
	}
	content, err := b.from.open(ctx, x)
	if err != nil {
		return err
	}
	defer content.Close()
	sum := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(sum, byteCounter{b.Importer}), content, x.Size); err != nil {
		return err
	}
	if !bytes.Equal(sum.Sum(nil), here.SHA256) {
		return errors.New("the content in Hive differs from the source's")
	}
	return nil
}
