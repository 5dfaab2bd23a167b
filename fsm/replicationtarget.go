package fsm

// ReplicationTarget is a bucket of another cluster or of another S3 service, to which the buckets of an account can be
// replicated.
type ReplicationTarget struct {
	Meta
	Account   AccountID  `cbor:"1,keyasint"`
	Bucket    BucketName `cbor:"2,keyasint"` // the name in the rules of buckets
	Endpoint  string     `cbor:"3,keyasint"` // URL
	Region    string     `cbor:"4,keyasint"`
	AccessKey string     `cbor:"5,keyasint"`
	Secret    []byte     `cbor:"6,keyasint"`           // sealed for SealContext
	CA        string     `cbor:"7,keyasint,omitempty"` // PEM; "" stands for the CAs that the host trusts
	Name      string     `cbor:"8,keyasint,omitempty"` // the name of the bucket there, if it is another one
}

// SealContext returns the context that binds the sealed secret to this target.
func (t *ReplicationTarget) SealContext() string {
	return "replication-target/" + string(t.Account) + "/" + string(t.Bucket)
}

// TargetKey is an account, a zero byte and a bucket's name.
type TargetKey string

func NewTargetKey(account AccountID, bucket BucketName) TargetKey {
	return TargetKey(Key(string(account), string(bucket)))
}

// ReplicationTargets has the targets of all accounts.
var ReplicationTargets = NewTable(Schema[TargetKey, ReplicationTarget]{Name: "replication-target"})
