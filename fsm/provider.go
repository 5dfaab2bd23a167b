package fsm

import (
	"slices"
	"strings"
)

// Limits of identity providers, as in AWS ("IAM and AWS STS quotas").
const (
	MaxOIDCProviders   = 100 // per account
	MaxOIDCClients     = 100 // per provider
	MaxOIDCThumbprints = 5   // per provider
	maxOIDCText        = 255 // bytes of a URL; the handlers apply AWS's limits in characters
	maxOIDCClient      = 1020
	maxOIDCKeys        = 64 << 10
)

// OIDCProvider is an OpenID Connect identity provider of an account. An operator records its signing keys, or
// makes it an AllowedIssuer.
type OIDCProvider struct {
	Meta
	Account     AccountID `cbor:"1,keyasint"`
	URL         string    `cbor:"2,keyasint"` // without "https://", as in the ARN and in condition keys
	Created     int64     `cbor:"3,keyasint"` // Unix seconds
	Clients     []string  `cbor:"4,keyasint,omitempty"`
	Thumbprints []string  `cbor:"5,keyasint,omitempty"` // in the original order; stored and shown, but not compared with anything
	Tags        []Tag     `cbor:"6,keyasint,omitempty"`
	Keys        string    `cbor:"7,keyasint,omitempty"` // JWKS (RFC 7517) of public keys, JSON; empty until an operator has recorded them
	KeysAt      int64     `cbor:"8,keyasint,omitempty"` // Unix seconds when the keys were recorded
}

// ARN returns arn:aws:iam::ACCOUNT:oidc-provider/HOST/PATH.
func (p OIDCProvider) ARN() string { return oidcARN(p.Account) + p.URL }

func oidcARN(account AccountID) string {
	return "arn:aws:iam::" + string(account) + ":oidc-provider/"
}

func (p OIDCProvider) refuse(cause error) error { return Refuse(cause, "oidc-provider", p.ARN()) }

func (p OIDCProvider) valid() bool {
	return p.Account.Valid() && validIAM(p.URL, maxOIDCText) && validTexts(p.Clients, maxOIDCClient) && validTexts(p.Thumbprints, maxIAMName)
}

// validTexts reports whether every text has between 1 and longest bytes.
func validTexts(texts []string, longest int) bool {
	return !slices.ContainsFunc(texts, func(s string) bool { return s == "" || len(s) > longest })
}

// oidcKey is an account, a zero byte and a provider's URL.
type oidcKey string

func keyOfOIDC(account AccountID, url string) oidcKey { return oidcKey(Key(string(account), url)) }

var oidcProviders = NewTable(Schema[oidcKey, OIDCProvider]{
	Name: "iam-oidc-provider", Watch: watchRecord[oidcKey]("OIDC Provider", func(p OIDCProvider) (AccountID, string, string) { return p.Account, p.ARN(), p.URL }),
})

func OIDCProviderByARN(v *View, account AccountID, arn string) (OIDCProvider, bool) {
	url, ok := strings.CutPrefix(arn, oidcARN(account))
	if !ok || !validIAM(url, maxOIDCText) {
		return OIDCProvider{}, false
	}
	return oidcProviders.Get(v, keyOfOIDC(account, url))
}

// OIDCProvidersOf returns an account's providers in order of URL.
func OIDCProvidersOf(v *View, account AccountID) []OIDCProvider {
	var out []OIDCProvider
	for _, p := range oidcProviders.Scan(v, keyOfOIDC(account, "")) {
		out = append(out, p)
	}
	return out
}

// recordKinds are the commands about the other IAM records of accounts and users: identity providers, passwords,
// devices, credentials, certificates.
var recordKinds = []KindEntry{
	{240, Control, func() Command { return new(CreateOIDCProvider) }},
	{241, Control, func() Command { return new(UpdateOIDCProvider) }},
	{242, Control, func() Command { return new(DeleteOIDCProvider) }},
	{243, Control, func() Command { return new(PutProviderKeys) }},
	{244, Control, func() Command { return new(PutLoginProfile) }},
	{245, Control, func() Command { return new(DeleteLoginProfile) }},
	{246, Control, func() Command { return new(SetAccountAlias) }},
	{247, Control, func() Command { return new(SetPasswordPolicy) }},
	{248, Control, func() Command { return new(CreateMFADevice) }},
	{249, Control, func() Command { return new(UpdateMFADevice) }},
	{250, Control, func() Command { return new(DeleteMFADevice) }},
	{251, Control, func() Command { return new(PutJob) }},
	{252, Control, func() Command { return new(CreateCredential) }},
	{253, Control, func() Command { return new(UpdateCredential) }},
	{254, Control, func() Command { return new(DeleteCredential) }},
	{255, Control, func() Command { return new(CreateServerCertificate) }},
	{256, Control, func() Command { return new(UpdateServerCertificate) }},
	{257, Control, func() Command { return new(DeleteServerCertificate) }},
	{258, Control, func() Command { return new(PutSAMLProvider) }},
	{259, Control, func() Command { return new(DeleteSAMLProvider) }},
	{261, Control, func() Command { return new(SetTokenVersion) }},
	{262, Control, func() Command { return new(PutTokenIssuer) }},
}

