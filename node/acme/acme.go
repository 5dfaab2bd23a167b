// Package acme obtains and renews the endpoint certificate from an ACME CA (RFC 8555). The leader places the orders,
// and every node answers their challenges from the replicated state. A cluster in standby never contacts the CA.
// ACM orders the certificates of accounts through the same ACME account.
package acme

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/cluster"
)

// Control is the control group. Propose returns once the change applies on every node.
type Control interface {
	fsm.Source
	Propose(context.Context, fsm.Command) error
}

// Manager is a node's ACME client.
type Manager struct {
	Control Control
	Sealer  cluster.Sealer
	// Names returns the cluster's name followed by the wildcards below it, or nothing if it has no name.
	Names  func() []string
	Clock  func() time.Time
	Log    *slog.Logger
	advice adviceCache
}

const (
	orderTimeout = 5 * time.Minute
	maxCause     = 1000 // bytes
)

var errReconfigured = errors.New("the ACME configuration changed during the order")

// Renew orders a certificate if one is due, and records the outcome. The leader calls it regularly.
func (m *Manager) Renew(ctx context.Context) error {
	account, names, err := m.due(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	cert, failure := m.order(ctx, account, names)
	if ctx.Err() != nil {
		return ctx.Err() // the next leader starts over
	}
	return errors.Join(failure, m.update(ctx, account, func(d *fsm.Draft, a *fsm.ACMEAccount) {
		a.Challenges, a.RetryAfter = nil, fsm.RetryAfter(d.View(), failure)
		if failure != nil {
			cause := failure.Error()
			a.Failures, a.FailedAt = a.Failures+1, m.Clock().Unix()
			a.Cause = strings.ToValidUTF8(cause[:min(len(cause), maxCause)], "")
			return
		}
		a.Request, a.Failures, a.FailedAt, a.Cause = "", 0, 0, ""
		fsm.EndpointCertificates.Read(d, fsm.Singleton)
		fsm.EndpointCertificates.Save(d, fsm.Singleton, cert)
	}))
}

// due returns the names to order now, if any.
func (m *Manager) due(ctx context.Context) (account fsm.ACMEAccount, names []string, err error) {
	var cert fsm.EndpointCertificate
	err = m.Control.View(func(v *fsm.View) error {
		if !fsm.InStandby(v) {
			account, _ = fsm.ACMEAccounts.Get(v, fsm.Singleton)
			cert, _ = fsm.EndpointCertificates.Get(v, fsm.Singleton)
		}
		return nil
	})
	names, now := m.Names(), m.Clock()
	if err != nil || account.URL == "" || len(names) == 0 || backingOff(account, now) {
		return account, nil, err
	}
	if account.HTTPPort != 0 {
		names = names[:1] // HTTP-01 cannot validate wildcards
	}
	if account.Request != "" || account.Failures > 0 || len(cert.Chain) == 0 {
		return account, names, nil
	}
	leaf, err := x509.ParseCertificate(cert.Chain[0])
	if err != nil || sufficient(leaf, names, now) && !m.RenewalAdvised(ctx, leaf) {
		return account, nil, err
	}
	return account, names, nil
}

// backingOff spaces failed orders from 5 minutes to about 5 hours apart, to stay within CAs' rate limits. A failure
// that a wrong clock dated far in the future does not block renewal.
func backingOff(a fsm.ACMEAccount, now time.Time) bool {
	return a.Failures > 0 && now.Sub(time.Unix(a.FailedAt, 0)).Abs() <
		max(5*time.Minute<<min(a.Failures-1, 6), time.Duration(a.RetryAfter)*time.Second)
}

// sufficient reports whether a certificate has all names and more than a third of its lifetime left.
func sufficient(leaf *x509.Certificate, names []string, now time.Time) bool {
	missing := func(name string) bool { return !slices.Contains(leaf.DNSNames, name) }
	return leaf.NotAfter.Sub(now) > leaf.NotAfter.Sub(leaf.NotBefore)/3 && !slices.ContainsFunc(names, missing)
}

// order obtains a certificate with a new key, and validates it like an imported one.
func (m *Manager) order(ctx context.Context, a fsm.ACMEAccount, names []string) (fsm.EndpointCertificate, error) {
	var none fsm.EndpointCertificate
	key, err := newKey()
	if err != nil {
		return none, err
	}
	var old *x509.Certificate
	err = m.Control.View(func(v *fsm.View) (err error) {
		if current, ok := fsm.EndpointCertificates.Get(v, fsm.Singleton); ok && a.Failures == 0 && a.Request == "" {
			old, err = x509.ParseCertificate(current.Chain[0])
		}
		return err
	})
	if err != nil {
		return none, err
	}
	s := solver{m, a}
	chain, err := m.obtain(ctx, a, request{names, key.Signer, map[string]acmez.Solver{s.challengeType(): s}, old})
	if err != nil {
		return none, err
	}
	now := m.Clock()
	// Some CAs do not backdate, and their clock may be a little ahead.
	cert, err := pki.Bundle{Chain: chain, Key: key.pem(), CA: a.CA}.
		Verify(names[0], now.Add(time.Minute))
	if err != nil {
		return none, fmt.Errorf("the issued certificate was rejected: %w", err)
	}
	if !sufficient(cert.Leaf, names, now) { // accepting it would cause an endless series of orders
		return none, errors.New("the issued certificate lacks a name or is already due for renewal: check the clocks")
	}
	sealed, err := m.Sealer.Seal(cert.Key, fsm.SealedEndpointKey)
	return fsm.EndpointCertificate{Chain: cert.Chain, Key: sealed, Root: cert.Root}, err
}

// request describes an order.
type request struct {
	names   []string
	key     crypto.Signer
	solvers map[string]acmez.Solver
	// replaces exempts a renewal from rate limits. A retry omits it, in case that was what the CA refused.
	replaces *x509.Certificate
}

// obtain runs an order, and returns the certificate with its chain in PEM.
func (m *Manager) obtain(ctx context.Context, a fsm.ACMEAccount, r request) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	m.Log.Info("ordering a certificate", "directory", a.Directory, "names", r.names)
	accountKey, err := m.openKey(a)
	if err != nil {
		return "", err
	}
	account := acme.Account{Status: acme.StatusValid, Location: a.URL, PrivateKey: accountKey.Signer}
	client := acmez.Client{Client: newClient(a), ChallengeSolvers: r.solvers}
	limit := &rateLimit{next: client.HTTPClient.Transport}
	client.HTTPClient.Transport = limit
	parameters, err := m.parameters(account, r)
	if err != nil {
		return "", err
	}
	chains, err := client.ObtainCertificate(ctx, parameters)
	if err != nil {
		return "", limit.annotate(err)
	}
	if len(chains) == 0 {
		return "", errors.New("the CA returned no certificate")
	}
	return string(chains[0].ChainPEM), nil
}

