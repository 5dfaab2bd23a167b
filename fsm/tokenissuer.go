package fsm

import "slices"

// TokenIssuer holds the keys with which an account signs identity tokens for services outside of Hive that trust the
// account (outbound web identity federation). When the account stops signing, the record stays as long as signed tokens
// are valid.
type TokenIssuer struct {
	Meta
	Account AccountID  `cbor:"1,keyasint"`
	ID      string     `cbor:"2,keyasint"`           // a UUID; part of the URL at which its keys are published
	URL     string     `cbor:"3,keyasint"`           // https://…: the issuer in its tokens
	Enabled bool       `cbor:"4,keyasint,omitempty"` // the account can sign tokens
	Keys    []TokenKey `cbor:"5,keyasint,omitempty"`
}

// TokenKey is a key that signs identity tokens.
type TokenKey struct {
	ID        string `cbor:"1,keyasint"`           // its thumbprint (RFC 7638)
	Algorithm string `cbor:"2,keyasint"`           // of JWS: "RS256", "ES384"
	Public    []byte `cbor:"3,keyasint"`           // PKIX, DER
	Secret    []byte `cbor:"4,keyasint,omitempty"` // PKCS #8, DER, sealed for SealContext; empty: no longer signs
	Until     int64  `cbor:"5,keyasint,omitempty"` // Unix seconds when the last token that it signed expires; 0: still signs
}

// SealContext returns the context that binds the sealed private key to its id.
func (k TokenKey) SealContext() string { return "token-key/" + k.ID }

// maxTokenKeys limits an issuer's keys: those that sign, and those whose tokens have not expired.
const maxTokenKeys = 64

var (
	tokenIssuers = NewTable(Schema[AccountID, TokenIssuer]{
		Name: "iam-token-issuer", Watch: watchRecord[AccountID]("Token Issuer", func(i TokenIssuer) (AccountID, string, string) {
			return i.Account, "arn:aws:iam::" + string(i.Account) + ":root", i.ID
		}),
	})
	tokenIssuerIDs = NewTable(Schema[string, issuerOwner]{Name: "iam-token-issuer-id"})
)

// issuerOwner maps an issuer's id to its account.
type issuerOwner struct {
	Account AccountID `cbor:"1,keyasint"`
}

// TokenIssuerOf returns an account's issuer, and whether it ever had one.
func TokenIssuerOf(v *View, account AccountID) (TokenIssuer, bool) {
	return tokenIssuers.Get(v, account)
}

// TokenIssuerByID finds an issuer of any account by its id.
func TokenIssuerByID(v *View, id string) (TokenIssuer, bool) {
	if !validIAM(id, maxIAMName) {
		return TokenIssuer{}, false
	}
	owner, ok := tokenIssuerIDs.Get(v, id)
	if !ok {
		return TokenIssuer{}, false
	}
	return TokenIssuerOf(v, owner.Account)
}

// PutTokenIssuer creates or replaces an account's issuer. Issuer.Rev is the revision that the decision was based on, or
// 0 when there was no issuer.
type PutTokenIssuer struct {
	Issuer TokenIssuer `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), an issuer that was created or changed since (ErrConflict), a change
// of the issuer's id (ErrInvalid), an id that another issuer has (ErrExists), and more keys than maxTokenKeys
// (ErrLimit).
func (c *PutTokenIssuer) Check(v *View) error {
	i := c.Issuer
	refuse := func(cause error) error { return Refuse(cause, "token-issuer", i.ID) }
	if !accounts.Has(v, i.Account) {
		return Refuse(ErrNotFound, "account", string(i.Account))
	}
	unnamed := func(k TokenKey) bool { return k.ID == "" || k.Algorithm == "" || len(k.Public) == 0 }
	if !validIAM(i.ID, maxIAMName) || i.URL == "" || slices.ContainsFunc(i.Keys, unnamed) {
		return refuse(ErrInvalid)
	}
	have, ok := TokenIssuerOf(v, i.Account)
	switch {
	case have.Rev != i.Rev:
		return refuse(ErrConflict)
	case ok && have.ID != i.ID:
		return refuse(ErrInvalid)
	case !ok && tokenIssuerIDs.Has(v, i.ID):
		return refuse(ErrExists)
	case len(i.Keys) > maxTokenKeys:
		return OverLimit("TokenKeysPerAccount", maxTokenKeys)
	}
	return nil
}

func (c *PutTokenIssuer) Record(w *Writer) {
	tokenIssuerIDs.Put(w, c.Issuer.ID, issuerOwner{c.Issuer.Account})
	tokenIssuers.Put(w, c.Issuer.Account, c.Issuer)
}
