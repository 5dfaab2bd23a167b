package acme

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"hive/fsm"
)

// Order obtains a certificate for names in an account's published zones, and returns it with its chain in PEM. The
// caller must have checked that the names are the account's: the CA reuses the authorizations of earlier orders.
func (m *Manager) Order(ctx context.Context, x *fsm.Certificate, names []string, key crypto.Signer) (string, error) {
	a, err := m.account()
	if err != nil {
		return "", err
	}
	solvers := map[string]acmez.Solver{acme.ChallengeTypeDNS01: zoneSolver{m, x.Account}}
	var old *x509.Certificate
	if block, _ := pem.Decode([]byte(x.Body)); block != nil && x.Failures == 0 {
		if old, err = x509.ParseCertificate(block.Bytes); err != nil {
			return "", err
		}
	}
	chain, err := m.obtain(ctx, a, request{names, key, solvers, old})
	return chain, errors.Join(err, m.decide(ctx, func(d *fsm.Draft) error {
		fsm.CertificateOrders.Remove(d, x.Account)
		return nil
	}))
}

// zoneSolver publishes challenges in an account's hosted zones.
type zoneSolver struct {
	manager *Manager
	owner   fsm.AccountID
}

// Present implements acmez.Solver.
func (s zoneSolver) Present(ctx context.Context, c acme.Challenge) error {
	response := fsm.ACMEChallenge{Name: c.DNS01TXTRecordName(), Value: c.DNS01KeyAuthorization()}
	return s.manager.decide(ctx, func(d *fsm.Draft) error {
		order, _ := fsm.CertificateOrders.Read(d, s.owner)
		order.Challenges = append(order.Challenges, response)
		fsm.CertificateOrders.Save(d, s.owner, order)
		return nil
	})
}

// CleanUp implements acmez.Solver. Order removes all challenges at its end, including a former leader's.
func (zoneSolver) CleanUp(context.Context, acme.Challenge) error { return nil }
