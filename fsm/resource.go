package fsm

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// Resource describes one kind of resource that accounts can have. It is part of the declaration of the kind's table.
// Tags, quotas, events, the audit trail, the authorizer and the deletion of an account all derive from it.
type Resource struct {
	Type    string // in tags, ARNs and refusals: "security-group"
	Prefix  string // prefix of its ids, without the hyphen: "sg"
	Service string // the service that it belongs to: "ec2"
	Trail   string // CloudTrail's name of the type: "AWS::EC2::SecurityGroup"
	Shared  bool   // its ARN contains no account
	// Quota is the quota of how many an account can have. It is empty if the table's Watch does the counting.
	Quota string
	// Limit is the default of a quota that defaultQuotas does not have.
	Limit int64
	// Event is the name of the resource in the events of its creation, change and deletion. It is empty if the table's
	// Watch publishes the events, because AWS defines its own for the resource.
	Event string
	// Needs are the types that this type depends on. They are deleted after it.
	Needs []string
	// Controlled says that only its service's controller removes a record, because something runs or is stored for it.
	Controlled bool
}

// ownerOf returns the account that has the resource with that id, or "".
func (t *rawTable) ownerOf(v *View, id string) AccountID {
	if t.id != nil {
		for _, x := range t.decoded(t.by(v, ByID, id)) {
			return t.owner(x)
		}
	} else if x, ok := t.load(v, id); ok {
		return t.owner(x)
	}
	return ""
}

// ofAccount iterates over the ids of an account's resources.
func (t *rawTable) ofAccount(v *View, account AccountID) iter.Seq[string] {
	return func(yield func(string) bool) {
		for k, x := range t.decoded(t.by(v, ByAccount, string(account))) {
			if !yield(t.idOf(k, x)) {
				return
			}
		}
	}
}

// countGiven counts the resources that Hive created for an account by itself.
func (t *rawTable) countGiven(v *View, account AccountID) (n int64) {
	if t.given == nil {
		return 0
	}
	for _, x := range t.decoded(t.by(v, ByAccount, string(account))) {
		if t.given(x) {
			n++
		}
	}
	return n
}

// erase removes the resources of an account, with their tags.
func (t *rawTable) erase(w *Writer, account AccountID) {
	gone := map[string]string{}
	for k, x := range t.decoded(t.by(&w.View, ByAccount, string(account))) {
		gone[k] = t.idOf(k, x)
	}
	for _, k := range slices.Sorted(maps.Keys(gone)) {
		t.delete(w, k)
		resourceTags.Delete(w, t.is.tagged(gone[k]))
	}
}

// idOf returns the id of the resource under a key.
func (t *rawTable) idOf(key string, x any) string {
	if t.id != nil {
		return t.id(x)
	}
	return key
}

// tagged returns the key of a resource in the table of tags.
func (r Resource) tagged(id string) string {
	if r.Type == "bucket" {
		return BucketName(id).Resource()
	}
	return id
}

// arn returns a resource's ARN, with a placeholder for the region.
func (r Resource) arn(account AccountID, id string) string {
	switch {
	case r.Type == "bucket":
		return r.tagged(id)
	case r.Shared:
		account = ""
	}
	return "arn:aws:" + r.Service + ":" + RegionMark + ":" + string(account) + ":" + r.Type + "/" + id
}

func (t *rawTable) quotaOf(x any) string {
	if t.quotaFor != nil {
		return t.quotaFor(x)
	}
	return t.is.Quota
}

// follow counts the resources of an account and publishes their changes.
func (t *rawTable) follow(w *Writer, key string, old, now any) {
	if t.owner == nil {
		return
	}
	x, more, change := now, int64(0), "changed"
	switch {
	case old == nil:
		more, change = 1, "created"
	case now == nil:
		x, more, change = old, -1, "deleted"
	}
	if t.guest != nil && old != nil {
		t.dropGuestTags(w, t.idOf(key, x), now)
	}
	account := t.owner(x)
	if account == "" {
		return
	}
	if t.is.Quota != "" {
		w.AddUsage(account, t.quotaOf(x), more)
	}
	if t.is.Event != "" {
		id := t.idOf(key, x)
		w.tellChange("aws."+t.is.Service, t.is.Event, account, t.is.arn(account, id), id, change)
	}
}

// Resources returns all kinds of resource, in an order in which an account's resources can be deleted.
func Resources() []Resource {
	var out []Resource
	left := slices.Clone(resources)
	for len(left) > 0 {
		i := slices.IndexFunc(left, func(t *rawTable) bool {
			return !slices.ContainsFunc(left, func(o *rawTable) bool { return slices.Contains(o.is.Needs, t.is.Type) })
		})
		if i < 0 {
			panic("fsm: kinds of resource need each other")
		}
		out = append(out, left[i].is)
		left = slices.Delete(left, i, i+1)
	}
	return out
}

// ResourceOf returns the kind of resource that an id belongs to.
func ResourceOf(id string) (Resource, bool) {
	t := tableOf(id)
	if t == nil {
		return Resource{}, false
	}
	return t.is, true
}

// TypeOf returns the type of the resource that an id belongs to, or "" when the id does not tell.
func TypeOf(id string) string {
	r, _ := ResourceOf(id)
	return r.Type
}

func tableOf(id string) *rawTable {
	if strings.HasPrefix(id, bucketARN) {
		return Buckets.raw
	}
	for _, t := range resources {
		if rest, ok := strings.CutPrefix(id, t.is.Prefix); ok && strings.HasPrefix(rest, "-") {
			return t
		}
	}
	return nil
}

// ResourceExists reports whether an account has a resource. id is its id, or BucketName.Resource for a bucket.
func ResourceExists(v *View, account AccountID, id string) bool {
	t := tableOf(id)
	return t != nil && account != "" && t.ownerOf(v, strings.TrimPrefix(id, bucketARN)) == account
}

// ResourcesOf returns the ids of an account's resources of a type.
func ResourcesOf(v *View, account AccountID, kind string) (out []string) {
	for _, t := range resources {
		if t.is.Type == kind {
			out = slices.AppendSeq(out, t.ofAccount(v, account))
		}
	}
	return out
}

// RemoveOf has a decision remove up to most of an account's resources of a type, and returns how many. It is for resources that are
// nothing but their record.
func RemoveOf(d *Draft, account AccountID, kind string, most int) int {
	for _, t := range resources {
		if t.is.Type == kind {
			return t.removeOf(d, account, most)
		}
	}
	return 0
}

func (t *rawTable) removeOf(d *Draft, account AccountID, most int) (n int) {
	for key := range t.keysBy(d.v, ByAccount, string(account)) {
		if n == most {
			break
		}
		t.remove(d, key)
		n++
	}
	return n
}

// RetireOf asks the controllers to delete all of an account's resources with Resource.Controlled, whatever protects
// them. It returns how many still exist.
func RetireOf(d *Draft, account AccountID) (left int) {
	for _, t := range resources {
		if !t.is.Controlled {
			continue
		}
		for key, record := range t.decoded(t.by(d.v, ByAccount, string(account))) {
			if left++; t.retire(record) {
				t.save(d, key, record)
			}
		}
	}
	return left
}
