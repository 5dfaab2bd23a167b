package fsm

// BucketPolicy is the policy of a bucket. It can grant permissions to other accounts.
type BucketPolicy struct {
	Meta
	Owner   AccountID `cbor:"1,keyasint"`           // of the bucket
	Text    string    `cbor:"2,keyasint"`           // JSON, as it was given
	Trusted []Trusted `cbor:"3,keyasint,omitempty"` // the users and roles that Text names, with the ids that they had when the policy was set
	Public  bool      `cbor:"4,keyasint,omitempty"` // it grants access to everybody
}

// BucketPolicies are keyed by the bucket's name.
var BucketPolicies = NewTable(Schema[BucketName, BucketPolicy]{Name: "bucket-policy", Watch: watchBucketPolicy})

// Now returns Text with the present names of the users and roles in it: see Role.TrustNow.
func (p BucketPolicy) Now(v *View) string { return WithCurrentNames(v, p.Text, p.Trusted) }

// PublicAccessBlock holds the restrictions on public access to a bucket.
type PublicAccessBlock struct {
	Meta
	Owner      AccountID `cbor:"1,keyasint"`
	BlockACLs  bool      `cbor:"2,keyasint,omitempty"` // refuses to set a public ACL
	IgnoreACLs bool      `cbor:"3,keyasint,omitempty"` // public grants of ACLs have no effect
	Policy     bool      `cbor:"4,keyasint,omitempty"` // refuses to set a public policy
	Restrict   bool      `cbor:"5,keyasint,omitempty"` // a public policy grants access only within the bucket's account
}

// PublicAccessBlocks are keyed by the bucket's name.
var PublicAccessBlocks = NewTable(Schema[BucketName, PublicAccessBlock]{Name: "bucket-public-access-block", Watch: watchPublicAccessBlock})

// SetPublicAccessBlock replaces or removes a bucket's PublicAccessBlock.
type SetPublicAccessBlock struct {
	Name   BucketName        `cbor:"1,keyasint"`
	Block  PublicAccessBlock `cbor:"2,keyasint"`
	Remove bool              `cbor:"3,keyasint,omitempty"`
}

// Check refuses a bucket that the account does not have (ErrNotFound).
func (c *SetPublicAccessBlock) Check(v *View) error { return ownsBucket(v, c.Block.Owner, c.Name) }

func (c *SetPublicAccessBlock) Record(w *Writer) {
	if c.Remove {
		PublicAccessBlocks.Delete(w, c.Name)
		return
	}
	PublicAccessBlocks.Put(w, c.Name, c.Block)
}

func ownsBucket(v *View, account AccountID, name BucketName) error {
	if b, ok := Buckets.Get(v, name); !ok || b.Owner != account {
		return RefuseID(ErrNotFound, name)
	}
	return nil
}

// SetBucketPolicy replaces a bucket's policy, or removes it when Text is empty.
type SetBucketPolicy struct {
	Name   BucketName   `cbor:"1,keyasint"`
	Policy BucketPolicy `cbor:"2,keyasint"`
}

// Check refuses a bucket that the account does not have (ErrNotFound) and a public policy that the bucket's
// PublicAccessBlock forbids (ErrDenied).
func (c *SetBucketPolicy) Check(v *View) error {
	if c.Policy.Public && BlockOf(v, c.Name, c.Policy.Owner).Policy {
		return RefuseID(ErrDenied, c.Name)
	}
	return ownsBucket(v, c.Policy.Owner, c.Name)
}

func (c *SetBucketPolicy) Record(w *Writer) {
	if c.Policy.Text == "" {
		BucketPolicies.Delete(w, c.Name)
		return
	}
	BucketPolicies.Put(w, c.Name, c.Policy)
}
