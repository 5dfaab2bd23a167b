package fsm

// KeyRing has the keys of an account, which seal the data keys of its volumes. Package keystore reads and writes it.
type KeyRing struct {
	Meta
	ID       string       `cbor:"1,keyasint"` // a UUID, which ARNs contain
	Versions []KeyVersion `cbor:"2,keyasint"` // oldest first; the last one seals new data keys, and the others still open theirs
}

// KeyVersion is one key of an account.
type KeyVersion struct {
	Number  uint32 `cbor:"1,keyasint"` // from 1
	Created int64  `cbor:"2,keyasint"` // Unix ms
	Sealed  []byte `cbor:"3,keyasint"` // 32 bytes, sealed with the cluster's seal key
}

// KeyRings has the ring of each account that has encrypted anything.
var KeyRings = NewTable(Schema[AccountID, KeyRing]{Name: "key-ring"})

// VolumeKeyUse names what a volume's data key is for. The key store binds the sealed key to it. Snapshots and clones have the key of
// their volume, so the name is that of their lineage.
func VolumeKeyUse(lineage string) string { return "volume/" + lineage }

// VolumeKeySize is the length of a volume's data key in bytes: two AES-256 keys, as XTS needs them.
const VolumeKeySize = 64

// EBSSettings are an account's settings for new volumes and snapshots.
type EBSSettings struct {
	Meta
	Encrypt     bool   `cbor:"1,keyasint,omitempty"` // new volumes are encrypted, whether or not the request asks for it
	BlockPublic string `cbor:"2,keyasint,omitempty"` // "block-all-sharing" or "block-new-sharing" of snapshots with everybody; "": neither

	Key CustomerKeyID `cbor:"3,keyasint,omitempty"` // for new volumes whose request names none; "": the account's key ring

	KeyName string `cbor:"4,keyasint,omitempty"` // Key as requested
}

// EBSSettingsOf has the settings of each account that has changed them.
var EBSSettingsOf = NewTable(Schema[AccountID, EBSSettings]{Name: "ebs-settings"})
