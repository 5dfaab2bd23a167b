package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hive/fsm"
)

// sender sends messages to one target. It may be used by several goroutines.
type sender interface {
	// send returns nil when the target has taken the message, and errRefused if it has answered otherwise.
	send(ctx context.Context, m *message) error
	close()
}

// senders has the senders of the targets that were used.
type senders struct {
	cfg  Config
	http *http.Client

	mu   *sync.Mutex // guards what is below
	open map[string]openSender
}

type openSender struct {
	rev uint64 // of the target
	sender
}

func newSenders(cfg Config) senders {
	transport := http.DefaultTransport.(*http.Transport).Clone() //nolint:forcetypeassert // its type is documented
	transport.MaxIdleConnsPerHost = lanes
	client := &http.Client{
		Transport: transport,
		// An operator has chosen the address, so nobody else may lead messages and tokens away from it.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return senders{cfg: cfg, http: client, mu: new(sync.Mutex), open: map[string]openSender{}}
}

// to returns the sender of a target.
func (s *senders) to(t fsm.NotificationTarget) (sender, error) {
	if isDestination(t.Name) {
		return destination{&s.cfg, t.Name}, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if have, ok := s.open[t.Name]; ok && have.rev == t.Rev {
		return have.sender, nil
	} else if ok {
		have.close()
		delete(s.open, t.Name)
	}
	made, err := s.make(t)
	if err != nil {
		return nil, err
	}
	s.open[t.Name] = openSender{t.Rev, made}
	return made, nil
}

func (s *senders) make(t fsm.NotificationTarget) (sender, error) {
	address, err := s.cfg.Open(t.URL, t.SecretContext("url"))
	if err != nil {
		return nil, fmt.Errorf("target address: %w", err)
	}
	token := []byte(nil)
	if len(t.Token) > 0 {
		if token, err = s.cfg.Open(t.Token, t.SecretContext("token")); err != nil {
			return nil, fmt.Errorf("target token: %w", err)
		}
	}
	switch t.Kind {
	case fsm.TargetWebhook:
		return &webhook{client: s.http, url: string(address), authorization: authorization(string(token))}, nil
	case fsm.TargetNATS:
		return &natsSender{url: string(address), subject: t.Subject}, nil
	default:
		return nil, fmt.Errorf("this version does not support the target type %q: upgrade this node", t.Kind)
	}
}

func (s *senders) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.open {
		x.close()
	}
	clear(s.open)
	s.http.CloseIdleConnections()
}

// webhook sends messages by HTTP.
type webhook struct {
	client             *http.Client
	url, authorization string
}

// authorization returns the header for a token. A token with a space contains its scheme already, as in MinIO.
func authorization(token string) string {
	if token == "" || strings.Contains(token, " ") {
		return token
	}
	return "Bearer " + token
}

// maxAnswer is how much of an answer is read, so that the connection can be used again.
const maxAnswer = 64 << 10

func (w *webhook) send(ctx context.Context, m *message) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(m.body))
	if err != nil {
		return withoutURL(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "Hive")
	if w.authorization != "" {
		req.Header.Set("Authorization", w.authorization)
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, maxAnswer)) // the status has said it all
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%w: it returned %s", errRefused, resp.Status)
	}
	return nil
}

func (*webhook) close() {}

// withoutURL removes the URL from an error, because it can contain secrets.
func withoutURL(err error) error {
	if in := (*url.Error)(nil); errors.As(err, &in) {
		return in.Err
	}
	return err
}

// natsSender publishes messages to NATS. It connects when it is needed.
type natsSender struct {
	url, subject string

	mu   sync.Mutex // guards conn
	conn *nats.Conn
}

const natsTimeout = 2 * time.Second

func (n *natsSender) send(ctx context.Context, m *message) error {
	conn, err := n.connect(ctx)
	if err != nil {
		return withoutURL(err)
	}
	if err := conn.Publish(n.subject, m.body); err != nil {
		return err
	}
	// The server answers this after it has received the message.
	if err := conn.FlushWithContext(ctx); err != nil {
		return err
	}
	if err := conn.LastError(); errors.Is(err, nats.ErrPermissionViolation) {
		n.close() // the next connection has no error yet
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return nil
}

func (n *natsSender) connect(ctx context.Context) (*nats.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := ctx.Err(); err != nil { // another message has found out that nobody answers
		return nil, err
	}
	if n.conn != nil && n.conn.IsConnected() {
		return n.conn, nil
	}
	if n.conn != nil {
		n.conn.Close()
	}
	var err error
	n.conn, err = nats.Connect(n.url, nats.Name("hive notifications"), nats.NoReconnect(), nats.Timeout(natsTimeout), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		n.conn = nil
	}
	return n.conn, err
}

func (n *natsSender) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conn != nil {
		n.conn.Close()
		n.conn = nil
	}
}
