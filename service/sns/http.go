package sns

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
)

// maxAnswer is how much of an endpoint's answer is read, so that the connection can be used again.
const maxAnswer = 64 << 10

// post sends a message to an HTTP endpoint. As in AWS, only the statuses 5xx and 429 are retried.
func (s *Service) post(ctx context.Context, to *subscriber, n *notification) error {
	client, err := s.clientOf(to.Account)
	if err != nil {
		return err
	}
	req, err := s.requestOf(ctx, to, n)
	if err != nil {
		return err
	}
	answer, err := client.Do(req)
	if failure, ok := errors.AsType[*url.Error](err); ok { // its text has the URL, which can contain secrets
		if errors.Is(err, os.ErrPermission) {
			return fmt.Errorf("the host is unknown, or instances may not reach it: %w", failure.Err)
		}
		return failure.Err
	} else if err != nil {
		return err
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, maxAnswer)) // the status has said it all
	switch status := answer.StatusCode; {
	case status/100 == 2:
		return nil
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		return fmt.Errorf("status %d", status)
	default:
		return fmt.Errorf("%w with status %d", errRejected, status)
	}
}

func (s *Service) requestOf(ctx context.Context, to *subscriber, n *notification) (*http.Request, error) {
	body, err := s.body(to, n)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.Endpoint, strings.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%w: the URL is not valid", errRejected)
	}
	if user := req.URL.User; user != nil {
		req.SetBasicAuth(user.Username(), to.Password)
	}
	h := req.Header
	h.Set("Content-Type", cmp.Or(to.policy.Request.ContentType, defaultContentType))
	h.Set("User-Agent", "Amazon Simple Notification Service Agent") // some receivers check it
	h.Set("X-Amz-Sns-Message-Id", n.id())
	h.Set("X-Amz-Sns-Topic-Arn", s.arn(to.topic))
	if h.Set("X-Amz-Sns-Message-Type", "SubscriptionConfirmation"); !n.Confirmation {
		h.Set("X-Amz-Sns-Message-Type", "Notification")
		h.Set("X-Amz-Sns-Subscription-Arn", to.ARN(s.cfg.Region))
	}
	if to.raw(n) {
		h.Set("X-Amz-Sns-Rawdelivery", "true")
	}
	return req, nil
}

// clientOf returns an account's client. It trusts the public CAs and the account's own, uses no proxy and follows no
// redirect. Idle connections end soon, because Dial decides only about new ones.
func (s *Service) clientOf(account fsm.AccountID) (*http.Client, error) {
	cache, err := s.clients.Get(s.cfg.Control, newCache, fsm.AccountCAs)
	if err != nil {
		return nil, err
	}
	if cached, ok := cache.Load(account); ok {
		return cached.(*http.Client), nil //nolint:forcetypeassert // nothing else is stored
	}
	roots, err := s.rootsOf(account)
	if err != nil {
		return nil, err
	}
	client := &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			TLSClientConfig:     &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
			TLSHandshakeTimeout: attemptFor, IdleConnTimeout: 10 * time.Second, DisableCompression: true,
			MaxIdleConns: 100, MaxIdleConnsPerHost: maxBatch, MaxResponseHeaderBytes: maxAnswer,
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return s.dial(ctx, account, address) },
		},
	}
	cache.Store(account, client)
	return client, nil
}

func (s *Service) dial(ctx context.Context, account fsm.AccountID, address string) (net.Conn, error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptFor) // net/http lets a dial outlive its request
	defer cancel()
	return s.cfg.Dial(ctx, account, host, uint16(port))
}

func (s *Service) rootsOf(account fsm.AccountID) (*x509.CertPool, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("the host's CAs: %w", err)
	}
	return roots, s.cfg.Control.View(func(v *fsm.View) error {
		ca, ok := fsm.AccountCAs.Get(v, account)
		if !ok {
			return nil
		}
		own, err := x509.ParseCertificate(ca.Certificate)
		if err == nil {
			roots.AddCert(own)
		}
		return err
	})
}
