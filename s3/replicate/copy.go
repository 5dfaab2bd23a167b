package replicate

import (
	"context"
	"crypto/md5" //nolint:gosec // S3 checks documents with it
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/api/s3api"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/s3"
)

// documents writes the bodies of requests.
var documents = s3api.API()

// copying is the work on one copy.
type copying struct {
	*Client
	o    *s3.Original
	pace func(bytes int) error // waits until they may be sent
}

// make makes the copy, or changes what it lacks. It returns the version id that the copy has.
func (x copying) make(ctx context.Context) (version string, err error) {
	version, due := x.o.Copy.Version, x.o.Copy.Due
	if due&fsm.DueObject != 0 {
		switch {
		case x.o.Marker:
			return x.mark(ctx)
		default:
			version, err = x.object(ctx)
			var refusal *Refusal
			if errors.As(err, &refusal) && refusal.Code == "InvalidStorageClass" && x.o.Rule.Class == "" && x.o.Class != "" {
				x.o.Class = "" // the destination has no such class, and the rule asks for none
				version, err = x.object(ctx)
			}
		}
		if x.o.Grants != nil { // the new object has its tags and its lock already, but not its list
			due |= fsm.DueACL
		}
	}
	for _, change := range []struct {
		due fsm.ReplicaDue
		do  func(ctx context.Context, version string) error
	}{{fsm.DueTags, x.tag}, {fsm.DueACL, x.list}, {fsm.DueLock, x.lock}} {
		if err == nil && due&change.due != 0 {
			err = change.do(ctx, version)
		}
	}
	var refusal *Refusal
	if errors.As(err, &refusal) && (refusal.Code == "NoSuchVersion" || refusal.Code == "NoSuchKey" && x.o.Copy.Due&fsm.DueObject == 0) {
		return version, nil // somebody has removed the copy: it stays removed
	}
	return version, err
}

func (x copying) object(ctx context.Context) (version string, err error) {
	if x.o.Upload != "" {
		return x.assemble(ctx)
	}
	return x.put(ctx)
}

// original returns the headers that tell another Hive which version the copy has.
func (x copying) original() http.Header {
	h := http.Header{}
	h.Set(principal.ReplicaVersionHeader, string(x.o.ReplicaID()))
	h.Set(principal.ReplicaModifiedHeader, strconv.FormatInt(x.o.Modified, 10))
	if x.o.Rule.Owned {
		h.Set(principal.ReplicaOwnerHeader, "Destination")
	}
	return h
}

func (x copying) described() http.Header {
	h := x.original()
	maps.Copy(h, x.o.Headers())
	return h
}

func versionIn(h http.Header) string {
	if version := h.Get("X-Amz-Version-Id"); version != "" {
		return version
	}
	return fsm.NullVersion
}

// put copies an object with one request.
func (x copying) put(ctx context.Context) (string, error) {
	h := x.described()
	if sum, ok := x.o.PlainMD5(x.o.MD5); ok {
		h.Set("Content-MD5", sum)
	}
	if name, sum := x.o.Checksum(x.o.Sum); name != "" {
		h.Set("X-Amz-Checksum-"+name, sum)
	}
	answer, _, err := x.stream(ctx, request{method: http.MethodPut, key: x.o.Key, header: h, size: x.o.Size}, 0)
	if err != nil {
		return "", err
	}
	return versionIn(answer), nil
}

// stream sends a range of the original's bytes, from off on.
func (x copying) stream(ctx context.Context, r request, off int64) (http.Header, []byte, error) {
	body, err := x.o.Open(ctx, off, r.size)
	if err != nil {
		return nil, nil, fmt.Errorf("read the source object: %w", err)
	}
	from := &source{Reader: body, pace: x.pace}
	r.stream = from
	h, answer, err := x.send(ctx, r)
	closed := body.Close()
	if from.err != nil {
		return nil, nil, fmt.Errorf("read the source object: %w", from.err)
	}
	return h, answer, errors.Join(err, closed)
}

// source remembers the error of a reader, which a client would report as its own, and reads no faster than permitted.
type source struct {
	io.Reader
	pace func(bytes int) error
	err  error
}

// mostAtOnce is small enough for an even flow at low rates.
const mostAtOnce = 64 << 10

