package accesslog

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// A line has 26 fields with spaces between them, and "-" for a field without a value:
//
//	owner bucket [time] address requester request operation key "method URI protocol" status error sent size took first
//	"referer" "agent" version host-id signature cipher authentication host TLS access-point ACL-required
//
// Source: "Amazon S3 server access log format", Amazon S3 User Guide.
func line(owner fsm.AccountID, s *protocol.Served) string {
	c, tls := &s.Caller, ""
	if c.TLS != "" {
		tls = "TLSv" + c.TLS
	}
	return strings.Join([]string{
		owner.Canonical(), s.Bucket, s.Began.UTC().Format("[02/Jan/2006:15:04:05 -0700]"), text(c.SourceIP), requester(c), text(s.ID),
		operation(s), text(escape(s.Key)), quoted(s.Method + " " + masked(s.URI) + " " + s.Proto), strconv.Itoa(s.Status), text(s.Code),
		number(s.Sent), number(s.Size), number(max(1, s.Took.Milliseconds())), number(max(1, s.First.Milliseconds())),
		quoted(c.Referer), quoted(c.UserAgent), text(escape(s.Version)), text(s.ID), signature(c), text(s.Cipher), authentication(c), text(s.Host), text(tls),
		text(accessPoint(c)), "-",
	}, " ") + "\n"
}

// accessPoint returns the ARN of the access point by which the request has come, or "".
func accessPoint(c *principal.Caller) string {
	if c.Through == nil {
		return ""
	}
	return c.Through.ARN
}

// secrets are the query parameters by which a presigned URL lets everybody in who reads it.
var secrets = []string{"signature=", "x-amz-signature=", "x-amz-security-token="}

// masked replaces the values of secrets in a URI.
func masked(uri string) string {
	path, query, ok := strings.Cut(uri, "?")
	if !ok {
		return uri
	}
	parameters := strings.Split(query, "&")
	for i, p := range parameters {
		for _, name := range secrets {
			if len(p) > len(name) && strings.EqualFold(p[:len(name)], name) {
				parameters[i] = p[:len(name)] + "HIDDEN"
			}
		}
	}
	return path + "?" + strings.Join(parameters, "&")
}

func text(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func number(n int64) string {
	if n <= 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// quoted returns a field that may contain spaces. The client chooses its text, which therefore must not end the field or the line.
func quoted(s string) string {
	if s == "" {
		return `"-"`
	}
	var b strings.Builder
	b.WriteByte('"')
	for _, c := range []byte(s) {
		if c < ' ' || c == '"' || c == 0x7f {
			fmt.Fprintf(&b, "%%%02X", c)
			continue
		}
		b.WriteByte(c)
	}
	b.WriteByte('"')
	return b.String()
}

// escape encodes a key like a path in a URL.
func escape(s string) string {
	return strings.ReplaceAll(url.QueryEscape(s), "%2F", "/")
}

// requester returns the canonical id of a root user's account, and the ARN of any other caller.
func requester(c *principal.Caller) string {
	switch {
	case c.Account == "" || c.Anonymous:
		return "-"
	case c.Root && c.Session == nil:
		return fsm.AccountID(c.Account).Canonical()
	}
	return text(c.ARN)
}

func signature(c *principal.Caller) string {
	switch c.Signing.Version {
	case "":
		return "-"
	case "AWS":
		return "SigV2"
	}
	return "SigV4"
}

func authentication(c *principal.Caller) string {
	switch c.Signing.Place {
	case "REST-HEADER":
		return "AuthHeader"
	case "REST-QUERY-STRING":
		return "QueryString"
	}
	return "-"
}

// resources has the names of resources that do not follow from the name of the operation.
var resources = map[string]string{
	"PutObject": "OBJECT", "GetObject": "OBJECT", "HeadObject": "OBJECT", "DeleteObject": "OBJECT", "CopyObject": "OBJECT", "RenameObject": "OBJECT",
	"CreateBucket": "BUCKET", "HeadBucket": "BUCKET", "DeleteBucket": "BUCKET", "ListObjects": "BUCKET", "ListObjectsV2": "BUCKET",
	"ListObjectVersions": "BUCKETVERSIONS", "DeleteObjects": "MULTI_OBJECT_DELETE",
	"CreateMultipartUpload": "UPLOADS", "ListMultipartUploads": "UPLOADS", "UploadPart": "PART", "UploadPartCopy": "PART",
	"CompleteMultipartUpload": "UPLOAD", "AbortMultipartUpload": "UPLOAD", "ListParts": "UPLOAD",
	"GetBucketPolicy": "BUCKETPOLICY", "PutBucketPolicy": "BUCKETPOLICY", "DeleteBucketPolicy": "BUCKETPOLICY",
	"GetBucketLogging": "LOGGING_STATUS", "PutBucketLogging": "LOGGING_STATUS", "GetObjectAcl": "ACL", "PutObjectAcl": "ACL",
}

// operation returns for example REST.GET.OBJECT, REST.COPY.OBJECT or WEBSITE.GET.OBJECT.
func operation(s *protocol.Served) string {
	method := s.Method
	switch {
	case s.Site:
		return "WEBSITE." + method + ".OBJECT"
	case s.Op == "" && s.Key != "":
		return "REST." + method + ".OBJECT"
	case s.Op == "":
		return "REST." + method + ".BUCKET"
	case s.Op == "CopyObject" || s.Op == "UploadPartCopy":
		method = "COPY"
	case s.Op == "RenameObject":
		method = "RENAME"
	}
	if name := resources[s.Op]; name != "" {
		return "REST." + method + "." + name
	}
	name := s.Op
	for _, verb := range []string{"Get", "Put", "Delete", "List", "Create", "Update"} {
		name = strings.TrimPrefix(name, verb)
	}
	name = strings.TrimSuffix(strings.TrimPrefix(name, "Bucket"), "Configuration")
	var b strings.Builder
	for i, c := range name {
		if i > 0 && c >= 'A' && c <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteRune(c)
	}
	return "REST." + method + "." + strings.ToUpper(b.String())
}

// Batch is the text of one log object.
type Batch struct {
	Source, Target fsm.BucketName
	Grants         Grants
	Owner          fsm.AccountID // of both
	Key            string
	Text           []byte
}

// keyOf returns the key of a new log object. day is set if the key names the day of the requests instead of the delivery.
func (t *Target) keyOf(source fsm.BucketName, region, day, unique string, now time.Time) string {
	now = now.UTC()
	name := now.Format("2006-01-02-15-04-05-") + unique
	if !t.Partitioned {
		return t.Prefix + name
	}
	at := now
	if day != "" {
		name = day + "-00-00-00-" + unique
		if parsed, err := time.Parse(time.DateOnly, day); err == nil {
			at = parsed
		}
	}
	return t.Prefix + strings.Join([]string{string(t.Owner), region, string(source), at.Format("2006/01/02"), name}, "/")
}
