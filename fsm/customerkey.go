package fsm

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// CustomerKeyID identifies a customer managed key: a UUID, or MultiRegionPrefix and 32 hexadecimal digits.
type CustomerKeyID string

// MultiRegionPrefix begins the id of a multi-Region key.
const MultiRegionPrefix = "mrk-"

// A ciphertext of a customer key begins with a head, which names the key: 1 byte format | 16 bytes id.
const (
	keyHeadFormat         = 2
	multiRegionHeadFormat = 3
	KeyHeadSize           = 1 + 16
)

// Head returns the head of a ciphertext of the key.
func (id CustomerKeyID) Head() ([]byte, error) {
	format := byte(keyHeadFormat)
	digits, multiRegion := strings.CutPrefix(string(id), MultiRegionPrefix)
	if multiRegion {
		format = multiRegionHeadFormat
	}
	raw, err := hex.DecodeString(strings.ReplaceAll(digits, "-", ""))
	if err != nil {
		return nil, fmt.Errorf("id of a key: %w", err)
	}
	return append([]byte{format}, raw...), nil
}

// KeyOf returns the customer key that has made a ciphertext.
func KeyOf(ciphertext []byte) (CustomerKeyID, bool) {
	if len(ciphertext) <= KeyHeadSize || ciphertext[0] != keyHeadFormat && ciphertext[0] != multiRegionHeadFormat {
		return "", false
	}
	b := ciphertext[1:KeyHeadSize]
	if ciphertext[0] == multiRegionHeadFormat {
		return CustomerKeyID(MultiRegionPrefix + hex.EncodeToString(b)), true
	}
	return CustomerKeyID(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])), true
}

// inheritsKey reports whether a volume's sealed key can be that of its snapshot. If a customer key seals either, the bytes do not tell.
func inheritsKey(volume, snapshot []byte) bool {
	_, first := KeyOf(volume)
	_, second := KeyOf(snapshot)
	return len(snapshot) == 0 || bytes.Equal(volume, snapshot) || len(volume) > 0 && (first || second)
}

// CustomerKey is a key of an account in the Key Management Service. Package keystore uses it.
type CustomerKey struct {
	Meta
	ID          CustomerKeyID `cbor:"1,keyasint"`
	Account     AccountID     `cbor:"2,keyasint"`
	Description string        `cbor:"3,keyasint,omitempty"`
	Created     int64         `cbor:"4,keyasint"`            // Unix ms
	Disabled    bool          `cbor:"5,keyasint,omitempty"`  // neither encrypts nor decrypts
	Deletion    int64         `cbor:"6,keyasint,omitempty"`  // Unix ms; 0 if no deletion is scheduled
	Policy      string        `cbor:"7,keyasint"`            // JSON, as it was given
	Trusted     []Trusted     `cbor:"8,keyasint,omitempty"`  // the users and roles that Policy names
	Period      int32         `cbor:"9,keyasint,omitempty"`  // days between automatic rotations; 0 for none
	Rotation    int64         `cbor:"10,keyasint,omitempty"` // Unix ms of the next automatic rotation
	Versions    []KeyVersion  `cbor:"11,keyasint"`           // oldest first; the last one encrypts, all of them decrypt
	OnDemand    []uint32      `cbor:"12,keyasint,omitempty"` // numbers of the versions that a request has made
	Tags        []Tag         `cbor:"13,keyasint,omitempty"`

	// Spec and Usage have the API's values. Both are empty for a symmetric encryption key. Any other key has a single
	// version, which holds an HMAC secret or a private key in PKCS #8.
	Spec        string `cbor:"14,keyasint,omitempty"`
	Usage       string `cbor:"15,keyasint,omitempty"`
	MultiRegion bool   `cbor:"16,keyasint,omitempty"`

	// An External key has imported material, and no version while that is missing.
	External   bool   `cbor:"17,keyasint,omitempty"`
	MaterialID string `cbor:"18,keyasint,omitempty"` // digest of the first import, which later ones must match
	ValidTo    int64  `cbor:"19,keyasint,omitempty"` // Unix ms when the material expires; 0 for never
}

// Symmetric reports whether the key is a symmetric encryption key, the only kind that other services can use.
func (x CustomerKey) Symmetric() bool { return x.Spec == "" }

// PendingImport reports whether the key is waiting for its material.
func (x CustomerKey) PendingImport() bool { return x.External && len(x.Versions) == 0 }

// PolicyNow returns Policy with the present names of the users and roles in it: see Role.TrustNow.
func (x CustomerKey) PolicyNow(v *View) string { return WithCurrentNames(v, x.Policy, x.Trusted) }

// KeyAlias is a name of a customer key. The alias keeps its name when it is given to another key.
type KeyAlias struct {
	Meta
	Account AccountID     `cbor:"1,keyasint"`
	Name    string        `cbor:"2,keyasint"` // "alias/app"
	Key     CustomerKeyID `cbor:"3,keyasint"`
	Created int64         `cbor:"4,keyasint"` // Unix ms
	Updated int64         `cbor:"5,keyasint"`
}

