package fsm

import "strings"

// AccessPoint is another name for a bucket, with a policy of its own for requests by that name. It can belong to another account than
// the bucket.
type AccessPoint struct {
	Meta
	Account AccountID         `cbor:"1,keyasint"`
	Name    string            `cbor:"2,keyasint"`
	Bucket  BucketName        `cbor:"3,keyasint"`
	Born    uint64            `cbor:"4,keyasint"`           // Bucket.Born: a later bucket of that name has nothing to do with the access point
	Owner   AccountID         `cbor:"5,keyasint"`           // of the bucket
	Alias   string            `cbor:"6,keyasint"`           // takes the place of a bucket's name in requests
	VPC     VPCID             `cbor:"7,keyasint,omitempty"` // the only one that requests may come from
	Created int64             `cbor:"8,keyasint"`           // Unix ms
	Block   PublicAccessBlock `cbor:"9,keyasint"`
	Policy  BucketPolicy      `cbor:"10,keyasint"` // without a text there is none
	Tags    []Tag             `cbor:"11,keyasint,omitempty"`
}

// AccessPoints are keyed by AccessPointKey.
var AccessPoints = NewTable(Schema[string, AccessPoint]{
	Name: "access-point", Watch: watchAccessPoint,
	Indexes: []TableIndex[AccessPoint]{
		{ByBucket, func(x *AccessPoint) []string { return Under(x.Bucket) }},
		{ByName, func(x *AccessPoint) []string { return []string{x.Alias} }},
	},
})

// AccessPointKey returns the key of an access point, or with an empty name the prefix of an account's.
func AccessPointKey(account AccountID, name string) string { return Key(string(account), name) }

// Resource returns the ARN of the access point in a region.
func (p *AccessPoint) Resource(region string) string {
	return "arn:aws:s3:" + region + ":" + string(p.Account) + ":accesspoint/" + p.Name
}

// AccessPointAlias ends every alias of an access point, and no bucket's name.
const AccessPointAlias = "-s3alias"

// AccessPointCalled returns the access point that a request names where a bucket's name would be: by its alias, or by its name, a hyphen
// and the account, as clients make it of an ARN. ok is false for other names, and if the bucket is gone.
func AccessPointCalled(v *View, name string) (p AccessPoint, ok bool) {
	if strings.HasSuffix(name, AccessPointAlias) {
		for _, p = range AccessPoints.By(v, ByName, name) {
			ok = true
		}
	} else if short, account, is := cutAccount(name); is {
		p, ok = AccessPoints.Get(v, AccessPointKey(account, short))
	}
	if b, exists := Buckets.Get(v, p.Bucket); !exists || b.Born != p.Born {
		ok = false
	}
	return p, ok
}

// cutAccount splits "NAME-123456789012".
func cutAccount(name string) (short string, account AccountID, ok bool) {
	at := len(name) - 13
	if at < 1 || name[at] != '-' || !AccountID(name[at+1:]).Valid() {
		return "", "", false
	}
	return name[:at], AccountID(name[at+1:]), true
}

// MayCallAccessPoint reports whether a name in the place of a bucket's can be that of an access point. It reads no state.
func MayCallAccessPoint(name string) bool {
	_, _, ok := cutAccount(name)
	return ok || strings.HasSuffix(name, AccessPointAlias)
}

// HasAccessPoints reports whether the owner of a bucket has access points for it. Those of other accounts do not keep it from deleting
// the bucket, and those of a suspended account do not keep an operator from deleting all that it has.
func HasAccessPoints(v *View, bucket BucketName, owner AccountID) bool {
	if a, _ := AccountOf(v, owner); a.Suspended {
		return false
	}
	for _, p := range AccessPoints.By(v, ByBucket, string(bucket)) {
		if p.Account == owner {
			return true
		}
	}
	return false
}

// AccountBlocks have the restrictions on public access to all buckets and access points of an account.
var AccountBlocks = NewTable(Schema[AccountID, PublicAccessBlock]{Name: "account-public-access-block", Watch: watchAccountBlock})

// And returns the restrictions of both.
func (b PublicAccessBlock) And(other PublicAccessBlock) PublicAccessBlock {
	b.BlockACLs = b.BlockACLs || other.BlockACLs
	b.IgnoreACLs = b.IgnoreACLs || other.IgnoreACLs
	b.Policy = b.Policy || other.Policy
	b.Restrict = b.Restrict || other.Restrict
	return b
}

// BlockOf returns the restrictions on public access that a bucket has by itself and by its account.
func BlockOf(v *View, bucket BucketName, owner AccountID) PublicAccessBlock {
	own, _ := PublicAccessBlocks.Get(v, bucket)
	all, _ := AccountBlocks.Get(v, owner)
	return own.And(all)
}

func watchAccessPoint(w *Writer, _ string, old, now *AccessPoint) {
	p := Either(old, now)
	w.tellChange("aws.s3", "Access Point", p.Account, p.Resource(RegionMark), p.Name, changeOf(old, now))
}

func watchAccountBlock(w *Writer, account AccountID, old, now *PublicAccessBlock) {
	w.tellChange("aws.s3", "Account Public Access Block", account, "arn:aws:s3:::*", string(account), changeOf(old, now))
}
