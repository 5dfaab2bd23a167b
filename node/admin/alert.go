package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/mail"
	"net/url"
	"time"
)

// Alerts is the answer of GET and PATCH /v1/alerts. Its URLs lack their paths and passwords.
type Alerts struct {
	Emails      []string  `json:"emails,omitempty"`
	Webhook     string    `json:"webhook,omitempty"`
	Heartbeat   string    `json:"heartbeat,omitempty"`
	SilentUntil time.Time `json:"silent_until,omitzero"`
}

// AlertChange is the body of PATCH /v1/alerts. What it omits stays as it is, and an empty value removes.
type AlertChange struct {
	Emails    *[]string `json:"emails,omitempty"`
	Webhook   *string   `json:"webhook,omitempty"`
	Heartbeat *string   `json:"heartbeat,omitempty"`
	Silence   *int64    `json:"silence,omitempty"` // seconds from now
}

const (
	maxAlertEmails = 10
	maxAlertURL    = 2048
	maxSilence     = 7 * 24 * 3600 // seconds
)

// Validate checks the change. Its errors contain no URL.
func (c AlertChange) Validate() error {
	if c.Silence != nil && (*c.Silence < 0 || *c.Silence > maxSilence) {
		return errors.New("invalid silence: expected a duration of up to 168h")
	}
	return cmp.Or(checkEmails(*cmp.Or(c.Emails, new([]string))), checkURL("webhook", c.Webhook),
		checkURL("heartbeat", c.Heartbeat))
}

func checkEmails(all []string) error {
	if len(all) > maxAlertEmails {
		return fmt.Errorf("more than %d e-mail addresses: use a mailing list", maxAlertEmails)
	}
	for _, address := range all {
		if parsed, err := mail.ParseAddress(address); err != nil || parsed.Address != address || len(address) > 254 {
			return fmt.Errorf("invalid e-mail address %.254q: expected one such as ops@example.com", address)
		}
	}
	return nil
}

func checkURL(name string, text *string) error {
	if text == nil || *text == "" {
		return nil
	}
	u, err := url.Parse(*text)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || len(*text) > maxAlertURL {
		return fmt.Errorf("invalid %s: expected an http or https URL of up to %d characters", name, maxAlertURL)
	}
	return nil
}

// AlertTest is the answer of POST /v1/alerts/test.
type AlertTest struct {
	Reached []string `json:"reached"`
}
