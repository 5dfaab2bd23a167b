package acme

import (
	"cmp"
	"context"
	"crypto/x509"
	"maps"
	"sync"
	"time"

	"hive/internal/pki"
)

const (
	askEvery = 6 * time.Hour // unless the CA says otherwise
	// minAge keeps a CA that always advises a renewal from causing an endless series. CAs backdate by up to an hour.
	minAge = 2 * time.Hour
)

// advice is a CA's renewal information (ARI, RFC 9773) for a certificate.
type advice struct {
	renewAt time.Time // zero if the CA has none
	askAt   time.Time
}

// adviceCache has the advice by the fingerprints of certificates.
type adviceCache struct {
	mu  sync.Mutex // guards all
	all map[string]advice
}

func (c *adviceCache) get(leaf *x509.Certificate) advice {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[pki.Fingerprint(leaf.Raw)]
}

func (c *adviceCache) put(leaf *x509.Certificate, a advice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = map[string]advice{}
	}
	maps.DeleteFunc(c.all, func(_ string, old advice) bool { return a.askAt.Sub(old.askAt) > 48*time.Hour })
	c.all[pki.Fingerprint(leaf.Raw)] = a
}

// RenewalAdvised reports whether the CA wants a certificate renewed now, for example because it will revoke it.
func (m *Manager) RenewalAdvised(ctx context.Context, leaf *x509.Certificate) bool {
	a, now := m.advice.get(leaf), m.Clock()
	if now.Sub(leaf.NotBefore) < minAge {
		return false
	}
	if account, err := m.account(); err == nil && account.URL != "" && now.After(a.askAt) {
		info, err := newClient(account).GetRenewalInfo(ctx, leaf)
		if err != nil {
			m.Log.Debug("no renewal information", "names", leaf.DNSNames, "cause", err)
		}
		a = advice{cmp.Or(info.SelectedTime, a.renewAt), now.Add(askEvery)}
		if info.RetryAfter != nil {
			a.askAt = now.Add(min(max(time.Until(*info.RetryAfter), time.Minute), 24*time.Hour))
		}
		m.advice.put(leaf, a)
	}
	return !a.renewAt.IsZero() && now.After(a.renewAt)
}
