package fsm

import (
	"slices"
	"strings"
)

// MaxServerCertificates is AWS's default quota of server certificates per account.
const MaxServerCertificates = 20

// maxCertificateText limits the total length of a certificate, its chain and its sealed key.
const maxCertificateText = 2<<20 + 64<<10

// ServerCertificate is a certificate with its private key that an account stores in IAM.
type ServerCertificate struct {
	Meta
	Account AccountID `cbor:"1,keyasint"`
	ID      EntityID  `cbor:"2,keyasint"`           // ASCA…
	Name    string    `cbor:"3,keyasint"`           // with its original upper and lower case; unique per account, ignoring case
	Path    string    `cbor:"4,keyasint"`           // begins and ends with a slash
	Created int64     `cbor:"5,keyasint"`           // Unix seconds
	Expires int64     `cbor:"6,keyasint"`           // Unix seconds
	Body    string    `cbor:"7,keyasint"`           // PEM
	Chain   string    `cbor:"8,keyasint,omitempty"` // PEM
	Key     []byte    `cbor:"9,keyasint"`           // PEM, sealed for SealContext
	Tags    []Tag     `cbor:"10,keyasint,omitempty"`
}

// ARN returns arn:aws:iam::ACCOUNT:server-certificate/PATH/NAME.
func (c ServerCertificate) ARN() string {
	return "arn:aws:iam::" + string(c.Account) + ":server-certificate" + c.Path + c.Name
}

// SealContext returns the context that binds the sealed key to this certificate.
func (c ServerCertificate) SealContext() string { return "server-certificate/" + string(c.ID) }

func (c ServerCertificate) refuse(cause error) error {
	return Refuse(cause, "server-certificate", c.Name)
}

func (c ServerCertificate) inUse(v *View) bool {
	return len(BalancersWithCertificate(v, c.Account, c.ARN())) > 0
}

func (c ServerCertificate) valid() bool {
	return c.Account.Valid() && validIAM(string(c.ID), maxIAMName) && validIAM(c.Name, maxIAMName) && validIAM(c.Path, maxIAMPath) &&
		strings.HasPrefix(c.Path, "/") && strings.HasSuffix(c.Path, "/") && c.Body != "" && len(c.Key) > 0 &&
		len(c.Body)+len(c.Chain)+len(c.Key) <= maxCertificateText
}

// certNameKey is an account, a zero byte and a certificate's name in lower case.
type certNameKey string

func keyOfCert(account AccountID, name string) certNameKey {
	return certNameKey(Key(string(account), strings.ToLower(name)))
}

var serverCertificates = NewTable(Schema[certNameKey, ServerCertificate]{
	Name:  "iam-server-certificate",
	Watch: watchRecord[certNameKey]("Server Certificate", func(c ServerCertificate) (AccountID, string, string) { return c.Account, c.ARN(), string(c.ID) }),
})

// ServerCertificateByName finds a server certificate of an account by its name, ignoring case.
func ServerCertificateByName(v *View, account AccountID, name string) (ServerCertificate, bool) {
	return serverCertificates.Get(v, keyOfCert(account, name))
}

// ServerCertificatesOf returns an account's server certificates in order of name (in lower case).
func ServerCertificatesOf(v *View, account AccountID) []ServerCertificate {
	var out []ServerCertificate
	for _, c := range serverCertificates.Scan(v, keyOfCert(account, "")) {
		out = append(out, c)
	}
	return out
}

type CreateServerCertificate struct {
	Certificate ServerCertificate `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), a name that is taken (ErrExists), and a certificate beyond the limit
// (ErrLimit).
func (c *CreateServerCertificate) Check(v *View) error {
	n := c.Certificate
	if !n.valid() {
		return n.refuse(ErrInvalid)
	}
	if !accounts.Has(v, n.Account) {
		return Refuse(ErrNotFound, "account", string(n.Account))
	}
	if serverCertificates.Has(v, keyOfCert(n.Account, n.Name)) {
		return n.refuse(ErrExists)
	}
	if len(ServerCertificatesOf(v, n.Account)) >= MaxServerCertificates {
		return OverLimit("ServerCertificatesPerAccount", MaxServerCertificates)
	}
	return nil
}

func (c *CreateServerCertificate) Record(w *Writer) {
	serverCertificates.Put(w, keyOfCert(c.Certificate.Account, c.Certificate.Name), c.Certificate)
}

// UpdateServerCertificate changes a certificate's name, path and tags.
type UpdateServerCertificate struct {
	Account AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint"` // its present name
	Rev     uint64    `cbor:"3,keyasint"` // the revision that the decision was based on
	NewName string    `cbor:"4,keyasint"`
	NewPath string    `cbor:"5,keyasint"`
	Tags    []Tag     `cbor:"6,keyasint,omitempty"`
}

// Check refuses an unknown certificate (ErrNotFound), one that was changed since (ErrConflict), and a name that another
// one has (ErrExists). A certificate that a listener uses cannot be renamed (ErrInUse).
func (c *UpdateServerCertificate) Check(v *View) error {
	have, ok := ServerCertificateByName(v, c.Account, c.Name)
	if !ok {
		return Refuse(ErrNotFound, "server-certificate", c.Name)
	}
	if have.Rev != c.Rev {
		return have.refuse(ErrConflict)
	}
	if (have.Name != c.NewName || have.Path != c.NewPath) && have.inUse(v) { // listeners refer to it by its ARN
		return have.refuse(ErrInUse)
	}
	have.Name, have.Path = c.NewName, c.NewPath
	if !have.valid() {
		return have.refuse(ErrInvalid)
	}
	if other, taken := ServerCertificateByName(v, c.Account, c.NewName); taken && other.ID != have.ID {
		return other.refuse(ErrExists)
	}
	return nil
}

func (c *UpdateServerCertificate) Record(w *Writer) {
	have, _ := ServerCertificateByName(&w.View, c.Account, c.Name)
	serverCertificates.Delete(w, keyOfCert(c.Account, c.Name))
	have.Name, have.Path, have.Tags = c.NewName, c.NewPath, slices.Clone(c.Tags)
	serverCertificates.Put(w, keyOfCert(c.Account, c.NewName), have)
}

type DeleteServerCertificate struct {
	Account AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint"`
}

// Check refuses an unknown certificate (ErrNotFound), and one that a listener uses (ErrInUse).
func (c *DeleteServerCertificate) Check(v *View) error {
	if !validIAM(c.Name, maxIAMName) || !serverCertificates.Has(v, keyOfCert(c.Account, c.Name)) {
		return Refuse(ErrNotFound, "server-certificate", c.Name)
	}
	if have, _ := ServerCertificateByName(v, c.Account, c.Name); have.inUse(v) {
		return have.refuse(ErrInUse)
	}
	return nil
}

func (c *DeleteServerCertificate) Record(w *Writer) {
	serverCertificates.Delete(w, keyOfCert(c.Account, c.Name))
}
