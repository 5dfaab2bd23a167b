package fsm

// KeyKind is a kind of the cluster's keys.
type KeyKind string

// Kinds of keys that rotate.
const (
	KeyGossip       KeyKind = "gossip"       // encrypts what nodes tell about each other
	KeyCertificates KeyKind = "certificates" // of the nodes, with their private keys
	KeyCA           KeyKind = "ca"           // signs the certificates
	KeySettings     KeyKind = "settings"     // signs the settings
	KeySeal         KeyKind = "seal"         // seals the secrets in the records
	KeyStorage      KeyKind = "storage"      // of the accounts: they seal the keys of volumes, snapshots and objects
)

// KeyStep is how far the rotation of a key is. A step ends when all members have carried it out. Not every kind has all steps.
type KeyStep int

// Steps of a rotation, in their order.
const (
	KeySettled KeyStep = 0 // none runs
	KeyWanted  KeyStep = 1 // it waits until the rotations of other kinds are over
	KeyAccept  KeyStep = 2 // all nodes get the new key, and accept both
	KeyUse     KeyStep = 3 // all nodes use the new key
	KeyRenew   KeyStep = 4 // what the old key has protected is protected by the new one
	KeyRest    KeyStep = 5 // the old key only opens what cannot be renewed, until that has ended
	KeyDrop    KeyStep = 6 // all nodes forget the old key
)

// KeyRotation is the last rotation of a kind of keys. The record of the cluster has the key in use. The other one, while there is one, is here:
// until KeyUse the new one, and from then on the old one. So a node learns from these two records alone which keys it needs.
type KeyRotation struct {
	Meta
	ID    string  `cbor:"1,keyasint"` // tells two rotations apart
	Step  KeyStep `cbor:"2,keyasint,omitempty"`
	Began int64   `cbor:"3,keyasint"`           // Unix seconds
	Since int64   `cbor:"4,keyasint,omitempty"` // when the key in use began to be used, in Unix seconds; 0: when the cluster was founded
	Other []byte  `cbor:"5,keyasint,omitempty"` // the other key, sealed
	Known []byte  `cbor:"6,keyasint,omitempty"` // the public part of Other: the CA's certificate (PEM), the key that verifies settings, or a digest of the new seal key

	Hasty bool  `cbor:"8,keyasint,omitempty"` // KeyRest does not wait for sessions to end
	Until int64 `cbor:"9,keyasint,omitempty"` // when KeyRest ends, in Unix seconds

	Vouched []byte `cbor:"7,keyasint,omitempty"` // signature of the old key for settings, by which nodes believe the new one

	// Chain has the successive keys for settings, oldest first. A node that has missed rotations follows it to verify
	// that it is no member any more.
	Chain []KeyLink `cbor:"10,keyasint,omitempty"`
	// Again starts another rotation when this one ends, with AgainHasty as its Hasty.
	Again      bool `cbor:"11,keyasint,omitempty"`
	AgainHasty bool `cbor:"12,keyasint,omitempty"`
}

// KeyLink is a public key for settings, signed by its predecessor.
type KeyLink struct {
	Key       []byte `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"`
}

// Running reports whether nodes have something to do.
func (r KeyRotation) Running() bool { return r.Step > KeyWanted }

// KeyRotations has the rotations.
var KeyRotations = NewTable(Schema[KeyKind, KeyRotation]{Name: "key-rotation"})

// ReadCluster returns the record of the cluster. The decision is refused if it changes, which it also does when a node joins.
func ReadCluster(d *Draft) (Cluster, bool) { return clusters.Read(d, theCluster) }

// SaveCluster changes the record of the cluster.
func SaveCluster(d *Draft, c Cluster) { clusters.Save(d, theCluster, c) }

// RevokeTokens revokes all join tokens that could still be used.
func RevokeTokens(d *Draft) {
	for id, t := range Tokens.Scan(d.v, "") {
		if !t.Revoked && t.UsesLeft > 0 {
			t.Revoked = true
			Tokens.Save(d, id, t)
		}
	}
}
