// Package mailer sends e-mail through the operator's SMTP server, and remembers why that has failed. It queues nothing.
package mailer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	netmail "net/mail"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/wneessen/go-mail"
	"golang.org/x/oauth2"
)

// Errors of Send.
var (
	ErrUnconfigured = errors.New("the settings smtp.url and smtp.from are not complete")
	// ErrNoMailbox is the only permanent failure. All others can be the operator's to correct, whatever their status.
	ErrNoMailbox = errors.New("the recipient does not exist")
)

// Server is the SMTP server through which a cluster sends e-mail.
type Server struct {
	URL  string // see CheckURL
	From string
}

// Message is a plain text message. Its sender's address is the server's From.
type Message struct {
	Sender, To, Subject, Text string
	Date                      time.Time
}

const (
	timeout = 15 * time.Second
	// failureShown outlasts the pauses between retries.
	failureShown = 30 * time.Minute
)

// Mailer is safe for concurrent use.
type Mailer struct {
	Server func() (Server, error)
	TLS    *tls.Config // nil trusts the host's CAs

	mu       sync.Mutex // guards the fields below
	last     Server     // to which they apply
	tokens   oauth2.TokenSource
	failure  error
	failedAt time.Time
}

// Failure returns why the last attempt has failed, unless that is long ago or the settings have changed.
func (m *Mailer) Failure() error {
	m.mu.Lock()
	failure, at, last := m.failure, m.failedAt, m.last
	m.mu.Unlock()
	if failure == nil || time.Since(at) > failureShown {
		return nil
	}
	if now, err := m.Server(); err != nil || now != last {
		return err
	}
	return failure
}

// Send sends messages over one connection, and returns the error of each.
func (m *Mailer) Send(ctx context.Context, all ...Message) []error {
	client, from, err := m.dial(ctx)
	results := slices.Repeat([]error{err}, len(all))
	if err == nil {
		defer client.Close() //nolint:errcheck // each message has had its answer
		for i, x := range all {
			if results[i] = ctx.Err(); results[i] == nil {
				results[i] = send(client, from, x)
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failure, m.failedAt = nil, time.Now()
	for _, err := range results {
		if err != nil && !errors.Is(err, ErrNoMailbox) && !errors.Is(err, ErrUnconfigured) {
			m.failure = err
		}
	}
	return results
}

// noMailbox matches the codes of RFC 3463 and RFC 7505 that are about the recipient alone.
var noMailbox = regexp.MustCompile(`\b5\.(1\.([1-46]|10)|2\.1)\b`)

func send(client *mail.Client, from string, x Message) error {
	letter := mail.NewMsg(mail.WithNoDefaultUserAgent())
	letter.Subject(x.Subject)
	letter.SetDateWithValue(x.Date)
	letter.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no vacation replies
	letter.SetBodyString(mail.TypeTextPlain, x.Text)
	letter.FromMailAddress(&netmail.Address{Name: x.Sender, Address: from}) // which escapes a tenant's name
	if err := letter.To(x.To); err != nil {
		return fmt.Errorf("%w: %w", ErrNoMailbox, err)
	}
	err := client.Send(letter)
	refusal, ok := errors.AsType[*mail.SendError](err)
	if ok && refusal.Reason == mail.ErrSMTPRcptTo && noMailbox.MatchString(err.Error()) {
		return fmt.Errorf("%w: %w", ErrNoMailbox, err)
	}
	return err
}

// dial uses TLS whenever the server offers it, and sends credentials only over TLS.
func (m *Mailer) dial(ctx context.Context) (client *mail.Client, from string, err error) {
	server, err := m.Server()
	if err != nil {
		return nil, "", err
	}
	u, err := url.Parse(server.URL)
	if err != nil || u.Host == "" || server.From == "" {
		return nil, "", ErrUnconfigured
	}
	options, err := m.authentication(ctx, server, u)
	if err != nil {
		return nil, "", err
	}
	port := "25"
	if u.Scheme == "smtps" {
		options, port = append(options, mail.WithSSL()), "465"
	} else if u.User != nil {
		port = "587"
	}
	if m.TLS != nil {
		options = append(options, mail.WithTLSConfig(m.TLS))
	}
	number, err := strconv.Atoi(cmp.Or(u.Port(), port))
	if err != nil {
		return nil, "", err
	}
	client, err = mail.NewClient(u.Hostname(), append(options, mail.WithPort(number), mail.WithTimeout(timeout))...)
	if err != nil {
		return nil, "", err
	}
	return client, server.From, client.DialWithContext(ctx)
}
