package sns

import (
	"context"
	"crypto"
	"crypto/rsa"
	_ "crypto/sha1" //nolint:gosec // signature version 1, AWS's default
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"

	"hive/fsm"
)

// certificatePath is where the API serves the certificate that verifies messages.
const certificatePath = "/-/sns/SimpleNotificationService.pem"

// signer signs the messages of all accounts. Its key signs nothing else, because publishers choose most of the text.
type signer struct {
	key         *rsa.PrivateKey
	certificate []byte // PEM
}

// createSigner gives the cluster a signer, unless it has one.
func (s *Service) createSigner(ctx context.Context) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		if _, exists := fsm.IdentitySigners.Read(d, fsm.TopicSigner); exists {
			return nil
		}
		key, err := rsa.GenerateKey(s.cfg.Rand, 2048)
		if err != nil {
			return fmt.Errorf("generate a signing key: %w", err)
		}
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: "sns." + s.cfg.Region}, KeyUsage: x509.KeyUsageDigitalSignature,
			NotBefore: s.cfg.Clock().AddDate(-1, 0, 0), NotAfter: s.cfg.Clock().AddDate(50, 0, 0),
		}
		var x fsm.IdentitySigner
		if x.Cert, err = x509.CreateCertificate(s.cfg.Rand, template, template, key.Public(), key); err != nil {
			return fmt.Errorf("create a signing certificate: %w", err)
		}
		if x.Key, err = s.cfg.Sealer.Seal(x509.MarshalPKCS1PrivateKey(key), fsm.SealedIdentityKey); err == nil {
			fsm.IdentitySigners.Save(d, fsm.TopicSigner, x)
		}
		return err
	})
}

var errNoSigner = errors.New("no topic has been created yet")

func (s *Service) loadSigner() (*signer, error) {
	return s.signer.Get(s.cfg.Control, func(v *fsm.View) (*signer, error) {
		x, ok := fsm.IdentitySigners.Get(v, fsm.TopicSigner)
		if !ok {
			return nil, errNoSigner
		}
		der, err := s.cfg.Sealer.Open(x.Key, fsm.SealedIdentityKey)
		if err != nil {
			return nil, err
		}
		key, err := x509.ParsePKCS1PrivateKey(der)
		return &signer{key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: x.Cert})}, err
	}, fsm.IdentitySigners)
}

func (s *Service) sign(version, text string) (string, error) {
	by, err := s.loadSigner()
	if err != nil {
		return "", err
	}
	algorithm := crypto.SHA1
	if version == "2" {
		algorithm = crypto.SHA256
	}
	h := algorithm.New()
	h.Write([]byte(text)) // never fails
	signature, err := rsa.SignPKCS1v15(nil, by.key, algorithm, h.Sum(nil))
	return base64.StdEncoding.EncodeToString(signature), err
}

// ServeHTTP serves the signing certificate to anybody.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch by, err := s.loadSigner(); {
	case r.URL.Path != certificatePath || errors.Is(err, errNoSigner):
		http.NotFound(w, r)
	case err != nil:
		s.cfg.Log.Error("cannot read the certificate of SNS", "err", err)
		http.Error(w, "The certificate cannot be read now.", http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "text/plain")
		_, _ = w.Write(by.certificate) // a client that has gone needs no answer
	}
}
