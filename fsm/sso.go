package fsm

// SealedSSOSecret is the context of the sealed client secret.
const SealedSSOSecret = "sso-provider/client-secret"

// SSOProvider is the OpenID Connect provider at which people sign in to the console and the CLI.
type SSOProvider struct {
	Meta
	Issuer       string       `cbor:"1,keyasint"`
	ClientID     string       `cbor:"2,keyasint"`           // of the console
	ClientSecret []byte       `cbor:"3,keyasint,omitempty"` // sealed with SealedSSOSecret
	CLIClientID  string       `cbor:"4,keyasint,omitempty"` // a public client; "" disables sign-in from the CLI
	Scopes       []string     `cbor:"5,keyasint"`
	GroupsClaim  string       `cbor:"6,keyasint"`
	CA           string       `cbor:"7,keyasint,omitempty"` // PEM; trusted besides the system's CAs
	Mappings     []SSOMapping `cbor:"8,keyasint,omitempty"`
	// CLISecret is public: Google requires it even of a client that cannot keep it.
	CLISecret string `cbor:"9,keyasint,omitempty"`
}

// SSOMapping lets the members of a provider's group assume a role. It has the role's ID, so it does not apply to a
// later role with the same name.
type SSOMapping struct {
	Group   string    `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Role    EntityID  `cbor:"3,keyasint"`
}

// SSOProviders has the provider under the key Singleton.
var SSOProviders = NewTable(Schema[string, SSOProvider]{Name: "sso-provider"})

// SSOPrincipal represents single sign-on in an account's trust policies. It is not named after the issuer, because an
// account's own IAM provider for that issuer would then bypass the mappings.
func SSOPrincipal(account AccountID) OIDCProvider {
	return OIDCProvider{Account: account, URL: "sso.hive.internal"}
}

// AllowedIssuer is an OpenID Connect issuer from which nodes may fetch the keys for accounts' providers.
type AllowedIssuer struct {
	Meta
	CA string `cbor:"1,keyasint,omitempty"` // PEM; trusted besides the system's CAs
}

// AllowedIssuers has them by their URLs.
var AllowedIssuers = NewTable(Schema[string, AllowedIssuer]{Name: "allowed-issuer"})
