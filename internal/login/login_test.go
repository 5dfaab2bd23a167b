package login

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"hive/internal/pki"
	"hive/internal/pki/pkitest"
)

func TestVerifyRequiresACertificateFromATrustedCA(t *testing.T) {
	own, public := pkitest.CA(t, nil, "Hive cluster c-1"), pkitest.CA(t, nil, "public")
	unknown := pkitest.CA(t, nil, "Hive cluster c-1")
	system := t.TempDir() + "/roots.pem"
	if err := os.WriteFile(system, []byte(public.PEM), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", system)
	pinned := Trust{Fingerprint: pki.Fingerprint(own.Raw)}
	accept, decline := func(string) error { return nil }, func(string) error { return errors.New("declined") }
	for name, c := range map[string]struct {
		issuer *pkitest.Cert
		trust  Trust
		ok     bool
	}{
		"fingerprint":                     {own, pinned, true},
		"system CA":                       {public, Trust{Confirm: decline}, true},
		"known CA":                        {unknown, Trust{Known: unknown.PEM, Confirm: decline}, true},
		"confirmed":                       {own, Trust{Confirm: accept}, true},
		"declined":                        {own, Trust{Confirm: decline}, false},
		"the pinned CA is only listed":    {unknown, pinned, false},
		"the confirmed CA is only listed": {unknown, Trust{Confirm: accept}, false},
		"a system CA despite a pin":       {public, pinned, false},
	} {
		leaf := c.issuer.Issue(t, 1, "127.0.0.1", "localhost")
		pair, err := tls.X509KeyPair([]byte(leaf.PEM), []byte(leaf.KeyPEM))
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if err := json.NewEncoder(w).Encode(Info{Region: "r", CA: own.PEM + c.issuer.PEM}); err != nil {
				t.Error(err)
			}
		}))
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		server.StartTLS()
		if _, err := Verify(t.Context(), server.URL, c.trust); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
		server.Close()
	}
}
