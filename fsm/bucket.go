package fsm

// BucketName is the name of an S3 bucket, unique in the region.
type BucketName string

// bucketARN begins the ARN of every bucket.
const bucketARN = "arn:aws:s3:::"

// Resource returns the bucket's ARN, by which tags refer to the bucket. The name alone could be that of any other
// resource.
func (n BucketName) Resource() string { return bucketARN + string(n) }

// Bucket is the control group's record of an S3 bucket and decides whether the bucket exists. The index groups follow
// it with their gates. Its Rev always grows, even when a bucket is deleted and created again, and orders the commands
// to the gates.
type Bucket struct {
	Meta
	Owner    AccountID `cbor:"1,keyasint"`
	Region   string    `cbor:"2,keyasint"`
	Created  int64     `cbor:"3,keyasint"`           // Unix time in ms
	Born     uint64    `cbor:"4,keyasint"`           // Rev at creation: tells two buckets of one name apart
	Deleting bool      `cbor:"5,keyasint,omitempty"` // a deletion has begun and may be cancelled

	Versioning Versioning `cbor:"6,keyasint,omitempty"` // with which its gates are opened
	Told       Versioning `cbor:"7,keyasint,omitempty"` // what clients are told: Versioning, once all gates have it

	Lock BucketLock `cbor:"13,keyasint,omitzero"` // with which its gates are opened
}

// Buckets are keyed by name.
var Buckets = NewTable(Schema[BucketName, Bucket]{
	Name: "bucket", Watch: watchBucket, Owner: func(x *Bucket) AccountID { return x.Owner },
	Is: Resource{Type: "bucket", Service: "s3", Trail: "AWS::S3::Bucket", Quota: QuotaBuckets},
})

var bucketKinds = []KindEntry{
	{300, Control, func() Command { return new(CreateBucket) }},
	{301, Control, func() Command { return new(BeginDeleteBucket) }},
	{302, Control, func() Command { return new(ReopenBucket) }},
	{303, Control, func() Command { return new(RemoveBucket) }},
	{304, Control, func() Command { return new(SetBucketPolicy) }},
	{305, Control, func() Command { return new(SetPublicAccessBlock) }},
	{306, Control, func() Command { return new(SetBucketSetting) }},
}

// CreateBucket creates a bucket. It is refused with ErrExists when the name is taken and with ErrLimit when the account
// has reached its quota.
type CreateBucket struct {
	Name    BucketName `cbor:"1,keyasint"`
	Owner   AccountID  `cbor:"2,keyasint"`
	Region  string     `cbor:"3,keyasint"`
	Created int64      `cbor:"4,keyasint"`
	Tags    []Tag      `cbor:"5,keyasint,omitempty"`

	Versioning Versioning `cbor:"6,keyasint,omitempty"`
	Lock       BucketLock `cbor:"13,keyasint,omitzero"`

	Access *BucketAccess      `cbor:"12,keyasint,omitempty"`
	Block  *PublicAccessBlock `cbor:"15,keyasint,omitempty"`
}

func (c *CreateBucket) Check(v *View) error {
	if short, account, ok := cutAccount(string(c.Name)); Buckets.Has(v, c.Name) || ok && AccessPoints.Has(v, AccessPointKey(account, short)) {
		return RefuseID(ErrExists, c.Name) // clients reach an access point by that name
	}
	return checkQuota(v, c.Owner, QuotaBuckets, 1)
}

func (c *CreateBucket) Record(w *Writer) {
	Buckets.Put(w, c.Name, Bucket{
		Owner: c.Owner, Region: c.Region, Created: c.Created, Born: w.Index(), Versioning: c.Versioning, Told: c.Versioning,
		Lock: c.Lock,
	})
	putTags(w, c.Owner, c.Name.Resource(), c.Tags)
	if c.Access != nil {
		BucketAccesses.Put(w, c.Name, *c.Access)
	}
	if c.Block != nil {
		PublicAccessBlocks.Put(w, c.Name, *c.Block)
	}
}

// BeginDeleteBucket marks a bucket as being deleted, so that its gates can be sealed. Rev is the revision that the
// deletion was based on. It is refused with ErrNotFound or ErrConflict, and with ErrInUse while the bucket's owner has
// access points for it.
type BeginDeleteBucket struct {
	Name BucketName `cbor:"1,keyasint"`
	Rev  uint64     `cbor:"2,keyasint"`
}

func (c *BeginDeleteBucket) Check(v *View) error {
	b, err := bucketAt(v, c.Name, c.Rev)
	if err == nil && HasAccessPoints(v, c.Name, b.Owner) {
		return RefuseID(ErrInUse, c.Name)
	}
	return err
}

func (c *BeginDeleteBucket) Record(w *Writer) { setDeleting(w, c.Name, true) }

// ReopenBucket cancels a deletion. The bucket gets a new Rev, which outdates all earlier commands to its gates. It is
// refused with ErrNotFound or ErrConflict.
type ReopenBucket struct {
	Name BucketName `cbor:"1,keyasint"`
	Rev  uint64     `cbor:"2,keyasint"`
}

func (c *ReopenBucket) Check(v *View) error {
	_, err := bucketAt(v, c.Name, c.Rev)
	return err
}

func (c *ReopenBucket) Record(w *Writer) { setDeleting(w, c.Name, false) }

// RemoveBucket completes a deletion. Its proposer has sealed the gate of every index group under Rev, so the bucket is
// empty and stays so. It is refused with ErrNotFound or ErrConflict.
type RemoveBucket struct {
	Name BucketName `cbor:"1,keyasint"`
	Rev  uint64     `cbor:"2,keyasint"`
}

// Check refuses a deletion that was cancelled or started again.
func (c *RemoveBucket) Check(v *View) error {
	b, err := bucketAt(v, c.Name, c.Rev)
	if err == nil && !b.Deleting {
		return RefuseID(ErrConflict, c.Name)
	}
	return err
}

func (c *RemoveBucket) Record(w *Writer) {
	b, _ := Buckets.Get(&w.View, c.Name)
	quotas.Delete(w, Key(string(b.Owner), BucketQuota(c.Name)))
	Buckets.Delete(w, c.Name)
	BucketPolicies.Delete(w, c.Name)
	BucketAccesses.Delete(w, c.Name)
	PublicAccessBlocks.Delete(w, c.Name)
	BucketSettingsOf.Delete(w, c.Name)
	dropBucketConfigs(w, c.Name)
	resourceTags.Delete(w, c.Name.Resource())
}

func bucketAt(v *View, name BucketName, rev uint64) (Bucket, error) {
	b, ok := Buckets.Get(v, name)
	switch {
	case !ok:
		return b, RefuseID(ErrNotFound, name)
	case b.Rev != rev:
		return b, RefuseID(ErrConflict, name)
	}
	return b, nil
}

func setDeleting(w *Writer, name BucketName, deleting bool) {
	b, _ := Buckets.Get(&w.View, name) // Check has seen it
	b.Deleting = deleting
	Buckets.Put(w, name, b)
}
