package fsm

// CredentialType is a type of credential that a user can have beside access keys and a password.
type CredentialType string

// These names also appear in refusals as the kind of resource.
const (
	SSHPublicKey       CredentialType = "ssh-public-key"
	SigningCertificate CredentialType = "signing-certificate"
	ServiceSpecific    CredentialType = "service-specific-credential"
)

// Limits of credentials per user, as in AWS.
const (
	MaxSSHKeysPerUser              = 5
	MaxSigningCertificatesPerUser  = 2
	MaxServiceSpecificCredsPerUser = 2 // per service
	maxCredentialBody              = 32 << 10
)

// UserCredential is a credential that Hive stores and shows. No service of Hive accepts it for authentication.
type UserCredential struct {
	Meta
	Account     AccountID      `cbor:"1,keyasint"`
	User        EntityID       `cbor:"2,keyasint"`
	Type        CredentialType `cbor:"3,keyasint"`
	ID          string         `cbor:"4,keyasint"` // "APKA…" for an SSH key, 24 or more characters for a certificate, "ACCA…" for a service
	Created     int64          `cbor:"5,keyasint"` // Unix seconds
	Inactive    bool           `cbor:"6,keyasint,omitempty"`
	Body        string         `cbor:"7,keyasint,omitempty"`  // the public key as it was given, the certificate's PEM, or the service's name
	Fingerprint string         `cbor:"8,keyasint,omitempty"`  // for an SSH key its MD5 as pairs of digits, for a certificate its SHA-256
	Name        string         `cbor:"9,keyasint,omitempty"`  // the user name at the service
	Secret      []byte         `cbor:"10,keyasint,omitempty"` // the password at the service, sealed for SealContext
	Expires     int64          `cbor:"11,keyasint,omitempty"` // Unix seconds; 0: never
}

// SealContext returns the context that binds the sealed secret to this credential.
func (c UserCredential) SealContext() string { return string(c.Type) + "/" + c.ID }

func (c UserCredential) refuse(cause error) error { return Refuse(cause, string(c.Type), c.ID) }

func (c UserCredential) valid() bool {
	known := c.Type == SSHPublicKey || c.Type == SigningCertificate || c.Type == ServiceSpecific
	return known && validIAM(c.ID, maxIAMName) && c.Body != "" && len(c.Body) <= maxCredentialBody
}

func (c UserCredential) key() userPartKey {
	return keyOfUserPart(c.Account, c.User, string(c.Type), c.ID)
}

var userCredentials = NewTable(Schema[userPartKey, UserCredential]{
	Name: "iam-credential", Watch: watchOwned[userPartKey]("Credential", func(c UserCredential) (AccountID, EntityID, string) { return c.Account, c.User, c.ID }),
})

// CredentialOf returns a credential of a user.
func CredentialOf(v *View, account AccountID, user EntityID, kind CredentialType, id string) (UserCredential, bool) {
	return userCredentials.Get(v, keyOfUserPart(account, user, string(kind), id))
}

// CredentialsOf returns a user's credentials in order of type and id.
func CredentialsOf(v *View, account AccountID, user EntityID) []UserCredential {
	var out []UserCredential
	for _, c := range userCredentials.Scan(v, keyOfUserPart(account, user, "")) {
		out = append(out, c)
	}
	return out
}

// CreateCredential adds a credential to a user.
type CreateCredential struct {
	Credential UserCredential `cbor:"1,keyasint"`
}

// Check refuses an unknown user (ErrNotFound), an id or body that the user has already (ErrExists), and a credential
// beyond the limit (ErrLimit).
func (c *CreateCredential) Check(v *View) error {
	n := c.Credential
	if !n.valid() {
		return n.refuse(ErrInvalid)
	}
	if _, ok := UserByID(v, n.Account, n.User); !ok {
		return Refuse(ErrNotFound, "user", string(n.User))
	}
	count := 0
	for _, have := range CredentialsOf(v, n.Account, n.User) {
		if have.Type != n.Type || n.Type == ServiceSpecific && have.Body != n.Body {
			continue
		}
		if have.ID == n.ID || n.Type != ServiceSpecific && have.Fingerprint == n.Fingerprint {
			return n.refuse(ErrExists)
		}
		count++
	}
	name, most := n.limit()
	if count >= most {
		return OverLimit(name, most)
	}
	return nil
}

func (c UserCredential) limit() (name string, most int) {
	switch c.Type {
	case SSHPublicKey:
		return "SSHPublicKeysPerUser", MaxSSHKeysPerUser
	case SigningCertificate:
		return "CertificatesPerUser", MaxSigningCertificatesPerUser
	default:
		return "ServiceSpecificCredentialsPerUser", MaxServiceSpecificCredsPerUser
	}
}

func (c *CreateCredential) Record(w *Writer) {
	userCredentials.Put(w, c.Credential.key(), c.Credential)
}

// UpdateCredential enables or disables a credential, or replaces its secret.
type UpdateCredential struct {
	Account  AccountID      `cbor:"1,keyasint"`
	User     EntityID       `cbor:"2,keyasint"`
	Type     CredentialType `cbor:"3,keyasint"`
	ID       string         `cbor:"4,keyasint"`
	Inactive bool           `cbor:"5,keyasint,omitempty"`
	Secret   []byte         `cbor:"6,keyasint,omitempty"` // if set, only the secret changes; if empty, only Inactive does
}

// Check refuses a credential that the user does not have (ErrNotFound).
func (c *UpdateCredential) Check(v *View) error {
	return checkCredential(v, UserCredential{Account: c.Account, User: c.User, Type: c.Type, ID: c.ID})
}

func checkCredential(v *View, c UserCredential) error {
	if !userCredentials.Has(v, c.key()) {
		return c.refuse(ErrNotFound)
	}
	return nil
}

func (c *UpdateCredential) Record(w *Writer) {
	have, _ := CredentialOf(&w.View, c.Account, c.User, c.Type, c.ID)
	if len(c.Secret) > 0 {
		have.Secret = c.Secret
	} else {
		have.Inactive = c.Inactive
	}
	userCredentials.Put(w, have.key(), have)
}

// DeleteCredential removes a credential from a user.
type DeleteCredential struct {
	Account AccountID      `cbor:"1,keyasint"`
	User    EntityID       `cbor:"2,keyasint"`
	Type    CredentialType `cbor:"3,keyasint"`
	ID      string         `cbor:"4,keyasint"`
}

// Check refuses a credential that the user does not have (ErrNotFound).
func (c *DeleteCredential) Check(v *View) error {
	return checkCredential(v, UserCredential{Account: c.Account, User: c.User, Type: c.Type, ID: c.ID})
}

func (c *DeleteCredential) Record(w *Writer) {
	userCredentials.Delete(w, keyOfUserPart(c.Account, c.User, string(c.Type), c.ID))
}
