package operation

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// maxClientToken is how long a client token can be.
const maxClientToken = 64

// Once is the client token of a request, nil without one. The command of the request has to carry it, with the ids of what it
// makes; Made finds it then.
func (s *Steps) Once(c *principal.Caller, in any, now time.Time) (*fsm.ClientToken, error) {
	token := member[*string](membersOf(in), "ClientToken")
	if token == nil || *token == "" {
		return nil, nil
	}
	if len(*token) > maxClientToken {
		return nil, s.Service.Invalid("Value (%s) for parameter ClientToken is invalid. It must be at most %d ASCII characters.", *token, maxClientToken)
	}
	for _, r := range *token {
		if r < ' ' || r > '~' {
			return nil, s.Service.Invalid("Value for parameter ClientToken is invalid. It must be at most %d ASCII characters.", maxClientToken)
		}
	}
	return NewClientToken(c, in, *token, now)
}

// NewClientToken is a client token whose form is checked already.
func NewClientToken(c *principal.Caller, in any, token string, now time.Time) (*fsm.ClientToken, error) {
	hash, err := requestHash(in, "ClientToken", "DryRun")
	if err != nil {
		return nil, err
	}
	op := strings.TrimSuffix(reflect.Indirect(reflect.ValueOf(in)).Type().Name(), "Input")
	return &fsm.ClientToken{Account: fsm.AccountID(c.Account), Op: op, Token: token, Hash: hash, Created: now.UnixMilli()}, nil
}

// Made are the ids of what the request of a client token has made before; none when it is new.
func (s *Steps) Made(v *fsm.View, t *fsm.ClientToken) ([]string, error) {
	if t == nil {
		return nil, nil
	}
	used, ok := fsm.TokenUsed(v, t.Account, t.Op, t.Token)
	switch {
	case !ok:
		return nil, nil
	case !used.Same(t.Hash):
		return nil, s.Service.Reused()
	}
	return used.IDs, nil
}

// requestHash is the SHA-256 of a request without the named members.
func requestHash(in any, without ...string) ([]byte, error) {
	raw, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("hash a request: %w", err)
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return nil, fmt.Errorf("hash a request: %w", err)
	}
	for _, name := range without {
		delete(members, name)
	}
	if raw, err = json.Marshal(members); err != nil {
		return nil, fmt.Errorf("hash a request: %w", err)
	}
	sum := sha256.Sum256(raw)
	return sum[:], nil
}
