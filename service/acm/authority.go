package acm

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/acm/types"

	"hive/fsm"
	"hive/internal/pki"
)

const (
	certificateLife = 198 * 24 * time.Hour
	authorityYears  = 30
	backdate        = time.Hour // for clients whose clock is behind
	maxCommonName   = 64        // RFC 5280, ub-common-name
)

var keyGenerators = map[types.KeyAlgorithm]func() (crypto.Signer, error){
	"RSA_2048":      func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 2048) },
	"EC_prime256v1": func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) },
	"EC_secp384r1":  func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P384(), rand.Reader) },
}

// Certify returns a server certificate of an account's CA for a key that another service keeps, as sign does.
func (s *Service) Certify(ctx context.Context, account fsm.AccountID, name string, key crypto.PublicKey) (chain string, err error) {
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		chain, err = s.sign(d, account, []string{name}, key)
		return err
	})
	return chain, err
}

// sign returns a certificate of the account's CA, followed by that CA, in PEM. The decision creates a missing CA.
func (s *Service) sign(d *fsm.Draft, account fsm.AccountID, names []string, key crypto.PublicKey) (string, error) {
	ca, err := s.authority(d, account)
	if err != nil {
		return "", err
	}
	parent, err := x509.ParseCertificate(ca.Certificate)
	if err != nil {
		return "", err
	}
	parentKey, err := s.openKey(ca.Key, ca.SealContext())
	if err != nil {
		return "", err
	}
	start := s.cfg.Clock().Add(-backdate)
	template := &x509.Certificate{
		DNSNames: names, NotBefore: start, NotAfter: start.Add(certificateLife), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if name := template.DNSNames[0]; len(name) <= maxCommonName {
		template.Subject.CommonName = name
	}
	if _, ok := key.(*rsa.PublicKey); ok {
		template.KeyUsage |= x509.KeyUsageKeyEncipherment
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key, parentKey)
	return pki.Encode(der) + pki.Encode(ca.Certificate), err
}

// CreateAuthority creates an account's CA, unless it exists.
func (s *Service) CreateAuthority(ctx context.Context, account fsm.AccountID) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		_, err := s.authority(d, account)
		return err
	})
}

func (s *Service) authority(d *fsm.Draft, account fsm.AccountID) (fsm.AccountCA, error) {
	ca, ok := fsm.AccountCAs.Read(d, account)
	if ok {
		return ca, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return ca, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{Organization: []string{"Hive"}, CommonName: fmt.Sprintf("ACM CA %s %s", s.cfg.Region, account)},
		// The CA is never replaced, so its start must not depend on a clock that may be ahead.
		NotBefore: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: s.cfg.Clock().AddDate(authorityYears, 0, 0),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	ca.Account = account
	if ca.Certificate, err = x509.CreateCertificate(rand.Reader, template, template, key.Public(), key); err != nil {
		return ca, err
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		return ca, err
	}
	if ca.Key, err = s.cfg.Sealer.Seal([]byte(text), ca.SealContext()); err != nil {
		return ca, err
	}
	fsm.AccountCAs.Save(d, account, ca)
	return ca, nil
}
