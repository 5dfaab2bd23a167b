package acme

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/pki/pkitest"
)

func TestWhenAnOrderIsDue(t *testing.T) {
	now, ca := time.Now(), pkitest.CA(t, nil, "root")
	names := []string{"cloud.test", "*.cloud.test"}
	fresh, old, narrow := ca.Issue(t, 16, names...), ca.Issue(t, 14, names...), ca.Issue(t, 60, names[0])
	failed := func(times int, ago time.Duration) fsm.ACMEAccount {
		return fsm.ACMEAccount{Failures: times, FailedAt: now.Add(-ago).Unix()}
	}
	m := &Manager{Log: slog.New(slog.DiscardHandler),
		Control: fsmtest.New(t, fsm.Control), Names: func() []string { return names }, Clock: func() time.Time { return now },
	}
	for name, c := range map[string]struct {
		cert    *pkitest.Cert
		account fsm.ACMEAccount
		due     bool
	}{
		"more than a third left":  {fresh, fsm.ACMEAccount{}, false},
		"less than a third left":  {old, fsm.ACMEAccount{}, true},
		"requested":               {fresh, fsm.ACMEAccount{Request: "r"}, true},
		"a name is missing":       {narrow, fsm.ACMEAccount{}, true},
		"HTTP-01 has no wildcard": {narrow, fsm.ACMEAccount{HTTPPort: 80}, false},
		"first retry":             {old, failed(1, 6*time.Minute), true},
		"backoff":                 {old, failed(2, 6*time.Minute), false},
		"longest backoff":         {old, failed(100, 6*time.Hour), true},
		"failed in the future":    {old, failed(1, -24*time.Hour), true},
	} {
		current, err := m.account()
		c.account.URL = name
		err = errors.Join(err, m.update(t.Context(), current, func(d *fsm.Draft, a *fsm.ACMEAccount) {
			*a = c.account
			fsm.EndpointCertificates.Save(d, fsm.Singleton, fsm.EndpointCertificate{Chain: [][]byte{c.cert.Raw}})
		}))
		if err != nil {
			t.Fatal(err)
		}
		if _, order, err := m.due(t.Context()); err != nil || (len(order) > 0) != c.due {
			t.Errorf("%s: orders %v, %v", name, order, err)
		}
		if err := m.update(t.Context(), current, nil); !errors.Is(err, errReconfigured) {
			t.Errorf("an order of a replaced account: %v", err)
		}
	}
}
