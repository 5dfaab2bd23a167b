package acme

import (
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

// maxRetryAfter is the longest window of Let's Encrypt's limits.
const maxRetryAfter = 7 * 24 * time.Hour

// rateLimit notes the Retry-After of a CA's last refusal (RFC 8555, 6.6), which the library's errors lack.
type rateLimit struct {
	next http.RoundTripper
	wait atomic.Int64 // a time.Duration
}

// RoundTrip implements http.RoundTripper.
func (l *rateLimit) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := l.next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return resp, err
	}
	value := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseInt(value, 10, 32); err == nil {
		l.wait.Store(seconds * int64(time.Second))
	} else if until, err := http.ParseTime(value); err == nil {
		l.wait.Store(int64(time.Until(until)))
	}
	return resp, nil
}

// annotate adds the wait to the error of an order, for fsm.RetryAfter.
func (l *rateLimit) annotate(err error) error {
	wait := min(time.Duration(l.wait.Load()), maxRetryAfter).Round(time.Second)
	if wait <= 0 {
		return err
	}
	return limitedError{fmt.Errorf("the CA asks to wait for %s: %w", wait, err), wait}
}

type limitedError struct {
	error
	wait time.Duration
}

func (e limitedError) RetryAfter() time.Duration { return e.wait }
