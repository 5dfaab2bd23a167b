package s3

import (
	"encoding/base64"
	"errors"
	"maps"
	"mime"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

const (
	maxUserMeta    = 2 << 10
	maxTags        = 10 // tags of an object
	maxBucketTags  = fsm.MaxResourceTags
	maxTagKey      = 128 // characters
	maxTagValue    = 256
	defaultContent = "binary/octet-stream"
)

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// wishes are options for a new object that are refused rather than ignored if Hive does not support them.
type wishes struct {
	storage types.StorageClass
	offset  *int64
}

func (w wishes) check() error {
	if err := checkClass(w.storage); err != nil {
		return err
	}
	switch {
	case w.offset != nil:
		return notImplemented.says("Appending to objects is not supported.")
	}
	return nil
}

// given has the headers of a request that are stored with an object.
type given struct {
	contentType, cacheControl, disposition, encoding, language, redirect *string

	expires *time.Time
	meta    map[string]string
	tagging *string
}

func (g given) headers() (fsm.ObjectHeaders, error) {
	h := fsm.ObjectHeaders{
		ContentType: aws.ToString(g.contentType), CacheControl: aws.ToString(g.cacheControl),
		ContentDisposition: aws.ToString(g.disposition), ContentLanguage: aws.ToString(g.language),
		ContentEncoding: storedEncoding(aws.ToString(g.encoding)), Redirect: aws.ToString(g.redirect),
	}
	if g.expires != nil {
		h.Expires = g.expires.Unix()
	}
	var err error
	if h.UserMeta, err = userMeta(g.meta); err != nil {
		return h, err
	}
	h.Tags, err = tagsOfHeader(aws.ToString(g.tagging))
	return h, err
}

// storedEncoding returns a Content-Encoding without aws-chunked, which only describes the transfer.
func storedEncoding(header string) string {
	if !strings.Contains(header, "aws-chunked") {
		return header
	}
	var kept []string
	for part := range strings.SplitSeq(header, ",") {
		if part = strings.TrimSpace(part); part != "aws-chunked" && part != "" {
			kept = append(kept, part)
		}
	}
	return strings.Join(kept, ",")
}

// mailSafe returns user metadata as S3 sends it. Values with other than US-ASCII characters are encoded words (RFC 2047),
// because a header has no character set. Source: "Working with object metadata", Amazon S3 User Guide.
func mailSafe(meta map[string]string) map[string]string {
	var out map[string]string
	for k, v := range meta {
		if !strings.ContainsFunc(v, func(r rune) bool { return r >= utf8.RuneSelf }) {
			continue
		}
		if out == nil {
			out = maps.Clone(meta)
		}
		out[k] = "=?UTF-8?B?" + base64.StdEncoding.EncodeToString([]byte(v)) + "?="
	}
	if out == nil {
		return meta
	}
	return out
}

// userMeta returns the metadata to store. It decodes encoded words.
func userMeta(in map[string]string) (map[string]string, error) {
	if len(in) == 0 {
		return nil, nil
	}
	size, out := 0, make(map[string]string, len(in))
	for k, v := range in {
		if strings.Contains(v, "=?") {
			if text, err := new(mime.WordDecoder).DecodeHeader(v); err == nil {
				v = text
			}
		}
		size += len(k) + len(v)
		out[strings.ToLower(k)] = v
	}
	if size > maxUserMeta {
		return nil, metadataTooLarge.with("Size", strconv.Itoa(size), "MaxSizeAllowed", strconv.Itoa(maxUserMeta))
	}
	return out, nil
}

func tagsOfHeader(header string) (map[string]string, error) {
	if header == "" {
		return nil, nil
	}
	query, err := url.ParseQuery(header)
	var set []types.Tag
	for k, values := range query {
		if len(values) > 1 || !tagText(k) || !tagText(values[0]) {
			err = errTagHeader
		}
		set = append(set, types.Tag{Key: aws.String(k), Value: aws.String(values[0])})
	}
	if err != nil {
		return nil, invalidArgument.says("The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.",
			"ArgumentName", "x-amz-tagging", "ArgumentValue", header)
	}
	return objectTags(set)
}

var errTagHeader = errors.New("duplicate tag or invalid characters")

// tagText reports whether a text contains only the characters that tags may have: letters, numbers, spaces and a few
// signs.
func tagText(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsNumber(r) && !unicode.In(r, unicode.Z) && !strings.ContainsRune("_.:/=+-@", r)
	})
}

