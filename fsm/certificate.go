package fsm

import (
	"errors"
	"strings"
	"time"
)

// CertificateID is "cert-" and the UUID in the certificate's ARN.
type CertificateID string

// Statuses of a Certificate, as ACM names them.
const (
	CertificatePending  = "PENDING_VALIDATION"
	CertificateIssued   = "ISSUED"
	CertificateExpired  = "EXPIRED"
	CertificateTimedOut = "VALIDATION_TIMED_OUT"
	CertificateFailed   = "FAILED"
)

// Certificate is a TLS certificate in ACM. Its times are Unix seconds.
type Certificate struct {
	Meta
	ID        CertificateID `cbor:"1,keyasint"`
	Account   AccountID     `cbor:"2,keyasint"`
	ARN       string        `cbor:"3,keyasint"`
	Status    string        `cbor:"4,keyasint"`
	Names     []string      `cbor:"5,keyasint,omitempty"` // the main domain name first
	Algorithm string        `cbor:"6,keyasint"`           // of the key: "RSA_2048"
	Imported  bool          `cbor:"7,keyasint,omitempty"`
	Created   int64         `cbor:"8,keyasint"`
	Tags      []Tag         `cbor:"9,keyasint,omitempty"`

	// These are set when the certificate is issued or imported.
	Body      string `cbor:"10,keyasint,omitempty"` // PEM
	Chain     string `cbor:"11,keyasint,omitempty"` // PEM, the issuer first
	Key       []byte `cbor:"12,keyasint,omitempty"` // PEM, sealed for SealContext
	Issued    int64  `cbor:"13,keyasint,omitempty"`
	NotBefore int64  `cbor:"14,keyasint,omitempty"`
	NotAfter  int64  `cbor:"15,keyasint,omitempty"`

	// These belong to requested certificates.
	Token          string `cbor:"16,keyasint,omitempty"` // idempotency token
	NoTransparency bool   `cbor:"17,keyasint,omitempty"` // it must not appear in certificate transparency logs
	Exportable     bool   `cbor:"18,keyasint,omitempty"`
	Exported       bool   `cbor:"19,keyasint,omitempty"`
	ACME           bool   `cbor:"20,keyasint,omitempty"` // the issuer is the ACME CA instead of the account's
	Renewal        string `cbor:"21,keyasint,omitempty"` // ACM's status of the last renewal
	Updated        int64  `cbor:"22,keyasint,omitempty"` // last change of Renewal or Failures
	Failures       int    `cbor:"23,keyasint,omitempty"` // consecutive failed ACME orders
	Reason         string `cbor:"24,keyasint,omitempty"` // ACM's reason of a failed request or renewal
	Method         string `cbor:"25,keyasint,omitempty"` // of validation: DNS or EMAIL
	RetryAfter     int64  `cbor:"26,keyasint,omitempty"` // seconds after a failed order, as the CA has asked
}

// SealContext returns the context that binds the sealed key to this certificate.
func (c *Certificate) SealContext() string { return "certificate/" + string(c.ID) }

// AccountCA issues the certificates that one account requests from ACM. No node trusts it.
type AccountCA struct {
	Meta
	Account     AccountID `cbor:"1,keyasint"`
	Certificate []byte    `cbor:"2,keyasint"` // DER
	Key         []byte    `cbor:"3,keyasint"` // PEM, sealed for SealContext
}

// SealContext returns the context that binds the sealed key to this account.
func (c *AccountCA) SealContext() string { return "account-ca/" + string(c.Account) }

// CertificateOrder has the DNS-01 challenges of an account's running ACME order.
type CertificateOrder struct {
	Meta
	Challenges []ACMEChallenge `cbor:"1,keyasint"`
}

// Tables of ACM.
var (
	Certificates = NewTable(Schema[CertificateID, Certificate]{
		Name: "certificate", Owner: func(x *Certificate) AccountID { return x.Account }, Watch: tellCertificate,
		Is: Resource{
			Type: "certificate", Prefix: "cert", Service: "acm", Quota: "certificates", Limit: 2500,
			Trail: "AWS::CertificateManager::Certificate",
		},
	})
	AccountCAs        = NewTable(Schema[AccountID, AccountCA]{Name: "account-ca"})
	CertificateOrders = NewTable(Schema[AccountID, CertificateOrder]{Name: "certificate-order"})
)

// CertificateIDOf returns the id in a certificate's ARN.
func CertificateIDOf(arn string) CertificateID { return CertificateID("cert-" + lastSegment(arn)) }

func lastSegment(arn string) string { return arn[strings.LastIndexByte(arn, '/')+1:] }

// CertificateByARN finds an ACM certificate of an account.
func CertificateByARN(v *View, account AccountID, arn string) (Certificate, bool) {
	if c, ok := Certificates.Get(v, CertificateIDOf(arn)); ok && c.Account == account && c.ARN == arn {
		return c, true
	}
	return Certificate{}, false
}

// tellCertificate publishes ACM's events.
func tellCertificate(w *Writer, _ CertificateID, old, now *Certificate) {
	if old == nil || now == nil {
		return
	}
	n := Notice{Source: "aws.acm", Account: now.Account, Resources: []string{now.ARN}, Detail: map[string]string{}}
	switch {
	case now.Body != old.Body:
		n.DetailType = "ACM Certificate Available"
	case now.Status != old.Status && now.Status == CertificateExpired:
		n.DetailType = "ACM Certificate Expired"
	case now.Renewal != old.Renewal && (now.Renewal == CertificatePending || now.Renewal == CertificateFailed):
		n.DetailType = "ACM Certificate Renewal Action Required"
	default:
		return
	}
	if len(now.Names) > 0 {
		n.Detail["CommonName"] = now.Names[0]
	}
	w.Publish(n)
}

// TLSCertificate is what a listener needs of an ACM certificate or an IAM server certificate. Chain and the opened key
// are the arguments of tls.X509KeyPair.
type TLSCertificate struct {
	Chain       string // PEM, the leaf first
	SealedKey   []byte
	SealContext string
}

// TLSCertificateTables returns the tables that TLSCertificateOf reads.
func TLSCertificateTables() []AnyTable { return []AnyTable{Certificates, serverCertificates} }

// TLSCertificateOf resolves the ARN of an account's ACM certificate or IAM server certificate. It finds an expired
// certificate, but none that has yet to be issued.
func TLSCertificateOf(v *View, account AccountID, arn string) (TLSCertificate, bool) {
	if c, ok := CertificateByARN(v, account, arn); ok && c.Body != "" {
		return TLSCertificate{c.Body + c.Chain, c.Key, c.SealContext()}, true
	}
	if c, ok := ServerCertificateByName(v, account, lastSegment(arn)); ok && c.ARN() == arn {
		return TLSCertificate{c.Body + "\n" + c.Chain, c.Key, c.SealContext()}, true
	}
	return TLSCertificate{}, false
}

// ReadTLSCertificate is like TLSCertificateOf. The decision is refused if the certificate is deleted meanwhile.
func ReadTLSCertificate(d *Draft, account AccountID, arn string) (TLSCertificate, bool) {
	Certificates.Read(d, CertificateIDOf(arn))
	serverCertificates.Read(d, keyOfCert(account, lastSegment(arn)))
	return TLSCertificateOf(d.View(), account, arn)
}

// RetryAfter returns the seconds that an ACME CA has asked to wait after a failure, or 0.
func RetryAfter(v *View, failure error) int64 {
	var limited interface{ RetryAfter() time.Duration }
	if !errors.As(failure, &limited) || !LevelReached(v, 4) {
		return 0
	}
	return int64(limited.RetryAfter().Seconds())
}
