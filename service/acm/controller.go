package acm

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/acm/types"
	"golang.org/x/time/rate"

	"hive/fsm"
	"hive/internal/pki"
	"hive/internal/reconcile"
	"hive/internal/supervise"
)

const (
	validationTimeout = 72 * time.Hour
	// All accounts and the cluster's endpoint share the ACME CA's rate limits.
	orderBurst, orderInterval = 10, 6 * time.Minute
)

// Controllers returns the loops that issue, renew and expire certificates. ACME has its own, because an order can take
// minutes.
func (s *Service) Controllers() []reconcile.Loop {
	loop := func(name string, acme bool) reconcile.Loop {
		pass := func(ctx context.Context) error { return s.reconcile(ctx, acme) }
		l := s.cfg.Controller(name, pass, fsm.Certificates, fsm.HostedZones)
		l.Debounce = 200 * time.Millisecond
		return l
	}
	advice := s.cfg.Controller("acm-renewal-info", s.followAdvice, fsm.ClusterTable)
	advice.Interval = 10 * time.Minute
	return []reconcile.Loop{loop("acm", false), loop("acm-acme", true), advice}
}

// followAdvice starts the renewals that the ACME CA asks for before they are due.
func (s *Service) followAdvice(ctx context.Context) error {
	var issued []fsm.Certificate
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range fsm.Certificates.Scan(v, "") {
			if x.ACME && x.Body != "" && !s.needsRenewal(&x) && !fsm.InStandby(v) && s.cfg.RenewalAdvised != nil {
				issued = append(issued, x)
			}
		}
		return nil
	})
	for _, x := range issued {
		leaf, failure := pki.Decode(x.Body)
		if failure == nil && s.cfg.RenewalAdvised(ctx, leaf) {
			failure = s.steps.Change(ctx, func(d *fsm.Draft) error {
				if now, _ := fsm.Certificates.Read(d, x.ID); now.Rev == x.Rev {
					s.setRenewal(&now, types.RenewalStatusPendingAutoRenewal)
					fsm.Certificates.Save(d, x.ID, now)
				}
				return nil
			})
		}
		err = errors.Join(err, failure)
	}
	return err
}

func (s *Service) reconcile(ctx context.Context, acme bool) error {
	var due []fsm.Certificate
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range fsm.Certificates.Scan(v, "") {
			if x.ACME != acme {
				continue
			}
			if changed, ready := s.review(v, &x); changed || ready {
				due = append(due, x)
			}
		}
		return nil
	})
	for _, x := range due {
		resource := supervise.Record("certificate", x.ID, x.Rev, fsm.Certificates.Revision(s.cfg.Control, x.ID))
		supervise.Do(ctx, resource, func() {
			if failure := s.advance(ctx, x.ID); failure != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", x.ARN, failure))
			}
		})
	}
	return err
}

// review updates the statuses of a certificate. It reports whether they changed, and whether to issue it now.
func (s *Service) review(v *fsm.View, x *fsm.Certificate) (changed, ready bool) {
	status, renewal, now := x.Status, x.Renewal, s.cfg.ExpiryClock()
	switch {
	case x.Body != "" && now.Unix() > x.NotAfter:
		x.Status = fsm.CertificateExpired
	case x.Body != "":
		x.Status = fsm.CertificateIssued
	case x.Status == fsm.CertificatePending && now.Sub(time.Unix(x.Created, 0)) > validationTimeout:
		x.Status = fsm.CertificateTimedOut
	}
	switch {
	case x.Status != fsm.CertificatePending && !s.needsRenewal(x):
	case s.reservedName(v, x) != "" || x.ACME && !s.usesACME(v, x):
		x.Reason = string(types.FailureReasonDomainNotAllowed)
		if s.setRenewal(x, types.RenewalStatusFailed); x.Body == "" {
			x.Status = fsm.CertificateFailed
		}
	case len(unvalidated(v, x)) > 0:
		s.setRenewal(x, types.RenewalStatusPendingValidation)
	default:
		ready = !x.ACME || !fsm.InStandby(v) && !s.backingOff(x)
	}
	return status != x.Status || renewal != x.Renewal, ready
}