var (
	// CustomerKeys has the keys of all accounts.
	CustomerKeys = NewTable(Schema[CustomerKeyID, CustomerKey]{
		Name: "customer-key", Owner: func(x *CustomerKey) AccountID { return x.Account }, Watch: watchCustomerKey,
		ID: func(x *CustomerKey) string { return "kms-" + string(x.ID) }, // ids of resources tell their type
		Is: Resource{Type: "key", Prefix: "kms", Service: "kms", Quota: "kms-keys", Limit: 100_000},
	})
	// KeyAliases has the aliases of all accounts. The key is KeyAliasKey.
	KeyAliases = NewTable(Schema[string, KeyAlias]{Name: "key-alias"})
)

// KeyAliasKey returns the key of an account's alias.
func KeyAliasKey(account AccountID, name string) string { return Key(string(account), name) }

// AliasesOf returns the aliases of an account in the order of their names.
func AliasesOf(v *View, account AccountID) []KeyAlias {
	return Collect(KeyAliases.Scan(v, KeyAliasKey(account, "")))
}

// ManagedAliasPrefix begins the aliases of the AWS managed key, which is the account's key ring.
const ManagedAliasPrefix = "alias/aws/"

// ManagedAliases are the names of the AWS managed key: one for each service that encrypts.
var ManagedAliases = []string{
	"alias/aws/ebs", "alias/aws/rds", "alias/aws/s3", "alias/aws/secretsmanager", "alias/aws/sns", "alias/aws/sqs",
	"alias/aws/ssm",
}

// KeyScope is where the names of KMS keys are resolved.
type KeyScope struct {
	Region  string
	Account AccountID
	Managed string // the only one of ManagedAliases that is accepted; "" accepts all
}

// ARN returns the ARN of "key/ID" or "alias/NAME".
func (s KeyScope) ARN(resource string) string {
	return "arn:aws:kms:" + s.Region + ":" + string(s.Account) + ":" + resource
}

// IsManagedAlias reports whether name is an alias of the AWS managed key, or the ARN of one.
func (s KeyScope) IsManagedAlias(name string) bool {
	name = strings.TrimPrefix(name, s.ARN(""))
	return slices.Contains(ManagedAliases, name) && (s.Managed == "" || s.Managed == name)
}

// Resolve finds a key of the account by its id, an alias, or the ARN of either. The AWS managed key is nil and true;
// its aliases resolve even before its first use has created it.
//
// The region in the ARN of a customer managed key is not compared: released versions accepted any, and stored bucket
// settings and launch templates may rely on that.
func (s KeyScope) Resolve(v *View, name string) (*CustomerKey, bool) {
	id := name
	if f := strings.SplitN(name, ":", 6); len(f) == 6 && f[0] == "arn" && f[2] == "kms" && AccountID(f[4]) == s.Account {
		id = strings.TrimPrefix(f[5], "key/")
	}
	if alias, ok := KeyAliases.Get(v, KeyAliasKey(s.Account, id)); ok {
		id = string(alias.Key)
	}
	if x, ok := CustomerKeys.Get(v, CustomerKeyID(id)); ok && x.Account == s.Account {
		return &x, true
	}
	ring, ok := KeyRings.Get(v, s.Account)
	return nil, s.IsManagedAlias(name) || ok && (name == ring.ID || name == s.ARN("key/"+ring.ID))
}

// KeyARN returns the ARN of a key. The id "" is the AWS managed key, which has only an alias until it is created.
func (s KeyScope) KeyARN(v *View, id CustomerKeyID) string {
	if id != "" {
		return s.ARN("key/" + string(id))
	}
	if ring, ok := KeyRings.Get(v, s.Account); ok {
		return s.ARN("key/" + ring.ID)
	}
	return s.ARN(s.Managed)
}

// NameOf returns the name by which a request gave a key. It returns the key's ARN if there is no such name, or if the
// name is an alias that no longer refers to the key.
func (s KeyScope) NameOf(v *View, id CustomerKeyID, given string) string {
	if given != "" {
		if x, ok := s.Resolve(v, given); ok && (x == nil && id == "" || x != nil && x.ID == id) {
			return given
		}
	}
	return s.KeyARN(v, id)
}

func watchCustomerKey(w *Writer, id CustomerKeyID, old, now *CustomerKey) {
	if now == nil {
		var gone []string
		for key, alias := range KeyAliases.Scan(&w.View, KeyAliasKey(old.Account, "")) {
			if alias.Key == id {
				gone = append(gone, key)
			}
		}
		for _, key := range gone {
			KeyAliases.Delete(w, key)
		}
		for _, grant := range GrantsOfKey(&w.View, id) {
			KeyGrants.Delete(w, KeyGrantKey(id, grant.ID))
		}
	}
	if old != nil && now != nil {
		return
	}
	x := Either(old, now)
	w.tellChange("aws.kms", "Key", x.Account, "arn:aws:kms:"+RegionMark+":"+string(x.Account)+":key/"+string(id), string(id), changeOf(old, now))
}
