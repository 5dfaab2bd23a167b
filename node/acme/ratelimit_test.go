package acme

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/pki"
	"hive/internal/seal"
)

func TestAnAdvisedRenewalNamesItsPredecessorAndKeepsRetryAfter(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	orders := make(chan string, 10)
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Replay-Nonce", rand.Text())
		var signed struct{ Payload string }
		if json.NewDecoder(r.Body).Decode(&signed) != nil {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"newNonce": %[1]q, "newOrder": %[1]q, "renewalInfo": %[1]q,
				"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`, "https://"+r.Host)
			return
		}
		orders <- signed.Payload
		w.Header().Set("Retry-After", "86400")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer ca.Close()
	box, err := seal.New(make([]byte, seal.KeySize), rand.Reader)
	check(err)
	key, err := newKey()
	check(err)
	account := fsm.ACMEAccount{Directory: ca.URL, URL: ca.URL, CA: pki.Encode(ca.Certificate().Raw)}
	account.Key, err = box.Seal(key.der, fsm.SealedACMEKey)
	check(err)
	names, now := []string{"a.test", "*.a.test", "www.a.test"}, time.Now()
	leaf := &x509.Certificate{DNSNames: names, AuthorityKeyId: []byte{1}, NotBefore: now.Add(-3 * time.Hour), NotAfter: now.AddDate(0, 3, 0)}
	der, err := x509.CreateCertificate(rand.Reader, leaf, leaf, key.Public(), key.Signer)
	check(err)
	control := fsmtest.WithAccount(t)
	control.Must(t, fsm.ACMEAccounts.Insertion(fsm.Singleton, account))
	control.Must(t, fsm.EndpointCertificates.Insertion(fsm.Singleton, fsm.EndpointCertificate{Chain: [][]byte{der}}))
	m := &Manager{
		Control: control, Sealer: box, Names: func() []string { return names }, Clock: func() time.Time { return now },
		Log: slog.New(slog.DiscardHandler),
	}
	for _, want := range []int{1, 1, 2} {
		if err := m.Renew(t.Context()); len(orders) != want {
			t.Fatalf("%d orders, want %d: %v", len(orders), want, err)
		}
		now = now.Add(13 * time.Hour)
	}
	order, err := base64.RawURLEncoding.DecodeString(<-orders)
	if err != nil || !bytes.Contains(order, []byte(`"replaces"`)) || bytes.Contains(order, []byte("www")) {
		t.Errorf("ordered %s, %v", order, err)
	}
}
