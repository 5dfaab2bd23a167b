package admin

// SSO is the configuration of single sign-on. Issuer is empty while it is disabled.
type SSO struct {
	Issuer       string       `json:"issuer"`
	ClientID     string       `json:"client_id,omitempty"`
	ClientSecret string       `json:"client_secret,omitempty"` // only in requests
	CLIClientID  string       `json:"cli_client_id,omitempty"`
	Scopes       []string     `json:"scopes,omitempty"`
	GroupsClaim  string       `json:"groups_claim,omitempty"`
	CA           string       `json:"ca,omitempty"`           // PEM
	RedirectURI  string       `json:"redirect_uri,omitempty"` // only in responses
	Mappings     []SSOMapping `json:"mappings"`               // only in responses
	// KeepSecret requests the current client secret, if the issuer and the client stay the same.
	KeepSecret bool `json:"keep_secret,omitempty"`
	// CLISecret is handed to every workstation.
	CLISecret string `json:"cli_client_secret,omitempty"`
}

// SSOMapping maps a provider's group to a role.
type SSOMapping struct {
	Group   string `json:"group"`
	Account string `json:"account"` // in requests also a name, or "" for the first account
	Role    string `json:"role"`
	// Policy requests a new role with this AWS managed policy.
	Policy string `json:"policy,omitempty"`
}

// Issuer is an OpenID Connect issuer whose keys nodes fetch. All operations on /v1/issuers answer with a list of them.
type Issuer struct {
	URL string `json:"url"`
	CA  string `json:"ca,omitempty"` // PEM; only in requests
}
