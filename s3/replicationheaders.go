package s3

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

// This file describes an Original as the headers of requests that copy it.

// ReplicaID returns the version id that copies in other buckets of Hive have. An object that is older than its bucket's versioning
// has none, so it gets one that is always the same.
func (o *Original) ReplicaID() fsm.VersionID {
	if o.Version != "" {
		return o.Version
	}
	sum := sha256.Sum256([]byte(string(o.Bucket) + "\x00" + o.Key + "\x00" + o.ETag()))
	return fsm.NewVersionID(uint64(o.Modified)*uint64(time.Millisecond), [12]byte(sum[:12])) //nolint:gosec // after 1970
}

// Headers returns what a new copy gets beside its bytes, except for checksums and its access control list.
func (o *Original) Headers() http.Header {
	h := http.Header{}
	set := func(name, value string) {
		if value != "" {
			h.Set(name, value)
		}
	}
	set("Content-Type", o.ContentType)
	set("Cache-Control", o.CacheControl)
	set("Content-Disposition", o.ContentDisposition)
	set("Content-Encoding", o.ContentEncoding)
	set("Content-Language", o.ContentLanguage)
	set("X-Amz-Website-Redirect-Location", o.Redirect)
	if o.Expires != 0 {
		h.Set("Expires", time.Unix(o.Expires, 0).UTC().Format(http.TimeFormat))
	}
	for k, v := range mailSafe(o.UserMeta) {
		h.Set("X-Amz-Meta-"+k, v)
	}
	tags := url.Values{}
	for k, v := range o.Tags {
		tags.Set(k, v)
	}
	set("X-Amz-Tagging", tags.Encode())
	class := o.Rule.Class
	if class == "" {
		class = o.Class
	}
	set("X-Amz-Storage-Class", class)
	if o.Crypt != nil {
		h.Set("X-Amz-Server-Side-Encryption", string(types.ServerSideEncryptionAes256))
		if o.Crypt.Kind == fsm.SSEKMS {
			h.Set("X-Amz-Server-Side-Encryption", string(types.ServerSideEncryptionAwsKms))
			set("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", o.Rule.KMSKey)
			set("X-Amz-Server-Side-Encryption-Context", o.Crypt.Context)
		}
	}
	lock := shownLock(o.Lock)
	set("X-Amz-Object-Lock-Legal-Hold", string(lock.hold))
	if lock.until != nil && o.retained() {
		h.Set("X-Amz-Object-Lock-Mode", string(lock.mode))
		h.Set("X-Amz-Object-Lock-Retain-Until-Date", lock.until.Format(time.RFC3339Nano))
	}
	return h
}

func (o *Original) retained() bool { return o.Lock.Until > o.service.now() }

// PlainMD5 returns the value of Content-MD5 for an object or a part whose record has this MD5, and whether it is one: with some
// encryptions it is another hash.
func (o *Original) PlainMD5(sum []byte) (string, bool) {
	return base64.StdEncoding.EncodeToString(sum), o.Crypt == nil || o.Crypt.Kind == fsm.SSES3
}

// Checksum returns the name of a checksum's algorithm in headers, or "" if there is none, and the checksum. CRC64NVME is left to the
// copy's service: S3 computes it for what comes without a checksum, and other services may not know it.
func (o *Original) Checksum(sum fsm.Checksum) (name, value string) {
	a := algorithmOf(sum.Alg)
	if a == nil || a == defaultSum {
		return "", ""
	}
	return strings.ToUpper(a.suffix), base64.StdEncoding.EncodeToString(sum.Sum)
}

// GrantHeaders returns the access control list as headers. here tells that the copy's service knows the same accounts. Elsewhere
// only a list can be copied that has a name. It returns false if the list cannot be copied.
func (o *Original) GrantHeaders(here bool) (http.Header, bool) {
	owner := o.Owner
	if owner == "" {
		owner = o.answer.gate.Owner
	}
	p := parties{owner: owner, bucket: owner}
	for _, name := range []types.ObjectCannedACL{
		types.ObjectCannedACLPrivate, types.ObjectCannedACLPublicRead, types.ObjectCannedACLPublicReadWrite, types.ObjectCannedACLAuthenticatedRead,
	} {
		if acl, err := canned(string(name), p); err == nil && slices.Equal(acl, o.Grants) {
			return http.Header{"X-Amz-Acl": {string(name)}}, true
		}
	}
	h := http.Header{}
	for _, g := range o.Grants {
		to := `id="` + g.To + `"`
		if uri := groups[g.To]; uri != "" {
			to = `uri="` + uri + `"`
		}
		for i, x := range permissions {
			if x.right == g.May {
				name := [5]string{"Read", "Write", "Read-Acp", "Write-Acp", "Full-Control"}[i]
				h.Add("X-Amz-Grant-"+name, to)
			}
		}
	}
	return h, here && len(h) > 0
}

// Locks returns the legal hold and the retention for requests that change them. The hold is nil if there never was one, and the
// retention is nil if it has ended.
func (o *Original) Locks() (*types.ObjectLockLegalHold, *types.ObjectLockRetention) {
	lock := shownLock(o.Lock)
	var hold *types.ObjectLockLegalHold
	if lock.hold != "" {
		hold = &types.ObjectLockLegalHold{Status: lock.hold}
	}
	if lock.until == nil {
		return hold, &types.ObjectLockRetention{}
	}
	if !o.retained() {
		return hold, nil
	}
	return hold, &types.ObjectLockRetention{Mode: types.ObjectLockRetentionMode(lock.mode), RetainUntilDate: aws.Time(*lock.until)}
}
