package fsm

import (
	"slices"
	"strings"
)

// Quotas limit how much an account can have. The commands that create and remove records count them, so concurrent
// requests cannot exceed a quota.
const (
	QuotaInstances        = "instances" // not counting terminated ones
	QuotaVCPUs            = "vcpus"     // of instances that run or are about to run
	QuotaVolumes          = "volumes"
	QuotaVolumeGiB        = "volume-gib"
	QuotaSnapshots        = "snapshots"
	QuotaImages           = "images"
	QuotaKeyPairs         = "key-pairs"
	QuotaBuckets          = "buckets"
	QuotaVPCs             = "vpcs"
	QuotaSubnets          = "subnets"
	QuotaSecurityGroups   = "security-groups"
	QuotaInterfaces       = "network-interfaces"
	QuotaAddresses        = "addresses" // elastic IP addresses
	QuotaUsers            = "users"
	QuotaIAMGroups        = "groups"
	QuotaRoles            = "roles"
	QuotaInstanceProfiles = "instance-profiles"
	QuotaPolicies         = "policies" // customer managed
	QuotaALBs             = "application-load-balancers"
	QuotaNLBs             = "network-load-balancers"
)

// Quota is a limit of an account and how much of it is in use.
type Quota struct {
	Name  string
	Limit int64
	Used  int64
	Set   bool // the limit was set for this account; else it is the default

	Size  bool // it measures resources, and does not count them
	Level int  // of the first version that has it, unless it counts a kind of resource
}

// defaultQuotas are in the order in which they are listed. They are AWS's defaults, except that those of instances,
// vCPUs and storage are generous: a private cloud does not ration hardware that its tenants have paid for.
var defaultQuotas = append([]Quota{
	{Name: QuotaInstances, Limit: 10_000}, {Name: QuotaVCPUs, Limit: 10_000, Size: true},
	{Name: QuotaVolumes, Limit: 10_000}, {Name: QuotaVolumeGiB, Limit: 512 << 10, Size: true},
	{Name: QuotaSnapshots, Limit: 100_000}, {Name: QuotaImages, Limit: 50_000}, {Name: QuotaKeyPairs, Limit: 5_000},
	{Name: QuotaBuckets, Limit: 10_000}, {Name: QuotaVPCs, Limit: 100}, {Name: QuotaSubnets, Limit: 5_000},
	{Name: QuotaSecurityGroups, Limit: 2_500}, {Name: QuotaInterfaces, Limit: 20_000}, {Name: QuotaAddresses, Limit: 100},
	{Name: QuotaUsers, Limit: MaxUsersPerAccount}, {Name: QuotaIAMGroups, Limit: 300}, {Name: QuotaRoles, Limit: 1_000},
	{Name: QuotaInstanceProfiles, Limit: 1_000}, {Name: QuotaPolicies, Limit: 1_500},
	{Name: QuotaSnapshotGiB, Limit: NoLimit, Level: 3}, {Name: QuotaS3Bytes, Limit: NoLimit, Level: 3},
	{Name: QuotaALBs, Limit: 50, Level: 3},
}, declaredQuotas(resources...)...)

// declaredQuotas returns the quotas whose default is part of a kind of resource.
func declaredQuotas(tables ...*rawTable) (out []Quota) {
	for _, t := range tables {
		if r := t.is; r.Limit > 0 {
			out = append(out, Quota{Name: r.Quota, Limit: r.Limit})
		}
	}
	return out
}

type (
	quota struct {
		Limit int64 `cbor:"1,keyasint"`
	}
	usage struct {
		Count int64 `cbor:"1,keyasint"`
	}
)

var (
	quotas = NewTable(Schema[string, quota]{Name: "quota"}) // account, a zero byte, the quota's name
	usages = NewTable(Schema[string, usage]{Name: "usage"}) // the same key
)

// UsedOf returns how much of a quota an account uses.
func UsedOf(v *View, account AccountID, name string) int64 {
	if name == QuotaSnapshotGiB {
		return snapshotGiB(v, account)
	}
	u, _ := usages.Get(v, Key(string(account), name))
	return u.Count
}

// QuotaOf returns the limit of an account: its own, or the default.
func QuotaOf(v *View, account AccountID, name string) int64 {
	if q, ok := quotas.Get(v, Key(string(account), name)); ok {
		return q.Limit
	}
	if m := ManagerOf(account); m != nil && !m.Managed.AwaitsLevel(v) { // the tenants' quotas limit it
		return NoLimit
	}
	q, _ := defaultQuota(name)
	return q.Limit
}