type CreateOIDCProvider struct {
	Provider OIDCProvider `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), a URL that the account has already (ErrExists, naming the provider),
// and a provider, client or thumbprint beyond the limit (ErrLimit).
func (c *CreateOIDCProvider) Check(v *View) error {
	p := c.Provider
	if !p.valid() || p.Keys != "" {
		return p.refuse(ErrInvalid)
	}
	if !accounts.Has(v, p.Account) {
		return Refuse(ErrNotFound, "account", string(p.Account))
	}
	if oidcProviders.Has(v, keyOfOIDC(p.Account, p.URL)) {
		return Refuse(ErrExists, "oidc-provider", "https://"+p.URL)
	}
	if len(OIDCProvidersOf(v, p.Account)) >= MaxOIDCProviders {
		return OverLimit("OpenIdConnectProvidersPerAccount", MaxOIDCProviders)
	}
	return p.checkLimits()
}

func (p OIDCProvider) checkLimits() error {
	if len(p.Clients) > MaxOIDCClients {
		return OverLimit("ClientIdsPerOpenIdConnectProvider", MaxOIDCClients)
	}
	if len(p.Thumbprints) > MaxOIDCThumbprints {
		return OverLimit("ThumbprintsPerOpenIdConnectProvider", MaxOIDCThumbprints)
	}
	return nil
}

func (c *CreateOIDCProvider) Record(w *Writer) {
	oidcProviders.Put(w, keyOfOIDC(c.Provider.Account, c.Provider.URL), c.Provider)
}

// UpdateOIDCProvider replaces a provider's clients, thumbprints and tags. Provider.Rev is the revision that the
// decision was based on.
type UpdateOIDCProvider struct {
	Provider OIDCProvider `cbor:"1,keyasint"`
}

// Check refuses an unknown provider (ErrNotFound), one that was changed since (ErrConflict), and a client or thumbprint
// beyond the limit (ErrLimit).
func (c *UpdateOIDCProvider) Check(v *View) error {
	p := c.Provider
	if !p.valid() {
		return p.refuse(ErrInvalid)
	}
	have, ok := oidcProviders.Get(v, keyOfOIDC(p.Account, p.URL))
	if !ok {
		return p.refuse(ErrNotFound)
	}
	if have.Rev != p.Rev {
		return p.refuse(ErrConflict)
	}
	return p.checkLimits()
}

// Record does not change the time of creation and the keys.
func (c *UpdateOIDCProvider) Record(w *Writer) {
	key := keyOfOIDC(c.Provider.Account, c.Provider.URL)
	have, _ := oidcProviders.Get(&w.View, key)
	have.Clients, have.Thumbprints, have.Tags = c.Provider.Clients, c.Provider.Thumbprints, c.Provider.Tags
	oidcProviders.Put(w, key, have)
}

// DeleteOIDCProvider removes a provider with its keys.
type DeleteOIDCProvider struct {
	Account AccountID `cbor:"1,keyasint"`
	URL     string    `cbor:"2,keyasint"` // without "https://"
}

func (c *DeleteOIDCProvider) Check(v *View) error { return checkOIDC(v, c.Account, c.URL) }

func checkOIDC(v *View, account AccountID, url string) error {
	if p := (OIDCProvider{Account: account, URL: url}); !p.valid() || !oidcProviders.Has(v, keyOfOIDC(account, url)) {
		return p.refuse(ErrNotFound)
	}
	return nil
}

func (c *DeleteOIDCProvider) Record(w *Writer) { oidcProviders.Delete(w, keyOfOIDC(c.Account, c.URL)) }

// PutProviderKeys replaces the keys that verify a provider's tokens. Without keys none of its tokens is accepted.
type PutProviderKeys struct {
	Account AccountID `cbor:"1,keyasint"`
	URL     string    `cbor:"2,keyasint"`           // without "https://"
	Keys    string    `cbor:"3,keyasint,omitempty"` // JWKS of public keys, JSON
	At      int64     `cbor:"4,keyasint"`           // Unix seconds
}

// Check refuses an unknown provider (ErrNotFound) and keys of more than 64 KiB (ErrLimit).
func (c *PutProviderKeys) Check(v *View) error {
	if len(c.Keys) > maxOIDCKeys {
		return OverLimit("ProviderKeysSize", maxOIDCKeys)
	}
	return checkOIDC(v, c.Account, c.URL)
}

func (c *PutProviderKeys) Record(w *Writer) {
	key := keyOfOIDC(c.Account, c.URL)
	p, _ := oidcProviders.Get(&w.View, key)
	p.Keys, p.KeysAt = c.Keys, c.At
	oidcProviders.Put(w, key, p)
}
