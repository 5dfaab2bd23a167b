// Package pagetoken creates the tokens by which a client requests the next page of a listing. They are encrypted and
// authenticated, and bound to their request. They need no stored state: every node with the key can open them. The
// package does not decide where a page ends.
package pagetoken

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
)

// Sealer encrypts a token and binds it to the context. seal.Box implements it.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// ErrInvalid means that a token was not issued by this cluster, or not for this request.
var ErrInvalid = errors.New("page token does not match this request")

// text encodes tokens as letters and digits only. They need no escaping in a URL and match every pattern that AWS's
// models have for tokens.
var text = base32.StdEncoding.WithPadding(base32.NoPadding)

// Seal returns the token for the page that begins after the given item. bound identifies the requests that may use
// it: the account, the operation and whatever else must stay the same from page to page. The only errors are the
// sealer's.
func Seal(s Sealer, bound []string, after string) (string, error) {
	sealed, err := s.Seal([]byte(after), context(bound))
	if err != nil {
		return "", fmt.Errorf("create a page token: %w", err)
	}
	return text.EncodeToString(sealed), nil
}

// Open returns the item that was passed to Seal with the same bound, or ErrInvalid.
func Open(s Sealer, bound []string, token string) (after string, err error) {
	sealed, err := text.DecodeString(token)
	if err != nil || text.EncodeToString(sealed) != token { // base32 ignores line ends and the last character's spare bits
		return "", ErrInvalid
	}
	plain, err := s.Open(sealed, context(bound))
	if err != nil {
		return "", ErrInvalid
	}
	return string(plain), nil
}

// context returns a hash of the strings and their lengths, so that different lists have different contexts.
func context(bound []string) string {
	var b []byte
	for _, s := range bound {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	sum := sha256.Sum256(b)
	return "page-token/" + string(sum[:])
}

// Request returns a hash of an operation's input, a struct of the SDK, to which a token can be bound. It ignores the
// named members and those that are not set.
func Request(in any, without ...string) (string, error) {
	raw, err := json.Marshal(in)
	if err != nil {
		return "", fmt.Errorf("hash a request: %w", err)
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return "", fmt.Errorf("hash a request: %w", err)
	}
	for _, name := range without {
		delete(members, name)
	}
	for name, value := range members {
		if string(value) == "null" {
			delete(members, name) // another version of the SDK may lack the member
		}
	}
	if raw, err = json.Marshal(members); err != nil {
		return "", fmt.Errorf("hash a request: %w", err)
	}
	sum := sha256.Sum256(raw)
	return string(sum[:]), nil
}
