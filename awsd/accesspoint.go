package awsd

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// A request names an access point of S3 in three ways in the place of a bucket:
//
//	ALIAS                                            as any bucket
//	NAME-ACCOUNT.s3.DOMAIN                           what clients make of the ARN when they have an endpoint
//	NAME-ACCOUNT.s3-accesspoint.REGION.DOMAIN        what they make of it without one
//
// From openPoints on, the request names the bucket, and its caller has the access point.

// byPoint lists the operations that access points offer. Source: "Access point compatibility", Amazon S3 User Guide.
var byPoint = strings.Fields(`
AbortMultipartUpload CompleteMultipartUpload CopyObject CreateMultipartUpload DeleteObject DeleteObjectTagging DeleteObjects GetBucketAcl
GetBucketCors GetBucketLocation GetBucketNotificationConfiguration GetBucketPolicy GetObject GetObjectAcl GetObjectAttributes
GetObjectLegalHold GetObjectRetention GetObjectTagging HeadBucket HeadObject ListMultipartUploads ListObjectVersions ListObjects
ListObjectsV2 ListParts PutObject PutObjectAcl PutObjectLegalHold PutObjectRetention PutObjectTagging RestoreObject UploadPart
UploadPartCopy UpdateObjectEncryption`)

// offered refuses an operation by an access point that access points do not offer.
func offered(c *principal.Caller, op string) error {
	switch {
	case c.Through == nil, slices.Contains(byPoint, op):
		return nil
	case op == "CreateBucket":
		return protocol.Errorf(http.StatusConflict, "BucketAlreadyExists", "The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.")
	}
	return protocol.Errorf(http.StatusMethodNotAllowed, "MethodNotAllowed", "The specified method is not allowed against this resource.")
}

// pointBelow returns what is before ".s3-accesspoint." in a host if one of the domains is behind it, with or without a region.
func pointBelow(point, rest string, domains []string) string {
	for _, domain := range domains {
		if below := strings.TrimPrefix(domain, "s3."); rest == below || strings.HasSuffix(rest, "."+below) {
			return point
		}
	}
	return ""
}

// point returns the access point of a name, or nil. Most buckets' names cannot be one, which costs a look at the end of the name.
func (s *Service) point(name string) *principal.AccessPoint {
	if s.AccessPoint == nil {
		return nil
	}
	return s.AccessPoint(name)
}

// openPoints puts the bucket of an access point in its place, in the path and in the source of a copy.
func (x *exchange) openPoints(r *http.Request) error {
	if x.service.AccessPoint == nil {
		return nil
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if p := x.service.AccessPoint(name); p != nil {
		u := *r.URL
		_, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
		u.RawPath = "/" + p.Bucket + "/" + rest
		u.Path, _ = url.PathUnescape(u.RawPath) // it was unescaped before
		r.URL, x.caller.Through = &u, p
	} else if err := noPoint(r.Host, name); err != nil {
		return err
	}
	const header = "X-Amz-Copy-Source"
	source := r.Header.Get(header)
	if source == "" {
		return nil
	}
	name, key := copied(source, x.Region)
	if p := x.service.AccessPoint(name); p != nil {
		r.Header = r.Header.Clone()
		r.Header.Set(header, "/"+p.Bucket+"/"+key)
		x.caller.Source = p
	}
	return nil
}

// noPoint returns the refusal of a name that can only be that of an access point.
func noPoint(host, name string) error {
	switch {
	case strings.HasSuffix(name, "-s3alias"):
		return protocol.Errorf(http.StatusBadRequest, "InvalidAccessPointAliasError", "The specified access point alias name is not valid.")
	case strings.Contains(host, ".s3-accesspoint."):
		return protocol.Errorf(http.StatusNotFound, "NoSuchAccessPoint", "The specified accesspoint does not exist")
	}
	return nil
}

// copied splits the source of a copy into what has the object and the key, which stays escaped. An ARN of an access point,
// arn:aws:s3:REGION:ACCOUNT:accesspoint/NAME/object/KEY, becomes NAME-ACCOUNT.
func copied(source, region string) (name, key string) {
	source = strings.TrimPrefix(source, "/")
	for _, slash := range []string{"/", "%2F", "%2f"} {
		before, after, ok := strings.Cut(source, slash+"object"+slash)
		arn, err := url.PathUnescape(before)
		parts := strings.SplitN(arn, ":", 6)
		if !ok || err != nil || len(parts) < 6 || parts[0] != "arn" || parts[3] != region {
			continue
		}
		if point, is := strings.CutPrefix(parts[5], "accesspoint/"); is {
			return point + "-" + parts[4], after
		}
	}
	name, key, _ = strings.Cut(source, "/")
	return name, key
}
