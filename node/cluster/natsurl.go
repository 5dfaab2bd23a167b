package cluster

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
)

// Settings are stored in Raft's log, in snapshots and in cluster.json. So a URL with a password or a token is sealed
// in them.
const (
	sealedURL    = "sealed:"
	sealedURLFor = "setting/nats.url"
)

// SealURL returns a NATS URL in the form in which settings store it.
func SealURL(s Sealer, text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.User == nil {
		return text, err
	}
	sealed, err := s.Seal([]byte(text), sealedURLFor)
	return sealedURL + base64.RawURLEncoding.EncodeToString(sealed), err
}

// OpenURL returns the URL that was passed to SealURL.
func OpenURL(s Sealer, kept string) (string, error) {
	text, sealed := strings.CutPrefix(kept, sealedURL)
	if !sealed {
		return kept, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return "", fmt.Errorf("setting nats.url: %w", err)
	}
	plain, err := s.Open(raw, sealedURLFor)
	if err != nil {
		return "", fmt.Errorf("setting nats.url: %w", err)
	}
	return string(plain), nil
}

// ShownURL returns a URL from SealURL with x's in place of its password or token.
func ShownURL(s Sealer, kept string) (string, error) {
	text, err := OpenURL(s, kept)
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
	return u.Redacted(), nil
}
