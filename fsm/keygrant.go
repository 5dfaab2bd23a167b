package fsm

import (
	"cmp"
	"encoding/base64"
	"strings"
)

// KeyGrant allows a principal some operations on a KMS key, in addition to the key's policy. It is deleted with its key.
type KeyGrant struct {
	Meta
	ID         string         `cbor:"1,keyasint"` // 64 hexadecimal digits
	Key        CustomerKeyID  `cbor:"2,keyasint"`
	Account    AccountID      `cbor:"3,keyasint"`
	Name       string         `cbor:"4,keyasint,omitempty"`
	Created    int64          `cbor:"5,keyasint"` // Unix ms
	Grantee    GrantPrincipal `cbor:"6,keyasint"`
	Retiring   GrantPrincipal `cbor:"7,keyasint,omitzero"`
	Operations []string       `cbor:"8,keyasint"` // "Decrypt"

	// Context has the pairs that a request's encryption context must contain. With Exact, it may contain no others.
	Context map[string]string `cbor:"9,keyasint,omitempty"`
	Exact   bool              `cbor:"10,keyasint,omitempty"`
}

// GrantPrincipal is the unique id of a user or role, so that a later one of the same name gains nothing. For an account
// or a session it is the ARN.
type GrantPrincipal string

// GrantPrincipalOf returns the principal that an ARN currently refers to.
func GrantPrincipalOf(v *View, arn string) GrantPrincipal {
	e, _ := EntityByARN(v, arn)
	return GrantPrincipal(cmp.Or(string(e.ID), arn))
}

// ARN returns the principal's current ARN, or the unique id of a deleted user or role.
func (p GrantPrincipal) ARN(v *View, account AccountID) string {
	if e, ok := EntityByID(v, account, EntityID(p)); ok {
		return e.ARN()
	}
	return string(p)
}

// KeyGrants has the grants of all keys. The key is KeyGrantKey.
var KeyGrants = NewTable(Schema[string, KeyGrant]{
	Name: "key-grant",
	Indexes: []TableIndex[KeyGrant]{{ByPrincipal, func(x *KeyGrant) []string {
		return []string{string(x.Key) + "/" + string(x.Grantee), string(x.Account) + "/" + string(x.Retiring)}
	}}},
})

// KeyGrantKey returns the key of a grant in KeyGrants.
func KeyGrantKey(key CustomerKeyID, id string) string { return Key(string(key), id) }

// GrantsOfKey returns the grants of a key in the order of their ids.
func GrantsOfKey(v *View, key CustomerKeyID) []KeyGrant {
	return Collect(KeyGrants.Scan(v, KeyGrantKey(key, "")))
}

// GrantsTo returns the grants of a key that have a grantee.
func GrantsTo(v *View, key CustomerKeyID, grantee GrantPrincipal) []KeyGrant {
	return Collect(KeyGrants.By(v, ByPrincipal, string(key)+"/"+string(grantee)))
}

// GrantsRetirableBy returns the grants of an account that have a retiring principal.
func GrantsRetirableBy(v *View, account AccountID, retiring GrantPrincipal) []KeyGrant {
	return Collect(KeyGrants.By(v, ByPrincipal, string(account)+"/"+string(retiring)))
}

// Token returns the grant token. It identifies the grant and carries no authority.
func (x KeyGrant) Token() string {
	return base64.RawURLEncoding.EncodeToString([]byte(string(x.Key) + "/" + x.ID))
}

// ParseGrantToken is the inverse of Token.
func ParseGrantToken(token string) (key CustomerKeyID, id string, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(token)
	name, id, _ := strings.Cut(string(raw), "/")
	return CustomerKeyID(name), id, err == nil && len(id) == 64
}
