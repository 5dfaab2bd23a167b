package admin

import "time"

// Certificates describes the certificates that clients see.
type Certificates struct {
	CAFingerprint string       `json:"ca_fingerprint"`
	Name          string       `json:"cluster_name,omitempty"`
	Endpoint      *Certificate `json:"endpoint,omitempty"` // nil: the cluster's CA also certifies its name
	ACME          *ACME        `json:"acme,omitempty"`
}

// Certificate describes the endpoint certificate.
type Certificate struct {
	Names       []string  `json:"names"`
	Issuer      string    `json:"issuer"`
	Fingerprint string    `json:"fingerprint"`
	NotBefore   time.Time `json:"not_before"`
	NotAfter    time.Time `json:"not_after"`
	CoversName  bool      `json:"covers_cluster_name"`
}

// ExpiresSoon reports whether less than 30 days and less than a quarter of the lifetime are left. ACME renews earlier.
func (c Certificate) ExpiresSoon(now time.Time) bool {
	return c.NotAfter.Sub(now) < min(30*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
}

// ACME is the state of automatic renewal.
type ACME struct {
	Directory string `json:"directory"`
	Account   string `json:"account"`
	Challenge string `json:"challenge"`
	Pending   bool   `json:"pending"`  // a requested certificate has not been issued yet
	Failures  int    `json:"failures"` // consecutive failed orders
	Error     string `json:"error,omitempty"`
}

// CertificateImport has an operator's certificate, in PEM.
type CertificateImport struct {
	Chain string `json:"chain"`
	Key   string `json:"key"`
	CA    string `json:"ca,omitempty"`
}

// ACMERequest configures ACME.
type ACMERequest struct {
	Directory    string `json:"directory"`
	Email        string `json:"email,omitempty"`
	AgreeToTerms bool   `json:"agree_to_terms,omitempty"`
	CA           string `json:"ca,omitempty"`        // PEM
	HTTPPort     uint16 `json:"http_port,omitempty"` // of HTTP-01 challenges; 0 selects DNS-01
	EABKeyID     string `json:"eab_key_id,omitempty"`
	EABKey       string `json:"eab_key,omitempty"` // base64url; not stored
	// These request the current settings, if the directory stays the same.
	KeepCA        bool `json:"keep_ca,omitempty"`
	KeepChallenge bool `json:"keep_challenge,omitempty"`
	KeepPort      bool `json:"keep_port,omitempty"`
}
