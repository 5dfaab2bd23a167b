package acme

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
)

// solver publishes the challenges of one order.
type solver struct {
	manager *Manager
	account fsm.ACMEAccount
}

func (s solver) challengeType() string {
	if s.account.HTTPPort != 0 {
		return acme.ChallengeTypeHTTP01
	}
	return acme.ChallengeTypeDNS01
}

// Present implements acmez.Solver.
func (s solver) Present(ctx context.Context, c acme.Challenge) error {
	response := fsm.ACMEChallenge{Name: c.DNS01TXTRecordName(), Value: c.DNS01KeyAuthorization()}
	if c.Type == acme.ChallengeTypeHTTP01 {
		response = fsm.ACMEChallenge{Name: c.HTTP01ResourcePath(), Value: c.KeyAuthorization}
	}
	return s.manager.update(ctx, s.account, func(_ *fsm.Draft, a *fsm.ACMEAccount) {
		a.Challenges = append(a.Challenges, response)
	})
}

// CleanUp implements acmez.Solver. Renew removes all challenges with the outcome, including a former leader's.
func (solver) CleanUp(context.Context, acme.Challenge) error { return nil }

// Responses returns the values of the pending challenges at a DNS name or an HTTP path.
func (m *Manager) Responses(name string) (values []string) {
	account, err := m.account()
	if err != nil {
		m.Log.Debug("cannot read the ACME challenges", "err", err)
	}
	for _, c := range account.Challenges {
		if c.Name == name {
			values = append(values, c.Value)
		}
	}
	return values
}

// ServeHTTP answers HTTP-01 challenges.
func (m *Manager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	values := m.Responses(r.URL.Path)
	if len(values) == 0 {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	fmt.Fprint(w, values[0])
}

// Responder returns the loop that listens at an address while HTTP-01 is configured.
func (m *Manager) Responder(host string) reconcile.Loop {
	return reconcile.Loop{
		Name: "acme-http", Log: m.Log, Interval: time.Minute,
		Changed:   func() <-chan struct{} { return m.Control.Changed(fsm.ACMEAccounts) },
		Reconcile: func(ctx context.Context) error { return m.serve(ctx, host) },
	}
}

// serve returns when the configured port changes.
func (m *Manager) serve(ctx context.Context, host string) error {
	account, err := m.account()
	if err != nil || account.HTTPPort == 0 {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(int(account.HTTPPort))))
	if err != nil {
		return fmt.Errorf("cannot listen for HTTP-01 challenges: %w", err)
	}
	const timeout = 10 * time.Second
	server := &http.Server{Handler: m, ReadTimeout: timeout, WriteTimeout: timeout, MaxHeaderBytes: 8 << 10}
	group, ctx := supervise.WithContext(ctx)
	group.Go(func() error {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	return errors.Join(m.awaitChange(ctx, account.HTTPPort), server.Close(), group.Wait())
}

func (m *Manager) awaitChange(ctx context.Context, port uint16) error {
	for {
		changed := m.Control.Changed(fsm.ACMEAccounts)
		if account, err := m.account(); err != nil || account.HTTPPort != port {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}