// objectTags checks the tags of an object. Source: "Categorizing your objects using tags", Amazon S3 User Guide.
func objectTags(set []types.Tag) (map[string]string, error) {
	if len(set) > maxTags {
		return nil, badRequest.with()
	}
	return tagsOf(set)
}

// bucketTags checks the tags of a bucket. Source: "PutBucketTagging", Amazon S3 API Reference.
func bucketTags(set []types.Tag) ([]fsm.Tag, error) {
	if len(set) > maxBucketTags {
		return nil, badRequest.says("Bucket tag count cannot be greater than 50")
	}
	tags, err := tagsOf(set)
	var out []fsm.Tag
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		out = append(out, fsm.Tag{Key: k, Value: tags[k]})
	}
	return out, err
}

// tagsOf checks a set of tags.
func tagsOf(set []types.Tag) (map[string]string, error) {
	out := make(map[string]string, len(set))
	for _, tag := range set {
		if tag.Key == nil || tag.Value == nil {
			return nil, malformedXML.with()
		}
		k, v := *tag.Key, *tag.Value
		if _, twice := out[k]; twice {
			return nil, invalidTag.says("Cannot provide multiple Tags with the same key", "TagKey", k)
		}
		if strings.HasPrefix(k, "aws:") {
			return nil, invalidTag.says("Your TagKey cannot be prefixed with aws:", "TagKey", k)
		}
		if k == "" || utf8.RuneCountInString(k) > maxTagKey || !tagText(k) {
			return nil, invalidTag.says("The TagKey you have provided is invalid", "TagKey", k)
		}
		if utf8.RuneCountInString(v) > maxTagValue || !tagText(v) {
			return nil, invalidTag.says("The TagValue you have provided is invalid", "TagKey", k, "TagValue", v)
		}
		out[k] = v
	}
	return out, nil
}

// conditions returns the If-Match and If-None-Match conditions of a write.
func conditions(ifMatch, ifNoneMatch *string) (fsm.Precondition, error) {
	var p fsm.Precondition
	switch tag := unquoted(aws.ToString(ifMatch)); {
	case tag != "" && aws.ToString(ifNoneMatch) != "":
		return p, notImplemented.with("Header", "If-Match,If-None-Match", "additionalMessage", "Multiple conditional request headers present in the request")
	case tag == "*":
		return p, notImplemented.with("Header", "If-Match", "additionalMessage", "We don't accept the provided value of If-Match header for this API")
	}
	if tag := aws.ToString(ifNoneMatch); tag != "" {
		if tag != "*" {
			return p, notImplemented.with("Header", "If-None-Match", "additionalMessage", "We don't accept the provided value of If-None-Match header for this API")
		}
		p.Absent = true
	}
	p.ETag = unquoted(aws.ToString(ifMatch))
	return p, nil
}

func conditionName(p fsm.Precondition) string {
	if p.Absent {
		return "If-None-Match"
	}
	return "If-Match"
}

func quoted(etag string) *string {
	etag = `"` + etag + `"`
	return &etag
}

func unquoted(etag string) string {
	etag = strings.TrimPrefix(strings.TrimSpace(etag), "W/")
	if len(etag) >= 2 && etag[0] == '"' && etag[len(etag)-1] == '"' {
		etag = etag[1 : len(etag)-1]
	}
	return etag
}
