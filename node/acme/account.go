package acme

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/admin"
	"hive/node/cluster"
)

// Register creates an account at the CA and returns its record, unsaved. It keeps the current account if the directory
// is the same, because CAA records and external account bindings may name it.
func (m *Manager) Register(ctx context.Context, in admin.ACMERequest) (a fsm.ACMEAccount, err error) {
	if err := m.keepSettings(&in); err != nil {
		return a, err
	}
	a = fsm.ACMEAccount{Directory: in.Directory, HTTPPort: in.HTTPPort}
	if a.CA, err = pki.CleanCAs(in.CA); err != nil {
		return a, err
	}
	client := newClient(a)
	directory, err := client.GetDirectory(ctx)
	if err != nil {
		return a, fmt.Errorf("cannot read the ACME directory: %w", err)
	}
	if directory.Meta != nil && directory.Meta.TermsOfService != "" && !in.AgreeToTerms {
		return a, fmt.Errorf("read the CA's terms at %s, then use --agree-tos", directory.Meta.TermsOfService)
	}
	key, err := m.keyFor(a.Directory)
	if err != nil {
		return a, err
	}
	if a.URL, err = register(ctx, client, key.Signer, in); err != nil {
		return a, err
	}
	a.Key, err = m.Sealer.Seal(key.der, fsm.SealedACMEKey) // last, because the seal key may have rotated meanwhile
	return a, err
}

func (m *Manager) keepSettings(in *admin.ACMERequest) error {
	current, err := m.account()
	if err != nil || current.Directory != in.Directory {
		return err
	}
	if in.KeepCA {
		in.CA = current.CA
	}
	if in.KeepChallenge || in.KeepPort && in.HTTPPort != 0 && current.HTTPPort != 0 {
		in.HTTPPort = current.HTTPPort
	}
	return nil
}

func (m *Manager) keyFor(directory string) (privateKey, error) {
	current, err := m.account()
	if err != nil {
		return privateKey{}, err
	}
	if current.Directory == directory {
		return m.openKey(current)
	}
	return newKey()
}

func register(ctx context.Context, client *acme.Client, key crypto.Signer, in admin.ACMERequest) (string, error) {
	account := acme.Account{PrivateKey: key, TermsOfServiceAgreed: in.AgreeToTerms}
	if in.Email != "" {
		account.Contact = []string{"mailto:" + in.Email}
	}
	if in.EABKeyID != "" {
		binding := acme.EAB{KeyID: in.EABKeyID, MACKey: strings.TrimRight(in.EABKey, "=")}
		if err := account.SetExternalAccountBinding(ctx, client, binding); err != nil {
			return "", fmt.Errorf("invalid external account binding: %w", err)
		}
	}
	account, err := client.NewAccount(ctx, account)
	if err != nil {
		return "", fmt.Errorf("cannot register the ACME account: %w", err)
	}
	if account.Location == "" {
		return "", errors.New("the CA returned no account URL")
	}
	return account.Location, nil
}

func newClient(a fsm.ACMEAccount) *acme.Client {
	return &acme.Client{Directory: a.Directory, HTTPClient: pki.Client(a.CA), UserAgent: "hive/" + cluster.Version}
}

// account returns the zero value if ACME is not configured.
func (m *Manager) account() (a fsm.ACMEAccount, err error) {
	err = m.Control.View(func(v *fsm.View) error {
		a, _ = fsm.ACMEAccounts.Get(v, fsm.Singleton)
		return nil
	})
	return a, err
}

func (m *Manager) openKey(a fsm.ACMEAccount) (privateKey, error) {
	der, err := m.Sealer.Open(a.Key, fsm.SealedACMEKey)
	if err != nil {
		return privateKey{}, fmt.Errorf("key of the ACME account: %w", err)
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return privateKey{}, errors.New("the key of the ACME account is damaged")
	}
	return privateKey{signer, der}, nil
}

type privateKey struct {
	crypto.Signer
	der []byte // PKCS #8
}

func newKey() (privateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return privateKey{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return privateKey{key, der}, err
}

func (k privateKey) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: k.der}))
}
