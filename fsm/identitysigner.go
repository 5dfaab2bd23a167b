package fsm

// SealedIdentityKey is the context of the sealed key of the IdentitySigner.
const SealedIdentityKey = "identity-signer/key"

// IdentitySigner is the RSA key with which all nodes sign instance identity documents. Verifiers pin its certificate,
// as they pin that of an AWS region.
type IdentitySigner struct {
	Meta
	Cert []byte `cbor:"1,keyasint"` // DER
	Key  []byte `cbor:"2,keyasint"` // PKCS #1, sealed with SealedIdentityKey
}

// TopicSigner is the key in IdentitySigners of the signer of SNS's messages.
const TopicSigner = "sns"

// IdentitySigners has the signer of identity documents under the key Singleton.
var IdentitySigners = NewTable(Schema[string, IdentitySigner]{Name: "identity-signer"})
