package access

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// stranger is the denial for anonymous callers. It gives no details.
func stranger() error {
	return protocol.Errorf(http.StatusForbidden, CodeDenied, "Access Denied")
}

// ReadBucketPolicy parses and checks a policy that an account sets on its bucket. Errors: *policy.MalformedError.
func ReadBucketPolicy(v *fsm.View, owner fsm.AccountID, bucket fsm.BucketName, text string) (fsm.BucketPolicy, error) {
	doc, err := policy.Parse([]byte(text), policy.Resource)
	if err != nil {
		return fsm.BucketPolicy{}, err
	}
	if other := doc.Outside(string(bucket)); other != "" {
		return fsm.BucketPolicy{}, &policy.MalformedError{Message: "Policy has invalid resource", Detail: other}
	}
	trusted, unknown := NamedPrincipals(v, doc)
	if unknown != "" {
		return fsm.BucketPolicy{}, &policy.MalformedError{Message: "Invalid principal in policy", Detail: unknown}
	}
	return fsm.BucketPolicy{Owner: owner, Text: text, Trusted: trusted, Public: doc.Public()}, nil
}

// bucketPolicy is the policy of a bucket, and for callers of other accounts also its access control list.
type bucketPolicy struct {
	name    fsm.BucketName
	owner   fsm.AccountID
	doc     *policy.Document // nil without a policy
	closed  bool             // the public access block admits only callers of the bucket's account
	access  fsm.BucketAccess
	ignores bool // the public access block ignores public grants of access control lists
}

// readBuckets reads the policies of the buckets in a question. It calls ReadIndex for anonymous callers, because Keys.Lookup has
// not done so for them.
func (a *Authorizer) readBuckets(ctx context.Context, ask *question) error {
	if ask.caller.Anonymous {
		if err := a.group.ReadIndex(ctx); err != nil {
			return err
		}
	}
	return a.group.View(func(v *fsm.View) error {
		last := fsm.BucketName("")
		for _, n := range ask.need {
			name := bucketOf(n.Resource)
			if name == last || n.Action == "s3:CreateBucket" {
				continue // DeleteObjects needs a thousand permissions on one bucket. CreateBucket does not concern the existing bucket of that name.
			}
			last = name
			var bucket bucketPolicy
			if !ownBucket(ask.caller, n) {
				bucket.readACL(v, name)
			}
			if have, ok := fsm.BucketPolicies.Get(v, name); ok {
				doc, err := a.docs.parse(have.Now(v), policy.Resource)
				if err != nil {
					return err
				}
				bucket.name, bucket.owner, bucket.doc, bucket.closed = name, have.Owner, doc, have.Public && fsm.BlockOf(v, name, have.Owner).Restrict
			}
			if bucket.name == "" || n.SameAccount && string(bucket.owner) != ask.caller.Account {
				continue
			}
			if ask.buckets == nil {
				ask.buckets = map[fsm.BucketName]bucketPolicy{}
			}
			ask.buckets[name] = bucket
		}
		return nil
	})
}

// ownBucket reports whether a permission is about a bucket that is known to be of the caller's account.
func ownBucket(c *principal.Caller, n protocol.Access) bool {
	owner := n.Context["aws:resourceaccount"]
	return !c.Anonymous && len(owner) == 1 && owner[0] == c.Account
}

// withObjectTags adds the tags of an object, or of the version that the request names, to its condition keys.
func (a *Authorizer) withObjectTags(ctx context.Context, arn string, keys map[string][]string) (map[string][]string, error) {
	bucket := string(bucketOf(arn))
	version := strings.Join(keys["s3:versionid"], "") // a request names one at most
	tags, err := a.ObjectTags(ctx, bucket, strings.TrimPrefix(arn, bucketARN+bucket+"/"), version)
	if err != nil {
		return nil, fmt.Errorf("read an object's tags: %w", err)
	}
	out := maps.Clone(keys)
	if out == nil {
		out = map[string][]string{}
	}
	for key, value := range tags {
		out["s3:existingobjecttag/"+strings.ToLower(key)] = []string{value}
	}
	return out, nil
}

// bucketARN is the prefix of the ARNs of buckets and objects.
const bucketARN = "arn:aws:s3:::"

// bucketOf returns the bucket in the ARN of a bucket or object.
func bucketOf(arn string) fsm.BucketName {
	path, _ := strings.CutPrefix(arn, bucketARN)
	name, _, _ := strings.Cut(path, "/")
	return fsm.BucketName(name)
}

// weigh adds the policy of the request's bucket, if there is one, to the caller's policies.
func (ask *question) weigh(have *Standing, r *policy.Request) bucketPolicy {
	bucket, ok := ask.buckets[bucketOf(r.Resource)]
	have.Policies.Resource, have.Policies.ResourceAccount = nil, ""
	if !ok {
		return bucket
	}
	have.Policies.ResourceAccount = string(bucket.owner)
	if bucket.doc != nil && (!bucket.closed || ask.caller.Account == string(bucket.owner)) {
		have.Policies.Resource = []*policy.Document{bucket.doc}
		r.Canonical = fsm.AccountID(ask.caller.Account).Canonical()
	}
	return bucket
}

// letIn records in the caller that the policy or the access control list of another account's bucket has admitted it.
func (ask *question) letIn(bucket bucketPolicy) {
	c := ask.caller
	if bucket.name == "" || string(bucket.owner) == c.Account {
		return
	}
	if c.Guest == nil {
		c.Guest = map[string]string{}
	}
	c.Guest[string(bucket.name)] = string(bucket.owner)
}
