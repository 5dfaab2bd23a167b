package fsm

// TPM is the trusted platform module of an instance. It is recorded before the guest first runs, so its endorsement keys never change.
type TPM struct {
	Meta
	Node  NodeID           `cbor:"1,keyasint"` // that has saved the state: its own file is at least as new
	State []byte           `cbor:"2,keyasint"` // swtpm's permanent state, sealed
	Keys  []EndorsementKey `cbor:"3,keyasint"`
}

// EndorsementKey is the public part of a key that identifies a TPM.
type EndorsementKey struct {
	Type string `cbor:"1,keyasint"` // as EC2 names it: rsa-2048, ecc-sec-p384
	TPMT []byte `cbor:"2,keyasint"` // TPMT_PUBLIC
	DER  []byte `cbor:"3,keyasint"` // SubjectPublicKeyInfo
}

// TPMs has a record for each instance with a TPM, from its first start until it is terminated.
var TPMs = NewTable(Schema[InstanceID, TPM]{Name: "tpm"})

// TPMContext binds the state of a TPM to its instance.
func TPMContext(id InstanceID) string { return "tpm/" + string(id) }