func (s *source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p[:min(len(p), mostAtOnce)])
	if n > 0 && err == nil {
		err = s.pace(n)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// assemble copies an object with the parts that it was uploaded in, so that it keeps its entity tag.
func (x copying) assemble(ctx context.Context) (version string, err error) {
	h := x.described()
	name, _ := x.o.Checksum(x.o.Sum)
	if name != "" {
		h.Set("X-Amz-Checksum-Algorithm", name)
		h.Set("X-Amz-Checksum-Type", map[bool]string{true: "COMPOSITE", false: "FULL_OBJECT"}[x.o.Sum.Composite])
	}
	_, body, err := x.send(ctx, request{method: http.MethodPost, key: x.o.Key, query: url.Values{"uploads": {""}}, header: h})
	if err != nil {
		return "", err
	}
	var begun struct{ UploadId string }
	if err := xml.Unmarshal(body, &begun); err != nil || begun.UploadId == "" {
		return "", fmt.Errorf("the destination did not create a multipart upload: %q", body)
	}
	id := url.Values{"uploadId": {begun.UploadId}}
	defer func() {
		if err != nil { // the destination keeps the parts otherwise, which cost room
			_, _, abort := x.send(context.WithoutCancel(ctx), request{method: http.MethodDelete, key: x.o.Key, query: id, header: x.original()})
			err = errors.Join(err, abort)
		}
	}()
	done, off := types.CompletedMultipartUpload{}, int64(0)
	for i, p := range x.o.Parts {
		part, err := x.part(ctx, begun.UploadId, i+1, off, p)
		if err != nil {
			return "", err
		}
		done.Parts, off = append(done.Parts, part), off+p.Size
	}
	text, err := documents.Document("CompleteMultipartUpload", &sdk.CompleteMultipartUploadInput{MultipartUpload: &done})
	if err != nil {
		return "", err
	}
	answer, _, err := x.send(ctx, request{method: http.MethodPost, key: x.o.Key, query: id, header: x.original(), text: text})
	if err != nil {
		return "", err
	}
	return versionIn(answer), nil
}

func (x copying) part(ctx context.Context, upload string, number int, off int64, p fsm.Part) (out types.CompletedPart, err error) {
	h := x.original()
	if sum, ok := x.o.PlainMD5(p.MD5); ok {
		h.Set("Content-MD5", sum)
	}
	out.PartNumber = aws.Int32(int32(number)) //nolint:gosec // at most 10000
	if name, sum := x.o.Checksum(p.Sum); name != "" {
		h.Set("X-Amz-Checksum-"+name, sum)
		for algorithm, to := range map[string]**string{
			"CRC32": &out.ChecksumCRC32, "CRC32C": &out.ChecksumCRC32C, "CRC64NVME": &out.ChecksumCRC64NVME, "SHA1": &out.ChecksumSHA1, "SHA256": &out.ChecksumSHA256,
			"SHA512": &out.ChecksumSHA512, "MD5": &out.ChecksumMD5, "XXHASH64": &out.ChecksumXXHASH64, "XXHASH3": &out.ChecksumXXHASH3, "XXHASH128": &out.ChecksumXXHASH128,
		} {
			if algorithm == name {
				*to = &sum
			}
		}
	}
	query := url.Values{"uploadId": {upload}, "partNumber": {strconv.Itoa(number)}}
	answer, _, err := x.stream(ctx, request{method: http.MethodPut, key: x.o.Key, query: query, header: h, size: p.Size}, off)
	out.ETag = aws.String(answer.Get("ETag"))
	return out, err
}

// mark adds a delete marker.
func (x copying) mark(ctx context.Context) (string, error) {
	answer, _, err := x.send(ctx, request{method: http.MethodDelete, key: x.o.Key, header: x.original()})
	if err != nil {
		return "", err
	}
	return versionIn(answer), nil
}

// change sends a document about a part of a copy, such as its tags.
func (x copying) change(ctx context.Context, version, part, operation string, input any) error {
	text, err := documents.Document(operation, input)
	if err != nil {
		return err
	}
	sum := md5.Sum([]byte(text)) //nolint:gosec // S3 asks for it
	send := func(bypass bool) error {
		h := x.original()
		h.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
		if bypass {
			h.Set("X-Amz-Bypass-Governance-Retention", "true")
		}
		_, _, err := x.send(ctx, request{method: http.MethodPut, key: x.o.Key, query: url.Values{part: {""}, "versionId": {version}}, header: h, text: text})
		return err
	}
	var refusal *Refusal
	if err = send(false); part == "retention" && errors.As(err, &refusal) && refusal.Code == "AccessDenied" {
		err = send(true) // it needs one more permission to end a retention early
	}
	return err
}

func (x copying) tag(ctx context.Context, version string) error {
	set := []types.Tag{}
	for k, v := range x.o.Tags {
		set = append(set, types.Tag{Key: aws.String(k), Value: aws.String(v)})
	}
	return x.change(ctx, version, "tagging", "PutObjectTagging", &sdk.PutObjectTaggingInput{Tagging: &types.Tagging{TagSet: set}})
}

// list copies the access control list, unless the bucket of the copy has none.
func (x copying) list(ctx context.Context, version string) error {
	h, ok := x.o.GrantHeaders(x.Here)
	if x.o.Rule.Owned || !ok {
		return nil
	}
	maps.Copy(h, x.original())
	_, _, err := x.send(ctx, request{method: http.MethodPut, key: x.o.Key, query: url.Values{"acl": {""}, "versionId": {version}}, header: h})
	var refusal *Refusal
	if errors.As(err, &refusal) && refusal.Code == "AccessControlListNotSupported" {
		return nil
	}
	return err
}

// lock copies the retention and the legal hold. An original without either may have lost them, or never have had any: then the
// destination need not have object lock.
func (x copying) lock(ctx context.Context, version string) error {
	hold, retention := x.o.Locks()
	if hold != nil {
		if err := x.change(ctx, version, "legal-hold", "PutObjectLegalHold", &sdk.PutObjectLegalHoldInput{LegalHold: hold}); err != nil {
			return err
		}
	}
	if retention == nil {
		return nil
	}
	err := x.change(ctx, version, "retention", "PutObjectRetention", &sdk.PutObjectRetentionInput{Retention: retention})
	var refusal *Refusal
	if x.o.Lock == (fsm.ObjectLock{}) && errors.As(err, &refusal) && refusal.Code == "InvalidRequest" {
		return nil
	}
	return err
}
