package cluster

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"

	"hive/internal/mailer"
)

// Settings are stored in Raft's log, in snapshots and in cluster.json. So a URL with a password or a token is sealed
// in them.
const sealedURL = "sealed:"

// Keys of the settings that can have such a URL.
const (
	KeyNATSURL = "nats.url"
	KeySMTPURL = "smtp.url"
)

func sealedURLFor(key string) string { return "setting/" + key }

// ConvertURLs replaces each of these settings by the result of SealURL, OpenURL or ShownURL.
func (t *Tuning) ConvertURLs(s Sealer, convert func(s Sealer, key, value string) (string, error)) (err error) {
	for key, value := range t.secretURLs() {
		if *value, err = convert(s, key, *value); err != nil {
			return err
		}
	}
	return nil
}

func (t *Tuning) secretURLs() map[string]*string {
	return map[string]*string{KeyNATSURL: &t.NATSURL, KeySMTPURL: &t.SMTPURL}
}

// SealURL returns a URL in the form in which settings store it.
func SealURL(s Sealer, key, text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.User == nil {
		return text, err
	}
	sealed, err := s.Seal([]byte(text), sealedURLFor(key))
	return sealedURL + base64.RawURLEncoding.EncodeToString(sealed), err
}

// OpenURL returns the URL that was passed to SealURL.
func OpenURL(s Sealer, key, kept string) (string, error) {
	text, sealed := strings.CutPrefix(kept, sealedURL)
	if !sealed {
		return kept, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return "", fmt.Errorf("setting %s: %w", key, err)
	}
	plain, err := s.Open(raw, sealedURLFor(key))
	if err != nil {
		return "", fmt.Errorf("setting %s: %w", key, err)
	}
	return string(plain), nil
}

// ShownURL returns a URL from SealURL with x's in place of its password or token.
func ShownURL(s Sealer, key, kept string) (string, error) {
	text, err := OpenURL(s, key, kept)
	if err != nil {
		return "", err
	}
	u, err := url.Parse(text)
	if err != nil || u.User == nil {
		return text, err
	}
	if _, named := u.User.Password(); !named {
		u.User = url.User("xxxxx") // without a password, the user name is a token
	}
	if q := u.Query(); q.Has(mailer.RefreshToken) {
		q.Set(mailer.RefreshToken, "xxxxx")
		u.RawQuery = q.Encode()
	}
	return u.Redacted(), nil
}