func (m *Manager) parameters(account acme.Account, r request) (acmez.OrderParameters, error) {
	// Let's Encrypt rejects a name that a wildcard of the same order covers.
	names := slices.DeleteFunc(slices.Clone(r.names), func(name string) bool {
		label, parent, _ := strings.Cut(name, ".")
		return label != "*" && slices.Contains(r.names, "*."+parent)
	})
	csr, err := acmez.NewCSR(r.key, names)
	if err != nil {
		return acmez.OrderParameters{}, err
	}
	out, err := acmez.OrderParametersFromCSR(account, csr)
	if r.replaces != nil && !m.advice.get(r.replaces).renewAt.IsZero() {
		out.Replaces = r.replaces
	}
	return out, err
}

// update changes the account, unless an operator has replaced or removed it since the order began.
func (m *Manager) update(ctx context.Context, began fsm.ACMEAccount, change func(*fsm.Draft, *fsm.ACMEAccount)) error {
	return m.decide(ctx, func(d *fsm.Draft) error {
		a, _ := fsm.ACMEAccounts.Read(d, fsm.Singleton)
		if a.URL != began.URL || a.Request != began.Request {
			return errReconfigured
		}
		change(d, &a)
		fsm.ACMEAccounts.Save(d, fsm.Singleton, a)
		return nil
	})
}

// decide proposes a decision, and repeats it after a conflict.
func (m *Manager) decide(ctx context.Context, choose func(*fsm.Draft) error) error {
	for {
		var cmd fsm.Command
		err := m.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			err := choose(d)
			cmd = d.Command()
			return err
		})
		if err != nil {
			return err
		}
		if err := m.Control.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
}
