// Package saml reads the authentication responses of SAML 2.0 identity providers and verifies their signatures. It decides nothing:
// it knows no accounts, roles or policies.
package saml

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrMetadata means that a document is not the metadata of an identity provider.
var ErrMetadata = errors.New("not the metadata of an identity provider")

// Provider holds the parts of an identity provider's metadata that are needed to verify its assertions.
type Provider struct {
	Entity string // entityID, which is the Issuer of the provider's assertions
	// Until is the end of the metadata's validity; zero if it has none.
	Until time.Time
	// Certificates holds the provider's signing certificates, except unreadable ones.
	Certificates []*x509.Certificate
}

// metadata is the part of an EntityDescriptor that this package reads (SAML 2.0 Metadata, 2.3.2 and 2.4.3).
type metadata struct {
	XMLName    xml.Name `xml:"urn:oasis:names:tc:SAML:2.0:metadata EntityDescriptor"`
	EntityID   string   `xml:"entityID,attr"`
	ValidUntil string   `xml:"validUntil,attr"`
	Provider   *struct {
		Keys []struct {
			Use          string   `xml:"use,attr"`
			Certificates []string `xml:"http://www.w3.org/2000/09/xmldsig# KeyInfo>X509Data>X509Certificate"`
		} `xml:"urn:oasis:names:tc:SAML:2.0:metadata KeyDescriptor"`
	} `xml:"urn:oasis:names:tc:SAML:2.0:metadata IDPSSODescriptor"`
}

// ReadMetadata parses an identity provider's metadata. Errors: ErrMetadata.
func ReadMetadata(document string) (Provider, error) {
	var m metadata
	if err := xml.Unmarshal([]byte(document), &m); err != nil {
		return Provider{}, fmt.Errorf("%w: %w", ErrMetadata, err)
	}
	if m.EntityID == "" || m.Provider == nil {
		return Provider{}, ErrMetadata
	}
	p := Provider{Entity: m.EntityID}
	if m.ValidUntil != "" {
		var err error
		if p.Until, err = time.Parse(time.RFC3339, m.ValidUntil); err != nil {
			return Provider{}, fmt.Errorf("%w: validUntil is not a valid timestamp", ErrMetadata)
		}
	}
	for _, key := range m.Provider.Keys {
		if key.Use != "" && key.Use != "signing" {
			continue
		}
		for _, text := range key.Certificates {
			der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
			if err != nil {
				continue
			}
			if cert, err := x509.ParseCertificate(der); err == nil {
				p.Certificates = append(p.Certificates, cert)
			}
		}
	}
	return p, nil
}
