package fsm

// Singleton is the key in tables that have at most one record.
const Singleton = "cluster"

// Contexts of the sealed keys.
const (
	SealedEndpointKey = "endpoint-certificate/key"
	SealedACMEKey     = "acme-account/key"
)

// EndpointCertificate is the TLS certificate that all nodes serve for the cluster's name.
type EndpointCertificate struct {
	Meta
	Chain [][]byte `cbor:"1,keyasint"` // DER, the leaf first
	Key   []byte   `cbor:"2,keyasint"` // PKCS #8, sealed with SealedEndpointKey
	Root  []byte   `cbor:"3,keyasint"` // DER of the CA that verified the chain
}

// EndpointCertificates has the certificate under the key Singleton.
var EndpointCertificates = NewTable(Schema[string, EndpointCertificate]{Name: "endpoint-certificate"})

// ACMEAccount is the account with which the leader orders the EndpointCertificate.
type ACMEAccount struct {
	Meta
	Directory string `cbor:"1,keyasint"`
	URL       string `cbor:"2,keyasint"`           // of the account
	Key       []byte `cbor:"3,keyasint"`           // PKCS #8, sealed with SealedACMEKey
	CA        string `cbor:"4,keyasint,omitempty"` // PEM; trusted besides the system's CAs
	HTTPPort  uint16 `cbor:"5,keyasint,omitempty"` // of HTTP-01 challenges; 0 selects DNS-01
	Request   string `cbor:"6,keyasint,omitempty"` // random; set while an operator's request is pending
	Failures  int    `cbor:"7,keyasint,omitempty"` // consecutive failed orders
	FailedAt  int64  `cbor:"8,keyasint,omitempty"` // Unix seconds
	Cause     string `cbor:"9,keyasint,omitempty"`
	// Challenges are those of the running order. They are replicated because the CA may ask any node.
	Challenges []ACMEChallenge `cbor:"10,keyasint,omitempty"`
	RetryAfter int64           `cbor:"11,keyasint,omitempty"` // seconds after FailedAt, as the CA has asked
}

// ACMEChallenge is the response to a challenge.
type ACMEChallenge struct {
	Name  string `cbor:"1,keyasint"` // of a TXT record, or an HTTP path
	Value string `cbor:"2,keyasint"`
}

// ACMEAccounts has the account under the key Singleton.
var ACMEAccounts = NewTable(Schema[string, ACMEAccount]{Name: "acme-account"})
