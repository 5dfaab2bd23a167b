// Package draw creates ids and secrets in AWS's formats from random bytes.
package draw

import (
	"encoding/base64"
	"fmt"
	"io"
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
	var b [16]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", fmt.Errorf("draw a UUID: %w", err)
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]), nil
}
