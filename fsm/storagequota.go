package fsm

import "strings"

// These quotas have no default limit, and cost nothing until one is set. They need level 3.
const (
	QuotaSnapshotGiB = "snapshot-gib" // by the sizes of the snapshots' volumes
	QuotaS3Bytes     = "s3-bytes"     // the index groups have its usage: see meter
	QuotaBucketBytes = "bucket-bytes" // see BucketQuota
)

// NoLimit is the limit of a quota that is not enforced.
const NoLimit = -1

// BucketQuota returns the name of a bucket's byte quota, which is one of its owner's quotas.
func BucketQuota(bucket BucketName) string { return QuotaBucketBytes + "/" + string(bucket) }

func bucketOfQuota(name string) (BucketName, bool) {
	bucket, ok := strings.CutPrefix(name, BucketQuota(""))
	return BucketName(bucket), ok
}

// IsStorageQuota reports whether a name is that of one of the quotas above.
func IsStorageQuota(name string) bool {
	_, ok := bucketOfQuota(name)
	return ok || name == QuotaS3Bytes || name == QuotaSnapshotGiB
}

// QuotaTable is for watching the limits of all quotas.
func QuotaTable() AnyTable { return quotas }

// ByteQuotas are the byte quotas of all accounts and buckets.
type ByteQuotas struct {
	accounts map[AccountID]int64
	buckets  map[BucketName]int64
}

// ByteQuotasIn reads the byte quotas from the control group.
func ByteQuotasIn(v *View) ByteQuotas {
	all := ByteQuotas{map[AccountID]int64{}, map[BucketName]int64{}}
	for key, q := range quotas.Scan(v, "") {
		account, name, _ := strings.Cut(key, "\x00")
		if bucket, ok := bucketOfQuota(name); ok {
			all.buckets[bucket] = q.Limit
		} else if name == QuotaS3Bytes {
			all.accounts[AccountID(account)] = q.Limit
		}
	}
	return all
}

// Of returns the limits that apply to a bucket, and whether there are any.
func (q ByteQuotas) Of(owner AccountID, bucket BucketName) (l ByteLimits, limited bool) {
	l = ByteLimits{NoLimit, NoLimit}
	if n, ok := q.buckets[bucket]; ok {
		l.Bucket, limited = n, true
	}
	if n, ok := q.accounts[owner]; ok {
		l.Account, limited = n, true
	}
	return l, limited
}

// snapshotGiB includes the recycle bin. It is not a counter, because earlier versions would not maintain one.
func snapshotGiB(v *View, account AccountID) (gib int64) {
	for _, s := range Snapshots.By(v, ByAccount, string(account)) {
		gib += s.Size
	}
	for id := range RecycleBin.KeysBy(v, ByAccount, string(account)) {
		s, _ := Snapshots.Get(v, SnapshotID(id))
		gib += s.Size
	}
	return gib
}