// Quotas returns all quotas of an account.
func Quotas(v *View, account AccountID) []Quota {
	out := make([]Quota, len(defaultQuotas))
	for i, q := range defaultQuotas {
		q.Used, q.Limit = UsedOf(v, account, q.Name), QuotaOf(v, account, q.Name)
		q.Set = quotas.Has(v, Key(string(account), q.Name))
		out[i] = q
	}
	return out
}

func defaultQuota(name string) (Quota, bool) {
	for _, q := range defaultQuotas {
		if q.Name == name {
			return q, true
		}
	}
	return Quota{}, false
}

// checkQuota refuses more when the account would then exceed its quota (ErrLimit, "quota/NAME: LIMIT").
func checkQuota(v *View, account AccountID, name string, more int64) error {
	if limit := QuotaOf(v, account, name); more > 0 && limit != NoLimit && UsedOf(v, account, name)+more > limit {
		return OverLimit(name, limit)
	}
	return nil
}

// AddUsage adds by to the use of a quota. by is negative when something was removed.
func (w *Writer) AddUsage(account AccountID, name string, by int64) {
	if by == 0 {
		return
	}
	key := Key(string(account), name)
	u, _ := usages.Get(&w.View, key)
	if u.Count += by; u.Count == 0 {
		usages.Delete(w, key)
		return
	}
	usages.Put(w, key, u)
}

// one returns 1 for a record and 0 for nil. Watch functions count with it.
func one[V any](record *V) int64 {
	if record == nil {
		return 0
	}
	return 1
}

// Either returns the new record, or the old one if the record was removed.
func Either[V any](old, now *V) *V {
	if now != nil {
		return now
	}
	return old
}

// SetQuota sets a limit for an account. Limit -1 restores the default.
type SetQuota struct {
	Account AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint"`
	Limit   int64     `cbor:"3,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), an unknown quota and an invalid limit (ErrInvalid). It accepts a
// limit below the present use: the account can then create nothing until it uses less.
func (c *SetQuota) Check(v *View) error {
	if !accounts.Has(v, c.Account) {
		return Refuse(ErrNotFound, "account", string(c.Account))
	}
	q, known := defaultQuota(c.Name)
	if _, ok := bucketOfQuota(c.Name); ok {
		q, known = defaultQuota(QuotaS3Bytes)
	}
	known = known && LevelReached(v, q.Level) // older members refuse it
	for _, t := range resources {
		if t.is.Quota == c.Name && tableAwaitsLevel(v, t.name) {
			known = false
		}
	}
	if !known || c.Limit < -1 {
		return Refuse(ErrInvalid, "quota", c.Name)
	}
	if bucket, ok := bucketOfQuota(c.Name); ok {
		return ownsBucket(v, c.Account, bucket)
	}
	return nil
}

func (c *SetQuota) Record(w *Writer) {
	key := Key(string(c.Account), c.Name)
	if c.Limit < 0 {
		quotas.Delete(w, key)
		return
	}
	quotas.Put(w, key, quota{c.Limit})
}

// entityQuotas are the quotas of IAM entities.
var entityQuotas = []string{QuotaUsers, QuotaIAMGroups, QuotaRoles, QuotaInstanceProfiles, QuotaPolicies}

// AccountHolds lists what an account has ("3 instances"), without the default network that every account gets.
func AccountHolds(v *View, account AccountID) []string { return holds(v, account, true) }

// holds lists what an account has, without the default network that every account gets. It includes IAM entities if
// entities is set.
func holds(v *View, account AccountID, entities bool) []string {
	var out []string
	given := map[string]int64{}
	for _, t := range resources {
		given[t.is.Quota] = t.countGiven(v, account)
	}
	for _, x := range RecycleBin.By(v, ByAccount, string(account)) { // the account has deleted them
		given[x.quota()]++
	}
	for key, u := range usages.Scan(v, Key(string(account), "")) {
		_, name, _ := strings.Cut(key, "\x00")
		if !entities && slices.Contains(entityQuotas, name) {
			continue
		}
		if q, counts := defaultQuota(name); counts && !q.Size && u.Count > given[name] {
			out = append(out, number(u.Count-given[name])+" "+name)
		}
	}
	return out
}

// Reserve checks a quota that Decision.Check does not know the decision to use.
func (d *Draft) Reserve(account AccountID, quota string, more int64) error {
	if more > 0 {
		usages.Read(d, Key(string(account), quota))
	}
	return checkQuota(d.v, account, quota, more)
}
