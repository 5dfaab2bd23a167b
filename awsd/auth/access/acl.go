package access

import (
	"context"
	"strings"

	"hive/awsd/auth/policy"
	"hive/fsm"
)

// bucketRights are the rights by which a bucket's access control list permits actions. Source: "Mapping of ACL permissions and access
// policy permissions" in the S3 user guide.
var bucketRights = map[string]fsm.Right{
	"s3:ListBucket": fsm.RightRead, "s3:ListBucketVersions": fsm.RightRead, "s3:ListBucketMultipartUploads": fsm.RightRead,
	"s3:PutObject": fsm.RightWrite, "s3:AbortMultipartUpload": fsm.RightWrite, "s3:ListMultipartUploadParts": fsm.RightWrite,
	"s3:DeleteObject": fsm.RightWrite, "s3:DeleteObjectVersion": fsm.RightWrite,
	"s3:GetBucketAcl": fsm.RightReadACL, "s3:PutBucketAcl": fsm.RightWriteACL,
}

// objectRights are the same for an object's list.
var objectRights = map[string]fsm.Right{
	"s3:GetObject": fsm.RightRead, "s3:GetObjectVersion": fsm.RightRead,
	"s3:GetObjectAcl": fsm.RightReadACL, "s3:GetObjectVersionAcl": fsm.RightReadACL,
	"s3:PutObjectAcl": fsm.RightWriteACL, "s3:PutObjectVersionAcl": fsm.RightWriteACL,
}

// ObjectACL returns the owner and the access control list of a version of an S3 object, and whether it exists. The owner is empty if
// it is the bucket's.
type ObjectACL func(ctx context.Context, bucket, key, version string) (owner fsm.AccountID, acl fsm.ACL, exists bool, err error)

// byACL decides again about a permission that no policy gives. The right that an access control list gives counts like a statement of
// the bucket's policy, so an explicit deny still wins, and users of other accounts still need the permission of their own account.
func (a *Authorizer) byACL(ctx context.Context, ask *question, have *Standing, r *policy.Request, no policy.Decision) (policy.Decision, error) {
	if bucketRights[r.Action] == 0 && objectRights[r.Action] == 0 {
		return no, nil
	}
	bucket, err := a.listed(ask, bucketOf(r.Resource))
	if err != nil || bucket.closed && ask.caller.Account != string(bucket.owner) {
		return no, err
	}
	if p := ask.caller.Through; p != nil && p.IgnoresACLs {
		bucket.ignores = true
	}
	reach, err := a.reach(ctx, ask, &bucket, r)
	if err != nil || reach == fsm.ReachesNot {
		return no, err
	}
	grantee := `"*"`
	if reach == fsm.ReachesAccount {
		grantee = `{"AWS":"` + ask.caller.Account + `"}`
	}
	right, err := a.docs.parse(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":`+grantee+`,"Action":"s3:*","Resource":"*"}}`, policy.Resource)
	if err != nil {
		return no, err
	}
	all := have.Policies
	all.Resource, all.ResourceAccount = []*policy.Document{right}, string(bucket.owner)
	decision := policy.Decide(&all, r)
	if decision.Effect == policy.Allow {
		ask.caller.ListedRead = ask.caller.ListedRead || objectRights[r.Action] != 0
		ask.caller.ListedWrite = ask.caller.ListedWrite || bucketRights[r.Action] == fsm.RightWrite
	}
	return decision, nil
}

// listed returns a bucket with its access control list. readBuckets has read that only for callers of other accounts.
func (a *Authorizer) listed(ask *question, name fsm.BucketName) (bucketPolicy, error) {
	bucket, known := ask.buckets[name]
	if known && string(bucket.owner) != ask.caller.Account {
		return bucket, nil
	}
	err := a.group.View(func(v *fsm.View) error {
		bucket.readACL(v, name)
		return nil
	})
	return bucket, err
}

// reach tells how the access control list of the bucket, or that of an object in it, gives a permission to the caller.
func (a *Authorizer) reach(ctx context.Context, ask *question, bucket *bucketPolicy, r *policy.Request) (fsm.Reach, error) {
	account := fsm.AccountID(ask.caller.Account)
	if r.Action == "s3:PutObjectAcl" && bucket.owner != "" && account != bucket.owner && account != "" && ask.creates(r.Resource) {
		return fsm.ReachesAccount, nil // whoever may write an object may also say who reads it
	}
	if !bucket.access.Ownership.Lists() {
		return fsm.ReachesNot, nil
	}
	onBucket, onObject := bucketRights[r.Action], objectRights[r.Action]
	if onBucket != 0 {
		given := bucket.access.ACL.Gives(account, onBucket, bucket.ignores)
		if given == fsm.ReachesNot || !strings.HasPrefix(r.Action, "s3:DeleteObject") {
			return given, nil
		}
	}
	if onBucket != 0 && account == "" {
		return fsm.ReachesNot, nil
	}
	version := ""
	if v := r.Context["s3:versionid"]; len(v) > 0 {
		version = v[0]
	}
	_, key, _ := strings.Cut(strings.TrimPrefix(r.Resource, bucketARN), "/")
	owner, acl, exists, err := a.ObjectACL(ctx, string(bucket.name), key, version)
	switch {
	case err != nil:
		return fsm.ReachesNot, err
	case !exists && onObject != 0 && version == "":
		return fsm.ReachesAll, nil // s3 tells only those who may list the bucket that there is no such object
	case exists && owner != "" && owner == account:
		return fsm.ReachesAccount, nil
	case onObject == 0: // the right to write to a bucket includes the deletion of one's own objects only
		return fsm.ReachesNot, nil
	}
	return acl.Gives(account, onObject, bucket.ignores), nil
}

// creates reports whether the request also needs the permission to write an object.
func (ask *question) creates(object string) bool {
	for _, n := range ask.need {
		if n.Action == "s3:PutObject" && n.Resource == object {
			return true
		}
	}
	return false
}

// readACL reads the bucket's access control list and whether its public grants count.
func (b *bucketPolicy) readACL(v *fsm.View, name fsm.BucketName) {
	b.access, _ = fsm.BucketAccesses.Get(v, name)
	if !b.access.Ownership.Lists() {
		return
	}
	b.name, b.owner = name, b.access.Owner
	b.ignores = fsm.BlockOf(v, name, b.owner).IgnoreACLs
}
