package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

const (
	defaultTokenLife = 24 * time.Hour
	defaultTokenUses = 1
)

func (o *Operator) CreateToken(ctx context.Context, req admin.TokenRequest) (admin.NewToken, error) {
	if req.Expiry == 0 {
		req.Expiry = defaultTokenLife
	}
	if req.Uses == 0 {
		req.Uses = defaultTokenUses
	}
	ca, err := cluster.ParseCert(o.cfg.CA())
	if err != nil {
		return admin.NewToken{}, err
	}
	token, err := cluster.NewJoinToken(o.cfg.Cluster, ca.Raw, o.cfg.Rand)
	if err != nil {
		return admin.NewToken{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var record fsm.Token
	parameters := map[string]any{"tokenId": token.ID(), "uses": req.Uses, "expirySeconds": int64(req.Expiry / time.Second), "capabilities": req.Caps}
	err = o.operate(ctx, "", "CreateJoinToken", parameters, func(ctx context.Context) (err error) {
		record, err = o.cfg.Registry.NewToken(ctx, token, req.Expiry, req.Uses, req.Caps)
		return err
	})
	if err != nil {
		return admin.NewToken{}, err
	}
	text := token.String()
	return admin.NewToken{Token: text, JoinCommand: o.cfg.JoinCommand(text), Info: o.tokenRow(record)}, nil
}

func (o *Operator) tokenRow(t fsm.Token) admin.Token {
	return admin.Token{
		ID: t.ID, Created: time.Unix(t.Created, 0).UTC(), Expires: time.Unix(t.Expires, 0).UTC(),
		UsesLeft: t.UsesLeft, Caps: t.Caps, State: t.State(o.cfg.Clock().Unix()),
	}
}

// Tokens returns all join tokens without their secrets.
func (o *Operator) Tokens(ctx context.Context) ([]admin.Token, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return nil, err
	}
	out := []admin.Token{}
	return out, o.cfg.Control.View(func(v *fsm.View) error {
		for _, t := range fsm.Tokens.Scan(v, "") {
			out = append(out, o.tokenRow(t))
		}
		return nil
	})
}

func (o *Operator) RevokeToken(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := o.operated(ctx, "", "RevokeJoinToken", map[string]any{"tokenId": id}, &fsm.RevokeToken{ID: id})
	if errors.Is(err, fsm.ErrNotFound) {
		return fmt.Errorf("token %q not found: see `hive token list`", id)
	}
	return err
}
