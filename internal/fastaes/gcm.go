package fastaes

import (
	"crypto/aes"
	"crypto/cipher"
)

// NewGCM returns AES-GCM with nonces of 12 bytes and tags of 16.
func NewGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	standard, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	return widen(standard, key), nil
}
