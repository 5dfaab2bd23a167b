package rds

import (
	"context"
	"crypto/x509"
	"net/http"
	"time"

	"hive/fsm"
	"hive/internal/pki"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

const (
	bundlePath  = "/-/rds/global-bundle.pem"
	renewBefore = 60 * 24 * time.Hour
)

// renewedCertificate returns a new certificate for a guest's key, or "" if the present one will do.
func (s *Service) renewedCertificate(ctx context.Context, x *rdsfsm.DBInstance, seen *dbagent.Status) (string, error) {
	name, now := x.DNSName(s.cfg.Region), s.cfg.Clock()
	have, err := x509.ParseCertificate(seen.Certificate)
	if err == nil && have.VerifyHostname(name) == nil && have.NotBefore.Before(now) && have.NotAfter.Sub(now) > renewBefore {
		return "", nil
	}
	key, err := x509.ParsePKIXPublicKey(seen.PublicKey)
	if err != nil {
		return "", err
	}
	return s.cfg.Certificates.Certify(ctx, rdsfsm.Account, name, key)
}

// ServeHTTP serves the CA that signs the certificates of all DB instances. Clients may need it before they create one.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var ca fsm.AccountCA
	var setUp bool
	read := func(v *fsm.View) error {
		_, setUp = fsm.AccountOf(v, rdsfsm.Account)
		ca, _ = fsm.AccountCAs.Get(v, rdsfsm.Account)
		return nil
	}
	err := s.cfg.Control.View(read)
	if err == nil && setUp && ca.Certificate == nil {
		if err = s.cfg.Certificates.CreateAuthority(r.Context(), rdsfsm.Account); err == nil {
			err = s.cfg.Control.View(read)
		}
	}
	switch {
	case err != nil:
		s.cfg.Log.Error("cannot read the CA of RDS", "err", err)
		http.Error(w, "The certificate cannot be read now.", http.StatusServiceUnavailable)
	case r.URL.Path != bundlePath || !setUp:
		http.NotFound(w, r)
	default:
		w.Header().Set("Content-Type", "text/plain")
		_, _ = w.Write([]byte(pki.Encode(ca.Certificate))) // a client that has gone needs no answer
	}
}
