package mailer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

// session refuses recipients by their names, and accepts one access token.
type session struct{}

func (session) Reset()                               {}
func (session) Logout() error                        { return nil }
func (session) Mail(string, *smtp.MailOptions) error { return nil }
func (session) Data(io.Reader) error                 { return nil }
func (session) AuthMechanisms() []string             { return []string{"XOAUTH2"} }
func (s session) Auth(string) (sasl.Server, error)   { return s, nil }

func (session) Next(response []byte) ([]byte, bool, error) {
	if string(response) != "user=cloud@a.test\x01auth=Bearer access\x01\x01" {
		return nil, true, smtp.ErrAuthFailed
	}
	return nil, true, nil
}

func (session) Rcpt(to string, _ *smtp.RcptOptions) error {
	return map[string]error{
		"nobody@a.test": &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}},
		"relay@a.test":  &smtp.SMTPError{Code: 530, EnhancedCode: smtp.EnhancedCode{5, 7, 57}},
	}[to]
}

// newMailer returns a Mailer for a URL, in which %[1]s is an SMTP server's address and %[2]s a token endpoint.
func newMailer(t *testing.T, pattern string, tokens http.HandlerFunc) *Mailer {
	provider := httptest.NewTLSServer(tokens)
	t.Cleanup(provider.Close)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return session{}, nil }))
	server.TLSConfig = provider.TLS
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
	settings := Server{URL: fmt.Sprintf(pattern, listener.Addr(), provider.URL), From: "cloud@a.test"}
	if expected := CheckURL(settings.URL); expected != "" {
		t.Error(expected)
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	trust.RootCAs.AddCert(provider.Certificate())
	return &Mailer{Server: func() (Server, error) { return settings, nil }, TLS: trust}
}

func TestOnlyAMissingMailboxIsPermanent(t *testing.T) {
	m := newMailer(t, "smtp://%[1]s", nil)
	if err := m.Send(t.Context(), Message{To: "relay@a.test"})[0]; err == nil || errors.Is(err, ErrNoMailbox) || m.Failure() == nil {
		t.Errorf("530 returned %v, and the status shows %v", err, m.Failure())
	}
	results := m.Send(t.Context(), Message{To: "nobody@a.test"}, Message{To: "ops@a.test"})
	if !errors.Is(results[0], ErrNoMailbox) || results[1] != nil || m.Failure() != nil {
		t.Errorf("got %v, and the status shows %v", results, m.Failure())
	}
}

func TestXOAUTH2GetsOneTokenForAllMessages(t *testing.T) {
	for parameter, form := range map[string]string{
		"oauth-scope=mail":      "grant_type=client_credentials&scope=mail",
		"oauth-refresh-token=r": "grant_type=refresh_token&refresh_token=r",
	} {
		var requests atomic.Int32
		pattern := "smtp://cloud%%40a.test:secret@%[1]s?oauth-token-url=%[2]s&oauth-client-id=app&" + parameter
		m := newMailer(t, pattern, func(w http.ResponseWriter, r *http.Request) {
			id, secret, _ := r.BasicAuth()
			if requests.Add(1) > 1 || r.ParseForm() != nil || r.Form.Encode() != form || id != "app" || secret != "secret" {
				t.Errorf("unexpected request of %s: %v", id, r.Form)
			}
			fmt.Fprint(w, "access_token=access&expires_in=3600")
		})
		for range 2 {
			if err := m.Send(t.Context(), Message{To: "ops@a.test"})[0]; err != nil {
				t.Errorf("%s: %v", parameter, err)
			}
		}
	}
}
