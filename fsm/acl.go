package fsm

import "strings"

// Right is what a grant of an access control list permits.
type Right uint8

// Rights are bits, so that FullControl contains all of them.
const (
	RightRead     Right = 1 << iota // to list a bucket, or to read an object
	RightWrite                      // to add objects to a bucket
	RightReadACL                    // to read the list itself
	RightWriteACL                   // to replace the list
	FullControl   = RightRead | RightWrite | RightReadACL | RightWriteACL
)

// Groups to which a Grant can be given. Any other grantee is the canonical user id of an account.
const (
	AllUsers           = "AllUsers"
	AuthenticatedUsers = "AuthenticatedUsers"
	LogDelivery        = "LogDelivery"
)

// Grant gives a right to an account or a group.
type Grant struct {
	To  string `cbor:"1,keyasint"`
	May Right  `cbor:"2,keyasint,omitempty"`
}

// Public reports whether the grant reaches everybody, or everybody with an account.
func (g Grant) Public() bool { return g.To == AllUsers || g.To == AuthenticatedUsers }

// ACL is the access control list of a bucket or an object. nil is the default list, which gives the owner full control.
// A list without any grant is EmptyACL. The owner has all rights whatever the list says.
type ACL []Grant

// EmptyACL returns the list that gives nobody anything.
func EmptyACL() ACL { return ACL{{}} }

// Public reports whether any grant of the list is public.
func (a ACL) Public() bool {
	for _, g := range a {
		if g.Public() && g.May != 0 {
			return true
		}
	}
	return false
}

// Reach tells how a list gives a right to a caller, in ascending order.
type Reach uint8

// The values of Reach.
const (
	ReachesNot     Reach = iota
	ReachesAccount       // the right is the account's, whose own policies must permit the request too
	ReachesAll           // the right is everybody's
)

// Gives tells how the list gives a right to an account, or to an anonymous caller if account is empty. Public grants do
// not count if closed is set.
func (a ACL) Gives(account AccountID, right Right, closed bool) Reach {
	canonical := ""
	if account != "" {
		canonical = account.Canonical()
	}
	best := ReachesNot
	for _, g := range a {
		switch {
		case g.May&right != right:
		case g.To == AllUsers && !closed, g.To == AuthenticatedUsers && !closed && account != "":
			return ReachesAll
		case canonical != "" && g.To == canonical:
			best = ReachesAccount
		}
	}
	return best
}

// Ownership tells who owns the objects in a bucket, and so whether access control lists have an effect there.
type Ownership uint8

// The values of Ownership. With the first two, the bucket's owner owns every object, and no list has an effect.
const (
	// OwnershipUnset is that of buckets from before there was a choice. Their clients may send a private list, which
	// says what holds anyway.
	OwnershipUnset Ownership = iota
	BucketOwnerEnforced
	BucketOwnerPreferred // the bucket's owner owns objects whose writers give it full control
	ObjectWriter         // each object belongs to the account that wrote it
	OwnershipRemoved     // the same, for a bucket whose controls were deleted
)

// Lists reports whether access control lists have an effect.
func (o Ownership) Lists() bool { return o > BucketOwnerEnforced }

// BucketAccess has a bucket's object ownership, its access control list and who pays for requests.
type BucketAccess struct {
	Meta
	Owner         AccountID `cbor:"1,keyasint"` // of the bucket
	Ownership     Ownership `cbor:"2,keyasint,omitempty"`
	ACL           ACL       `cbor:"3,keyasint,omitempty"`
	RequesterPays bool      `cbor:"4,keyasint,omitempty"`
}

// BucketAccesses are keyed by the bucket's name. Older buckets have none until it is changed.
var BucketAccesses = NewTable(Schema[BucketName, BucketAccess]{Name: "bucket-access", Watch: watchBucketAccess})

// AccountNamed returns the account with a canonical user id.
func AccountNamed(v *View, canonical string) (Account, bool) {
	if len(canonical) != 64 || strings.Trim(canonical, "0123456789abcdef") != "" {
		return Account{}, false
	}
	for id, a := range accounts.Scan(v, "") {
		if id.Canonical() == canonical {
			return a, true
		}
	}
	return Account{}, false
}

// SetObjectACL replaces the access control list of a version. It is refused with ErrConflict when Born is that of
// another bucket, and with ErrNotFound when there is no such object.
type SetObjectACL struct {
	Bucket  BucketName `cbor:"1,keyasint"`
	Born    uint64     `cbor:"2,keyasint"`
	Key     string     `cbor:"3,keyasint"`
	Version string     `cbor:"4,keyasint,omitempty"` // as ObjectHead.Shown returns it; "" for the newest
	Grants  ACL        `cbor:"5,keyasint,omitempty"`
	Spreading
}

func (c *SetObjectACL) Check(v *View) error {
	return versionThere(v, c.Bucket, c.Born, c.Key, c.Version)
}

func (c *SetObjectACL) Record(w *Writer) {
	id := NewObjectID(c.Bucket, c.Key)
	o, _ := changeVersion(w, id, c.Version, func(o *Object) { // Check has seen it
		o.Grants = c.Grants
		o.edited()
		o.spread(DueACL, c.Spreading)
	})
	queueReplicas(w, id, &o)
	w.tellObject(id, &o, "Object ACL Updated", map[string]string{"object.etag": o.ETag()})
}
