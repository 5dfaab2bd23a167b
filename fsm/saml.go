package fsm

import "strings"

// AWS's quotas of SAML providers per account, and of private keys per provider.
const (
	MaxSAMLProviders = 100
	MaxSAMLKeys      = 2
)

// maxSAMLMetadata is below AWS's limit (10,000,000 characters), because every record passes through the log of every
// node.
const maxSAMLMetadata = 2 << 20

// SAMLProvider is a SAML identity provider of an account.
type SAMLProvider struct {
	Meta
	Account    AccountID `cbor:"1,keyasint"`
	Name       string    `cbor:"2,keyasint"`
	Created    int64     `cbor:"3,keyasint"`           // Unix seconds
	ValidUntil int64     `cbor:"4,keyasint"`           // Unix seconds when its metadata expires
	Metadata   string    `cbor:"5,keyasint"`           // XML, as it was given
	UUID       string    `cbor:"6,keyasint"`           // the provider's unique identifier in AWS's words
	Encryption string    `cbor:"7,keyasint,omitempty"` // whether assertions must be encrypted: "Required" or "Allowed"
	Keys       []SAMLKey `cbor:"8,keyasint,omitempty"` // decrypt assertions; newest first
	Tags       []Tag     `cbor:"9,keyasint,omitempty"`
}

// SAMLKey is a private key of a SAML provider.
type SAMLKey struct {
	ID     string `cbor:"1,keyasint"`
	Added  int64  `cbor:"2,keyasint"` // Unix seconds
	Secret []byte `cbor:"3,keyasint"` // PEM, sealed for "saml-key/" and the id
}

// SealContext returns the context that binds the sealed key to its id.
func (k SAMLKey) SealContext() string { return "saml-key/" + k.ID }

// ARN returns arn:aws:iam::ACCOUNT:saml-provider/NAME.
func (p SAMLProvider) ARN() string { return samlPrefix(p.Account) + p.Name }

func samlPrefix(account AccountID) string {
	return "arn:aws:iam::" + string(account) + ":saml-provider/"
}

func (p SAMLProvider) refuse(cause error) error { return Refuse(cause, "saml-provider", p.ARN()) }

// samlKey is an account, a zero byte and a provider's name.
type samlKey string

func keyOfSAML(account AccountID, name string) samlKey { return samlKey(Key(string(account), name)) }

var samlProviders = NewTable(Schema[samlKey, SAMLProvider]{
	Name: "iam-saml-provider", Watch: watchRecord[samlKey]("SAML Provider", func(p SAMLProvider) (AccountID, string, string) { return p.Account, p.ARN(), p.UUID }),
})

func SAMLProviderByARN(v *View, account AccountID, arn string) (SAMLProvider, bool) {
	name, ok := strings.CutPrefix(arn, samlPrefix(account))
	if !ok || !validIAM(name, maxIAMName) {
		return SAMLProvider{}, false
	}
	return samlProviders.Get(v, keyOfSAML(account, name))
}

// SAMLProvidersOf returns an account's providers in order of name.
func SAMLProvidersOf(v *View, account AccountID) []SAMLProvider {
	var out []SAMLProvider
	for _, p := range samlProviders.Scan(v, keyOfSAML(account, "")) {
		out = append(out, p)
	}
	return out
}

// PutSAMLProvider creates a provider if Make is set. Otherwise it replaces the provider, and Provider.Rev is the
// revision that the decision was based on.
type PutSAMLProvider struct {
	Provider SAMLProvider `cbor:"1,keyasint"`
	Make     bool         `cbor:"2,keyasint,omitempty"`
}

// Check refuses an unknown account (ErrNotFound), what checkPut refuses, and a provider beyond the limit (ErrLimit).
func (c *PutSAMLProvider) Check(v *View) error {
	p := c.Provider
	if !p.Account.Valid() || !validIAM(p.Name, maxIAMName) || p.Metadata == "" {
		return p.refuse(ErrInvalid)
	}
	if len(p.Metadata) > maxSAMLMetadata {
		return OverLimit("SAMLMetadataSize", maxSAMLMetadata)
	}
	if len(p.Keys) > MaxSAMLKeys {
		return OverLimit("PrivateKeysPerSAMLProvider", MaxSAMLKeys)
	}
	if !accounts.Has(v, p.Account) {
		return Refuse(ErrNotFound, "account", string(p.Account))
	}
	have, ok := samlProviders.Get(v, keyOfSAML(p.Account, p.Name))
	if err := checkPut(c.Make, ok, have.Rev, p.Rev, p.refuse); err != nil {
		return err
	}
	if c.Make && len(SAMLProvidersOf(v, p.Account)) >= MaxSAMLProviders {
		return OverLimit("SAMLProvidersPerAccount", MaxSAMLProviders)
	}
	return nil
}

func (c *PutSAMLProvider) Record(w *Writer) {
	samlProviders.Put(w, keyOfSAML(c.Provider.Account, c.Provider.Name), c.Provider)
}

type DeleteSAMLProvider struct {
	Account AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint"`
}

// Check refuses an unknown provider (ErrNotFound).
func (c *DeleteSAMLProvider) Check(v *View) error {
	if p := (SAMLProvider{Account: c.Account, Name: c.Name}); !validIAM(c.Name, maxIAMName) || !samlProviders.Has(v, keyOfSAML(c.Account, c.Name)) {
		return p.refuse(ErrNotFound)
	}
	return nil
}

func (c *DeleteSAMLProvider) Record(w *Writer) { samlProviders.Delete(w, keyOfSAML(c.Account, c.Name)) }
