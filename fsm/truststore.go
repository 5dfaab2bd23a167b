package fsm

import "strings"

// TrustStoreID is "ts-" and 16 hex digits, which the trust store's ARN has.
type TrustStoreID string

// TrustStore has what HTTPS listeners verify client certificates against.
type TrustStore struct {
	Meta
	ID             TrustStoreID     `cbor:"1,keyasint"`
	Account        AccountID        `cbor:"2,keyasint"`
	Name           string           `cbor:"3,keyasint"`
	CAs            [][]byte         `cbor:"4,keyasint"`           // DER
	Revocations    []RevocationList `cbor:"5,keyasint,omitempty"` // by ID
	LastRevocation int64            `cbor:"6,keyasint,omitempty"` // the highest ID so far
	Tags           []Tag            `cbor:"7,keyasint,omitempty"`
}

// RevocationList is a certificate revocation list in a trust store.
type RevocationList struct {
	ID      int64  `cbor:"1,keyasint"`
	CRL     []byte `cbor:"2,keyasint"` // DER
	Entries int64  `cbor:"3,keyasint,omitempty"`
}

// MutualTLS has an HTTPS listener ask clients for certificates.
type MutualTLS struct {
	// TrustStore is a key of TrustStores. If it is empty, certificates are optional and passed on unverified.
	TrustStore   string `cbor:"1,keyasint,omitempty"`
	IgnoreExpiry bool   `cbor:"2,keyasint,omitempty"`
	AdvertiseCAs bool   `cbor:"3,keyasint,omitempty"`
}

// TrustStores has the trust stores of all accounts. The key is BalancerKey.
var TrustStores = NewTable(Schema[string, TrustStore]{
	Name:  "trust-store",
	Owner: func(x *TrustStore) AccountID { return x.Account },
	ID:    func(x *TrustStore) string { return string(x.ID) },
	Is: Resource{
		Type: "trust-store", Prefix: "ts", Service: "elasticloadbalancing", Quota: "trust-stores", Limit: 20,
		Trail: "AWS::ElasticLoadBalancingV2::TrustStore",
	},
})

// Key returns the trust store's key.
func (x *TrustStore) Key() string { return BalancerKey(x.Account, x.Name) }

// ARN returns the trust store's ARN.
func (x *TrustStore) ARN(region string) string {
	return balancingARN(region, x.Account, "truststore/"+x.Name+"/"+strings.TrimPrefix(string(x.ID), "ts-"))
}
