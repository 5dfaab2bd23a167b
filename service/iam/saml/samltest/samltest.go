// Package samltest is an identity provider for tests. It signs any claims with a key of its own.
package samltest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/beevik/etree"
	dsig "github.com/russellhaering/goxmldsig"
)

// Recipient is the URL that providers send responses for AWS to.
const Recipient = "https://signin.aws.amazon.com/saml"

// Provider is an identity provider with one key.
type Provider struct {
	Entity string
	pair   tls.Certificate
}

// New returns a provider whose certificate is valid for a day around now.
func New(entity string, now time.Time) (*Provider, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	subject := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: entity}, NotBefore: now.Add(-24 * time.Hour), NotAfter: now.Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, subject, subject, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Provider{entity, tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}}, nil
}

// Metadata returns the provider's EntityDescriptor.
func (p *Provider) Metadata() string {
	return fmt.Sprintf(`<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID=%q>`+
		`<IDPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol"><KeyDescriptor use="signing">`+
		`<KeyInfo xmlns="http://www.w3.org/2000/09/xmldsig#"><X509Data><X509Certificate>%s</X509Certificate></X509Data></KeyInfo>`+
		`</KeyDescriptor></IDPSSODescriptor></EntityDescriptor>`, p.Entity, base64.StdEncoding.EncodeToString(p.pair.Certificate[0]))
}

// Claims are the content of a response. Empty fields get values that AWS accepts.
type Claims struct {
	Now        time.Time
	Subject    string
	Recipient  string
	Audience   string
	Attributes [][2]string // in order; a name can occur several times
	// Edit changes the assertion before it is signed.
	Edit func(*etree.Element)
	// Sign changes the signing context; nil signs as SAML requires.
	Sign func(*dsig.SigningContext)
}

func or(value, fallback string) string {
	if value == "" {
		return fallback
	}
	return value
}

// Response returns a response with a signed assertion.
func (p *Provider) Response(c Claims) (string, error) {
	at := func(d time.Duration) string { return c.Now.Add(d).UTC().Format(time.RFC3339) }
	var attributes strings.Builder
	for _, a := range c.Attributes {
		fmt.Fprintf(&attributes, `<saml:Attribute Name="%s"><saml:AttributeValue>%s</saml:AttributeValue></saml:Attribute>`, a[0], a[1])
	}
	doc := etree.NewDocument()
	err := doc.ReadFromString(`<saml:Assertion xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" ID="_a" Version="2.0" IssueInstant="` + at(0) + `">` +
		`<saml:Issuer>` + p.Entity + `</saml:Issuer><saml:Subject><saml:NameID Format="urn:oasis:names:tc:SAML:2.0:nameid-format:persistent">` + or(c.Subject, "ann") + `</saml:NameID>` +
		`<saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer"><saml:SubjectConfirmationData NotOnOrAfter="` + at(5*time.Minute) + `" Recipient="` + or(c.Recipient, Recipient) + `"/></saml:SubjectConfirmation></saml:Subject>` +
		`<saml:Conditions NotBefore="` + at(-time.Minute) + `" NotOnOrAfter="` + at(5*time.Minute) + `"><saml:AudienceRestriction><saml:Audience>` + or(c.Audience, "urn:amazon:webservices") + `</saml:Audience></saml:AudienceRestriction></saml:Conditions>` +
		`<saml:AuthnStatement AuthnInstant="` + at(0) + `"/><saml:AttributeStatement>` + attributes.String() + `</saml:AttributeStatement></saml:Assertion>`)
	if err != nil {
		return "", err
	}
	if c.Edit != nil {
		c.Edit(doc.Root())
	}
	with := dsig.NewDefaultSigningContext(dsig.TLSCertKeyStore(p.pair))
	with.Canonicalizer = dsig.MakeC14N10ExclusiveCanonicalizerWithPrefixList("")
	if c.Sign != nil {
		c.Sign(with)
	}
	signed, err := with.SignEnveloped(doc.Root())
	if err != nil {
		return "", err
	}
	doc.SetRoot(signed)
	text, err := doc.WriteToString()
	return Wrap(text), err
}

// Wrap returns a successful response around an assertion.
func Wrap(assertions string) string {
	return `<samlp:Response xmlns:samlp="urn:oasis:names:tc:SAML:2.0:protocol" ID="_r" Version="2.0"><samlp:Status>` +
		`<samlp:StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></samlp:Status>` + assertions + `</samlp:Response>`
}
