// Package draw creates ids and secrets in AWS's formats from random bytes.
package draw

import (
	"encoding/base64"
	"fmt"
	"io"

	"github.com/google/uuid"
)

// ID returns an id: the prefix and n random characters of base32.
func ID(random io.Reader, prefix string, n int) (string, error) {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	raw := make([]byte, n)
	if _, err := io.ReadFull(random, raw); err != nil {
		return "", fmt.Errorf("generate an ID: %w", err)
	}
	for i, b := range raw {
		raw[i] = alphabet[b%32]
	}
	return prefix + string(raw), nil
}

// Secret returns a secret access key: 240 random bits as 40 characters.
func Secret(random io.Reader) (string, error) {
	raw := make([]byte, 30)
	if _, err := io.ReadFull(random, raw); err != nil {
		return "", fmt.Errorf("generate a secret: %w", err)
	}
	return base64.StdEncoding.EncodeToString(raw), nil
}

// UUID returns a UUID of version 4 (RFC 9562).
func UUID(random io.Reader) (string, error) {
	id, err := uuid.NewRandomFromReader(random)
	return id.String(), err
}