// needsRenewal is true in the last third of a certificate's life, and if a wrong clock has dated it in the future.
func (s *Service) needsRenewal(x *fsm.Certificate) bool {
	now := s.cfg.Clock()
	started := x.Renewal != "" && x.Renewal != string(types.RenewalStatusSuccess)
	return !x.Imported && x.Body != "" &&
		(started || x.NotAfter-now.Unix() < (x.NotAfter-x.NotBefore)/3 || now.Add(clockSkew).Unix() < x.NotBefore)
}

// setRenewal does nothing before the first issuance.
func (s *Service) setRenewal(x *fsm.Certificate, status types.RenewalStatus) {
	if x.Body != "" && x.Renewal != string(status) {
		x.Renewal, x.Updated = string(status), s.cfg.Clock().Unix()
	}
}

// backingOff spaces failed orders from a minute to about four hours apart.
func (s *Service) backingOff(x *fsm.Certificate) bool {
	return x.Failures > 0 && s.cfg.Clock().Sub(time.Unix(x.Updated, 0)).Abs() <
		max(time.Minute<<min(x.Failures-1, 8), time.Duration(x.RetryAfter)*time.Second)
}

// whenReady records a certificate's statuses. If it is to be issued, it calls act, which may save it.
func (s *Service) whenReady(
	ctx context.Context, id fsm.CertificateID, act func(*fsm.Draft, *fsm.Certificate) error,
) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, ok := fsm.Certificates.Read(d, id)
		if !ok {
			return nil
		}
		changed, ready := s.review(d.View(), &x)
		if ready {
			return act(d, &x)
		}
		if changed {
			fsm.Certificates.Save(d, id, x)
		}
		return nil
	})
}

// advance issues a certificate if it is ready. Key generation and orders are too slow to run inside a decision, so it
// reviews the certificate before and after them.
func (s *Service) advance(ctx context.Context, id fsm.CertificateID) error {
	var ready *fsm.Certificate
	err := s.whenReady(ctx, id, func(_ *fsm.Draft, x *fsm.Certificate) error { ready = x; return nil })
	if err != nil || ready == nil || ready.ACME && !s.mayOrder(ready.Account) {
		return err
	}
	key, err := keyGenerators[types.KeyAlgorithm(ready.Algorithm)]()
	if err != nil {
		return err
	}
	if ready.ACME {
		return s.order(ctx, ready, key)
	}
	return s.whenReady(ctx, id, func(d *fsm.Draft, x *fsm.Certificate) error {
		chain, err := s.sign(d, x.Account, dnsNames(x), key.Public())
		if err != nil {
			return err
		}
		return s.saveIssued(d, x, chain, key)
	})
}

func (s *Service) mayOrder(account fsm.AccountID) bool {
	if s.orders[account] == nil {
		s.orders[account] = rate.NewLimiter(rate.Every(orderInterval), orderBurst)
	}
	return s.orders[account].Allow()
}

func (s *Service) order(ctx context.Context, x *fsm.Certificate, key crypto.Signer) error {
	chain, err := s.cfg.Order(ctx, x, dnsNames(x), key)
	if err == nil {
		err = s.whenReady(ctx, x.ID, func(d *fsm.Draft, x *fsm.Certificate) error {
			return s.saveIssued(d, x, chain, key)
		})
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, s.whenReady(ctx, x.ID, func(d *fsm.Draft, x *fsm.Certificate) error {
		s.setRenewal(x, types.RenewalStatusFailed)
		x.RetryAfter = fsm.RetryAfter(d.View(), err)
		x.Failures, x.Updated, x.Reason = x.Failures+1, s.cfg.Clock().Unix(), string(types.FailureReasonOther)
		fsm.Certificates.Save(d, x.ID, *x)
		return nil
	}))
}

func (s *Service) saveIssued(d *fsm.Draft, x *fsm.Certificate, chain string, key crypto.Signer) error {
	text, err := pki.EncodeKey(key)
	if err != nil {
		return err
	}
	pair, err := pki.Assemble(chain, text, s.cfg.Clock().Add(clockSkew))
	if err != nil {
		return fmt.Errorf("the issued certificate was rejected: %w", err)
	}
	s.setRenewal(x, types.RenewalStatusSuccess)
	x.Failures, x.Updated, x.Reason = 0, s.cfg.Clock().Unix(), ""
	if err := s.install(x, pair); err != nil {
		return err
	}
	fsm.Certificates.Save(d, x.ID, *x)
	return nil
}
