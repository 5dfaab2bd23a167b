package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/login"
	"hive/internal/pki"
	"hive/node/console"
)

const flowContext = "sso/flow"

// flow is a sign-in in progress. The browser keeps it, sealed, in a cookie.
type flow struct {
	State, Nonce, Verifier string
	Issuer, RedirectURI    string
	Expires                time.Time
}

// ticketContext binds a ticket, which is the sealed proof, to the browser that began the flow.
func (f flow) ticketContext() string { return "sso/ticket/" + f.State }

func restart() error {
	return refusal("The sign-in has expired or was started in another window. Sign in again.")
}

// Enabled implements console.SSO.
func (s *Service) Enabled() bool {
	p, err := s.Provider()
	return err == nil && p.Issuer != ""
}

// Begin implements console.SSO.
func (s *Service) Begin(ctx context.Context, redirectURI string) (url, cookie string, err error) {
	p, err := s.connect(ctx)
	if err != nil {
		return "", "", err
	}
	f := flow{
		State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(),
		Issuer: p.Issuer, RedirectURI: redirectURI, Expires: s.Clock().Add(console.SSOFlowLife),
	}
	cookie, err = s.seal(f, flowContext)
	return p.client(f).AuthCodeURL(f.State, oidc.Nonce(f.Nonce), oauth2.S256ChallengeOption(f.Verifier)), cookie, err
}

// client asks for no refresh token, because a console session is never extended.
func (p party) client(f flow) *oauth2.Config {
	scopes := slices.DeleteFunc(slices.Clone(p.Scopes), func(s string) bool { return s == oidc.ScopeOfflineAccess })
	return &oauth2.Config{
		ClientID: p.ClientID, Endpoint: p.provider.Endpoint(), RedirectURL: f.RedirectURI, Scopes: scopes,
	}
}

// Finish implements console.SSO.
func (s *Service) Finish(ctx context.Context, in console.SSORequest) (out console.SSORoles, err error) {
	f, p, err := s.resume(ctx, in.Flow)
	if err != nil {
		return out, err
	}
	if in.State != f.State {
		return out, restart()
	}
	token, err := s.exchange(ctx, p, f, in.Code)
	if err != nil {
		return out, err
	}
	user, err := s.verify(ctx, p, p.ClientID, token)
	if err != nil {
		return out, err
	}
	if claims(user.Claims).text("nonce") != f.Nonce {
		return out, restart()
	}
	if err := s.requireRole(ctx, in.From, p, user); err != nil {
		return out, err
	}
	ticket, err := s.seal(token, f.ticketContext())
	return console.SSORoles{User: user.Name, Roles: user.Roles, Ticket: ticket}, err
}

// exchange redeems an authorization code for the proof of a sign-in.
func (s *Service) exchange(ctx context.Context, p party, f flow, code string) (string, error) {
	client := p.client(f)
	if len(p.ClientSecret) == 0 {
		client.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	} else {
		secret, err := s.Sealer.Open(p.ClientSecret, fsm.SealedSSOSecret)
		if err != nil {
			return "", err
		}
		client.ClientSecret = string(secret)
	}
	token, err := client.Exchange(oidc.ClientContext(ctx, pki.Client(p.CA)), code, oauth2.VerifierOption(f.Verifier))
	if denial, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return "", refusal("The identity provider rejected the sign-in (%s). "+
			"Try again, or ask an operator to check the client ID and secret.", cmp.Or(denial.ErrorCode, denial.Response.Status))
	}
	if err != nil {
		return "", s.unreachable(err)
	}
	raw, ok := token.Extra("id_token").(string)
	if !ok {
		return "", refusal("The identity provider returned no ID token.")
	}
	return login.Tokens{ID: raw, Access: token.AccessToken}.Proof(p.GroupsClaim), nil
}

// Assume implements console.SSO.
func (s *Service) Assume(ctx context.Context, in console.SSORequest) (*types.Credentials, error) {
	f, p, err := s.resume(ctx, in.Flow)
	if err != nil {
		return nil, err
	}
	var token string
	if s.open(in.Ticket, f.ticketContext(), &token) != nil {
		return nil, restart()
	}
	user, err := s.verify(ctx, p, p.ClientID, token)
	if err != nil {
		return nil, err
	}
	keys, err := s.STS.SignIn(ctx, &in.From, user, in.Role)
	if err != nil {
		if slices.Contains(user.Roles, in.Role) {
			in.From.Account = principal.AccountOf(in.Role)
		}
		s.deny(ctx, in.From, user, err.Error())
	}
	return keys, err
}

func (s *Service) resume(ctx context.Context, cookie string) (f flow, p party, err error) {
	if s.open(cookie, flowContext, &f) != nil || s.Clock().After(f.Expires) {
		return f, p, restart()
	}
	if p, err = s.connect(ctx); err == nil && p.Issuer != f.Issuer {
		err = restart()
	}
	return f, p, err
}

func (s *Service) seal(v any, purpose string) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	sealed, err := s.Sealer.Seal(plain, purpose)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

func (s *Service) open(text, purpose string, v any) error {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return err
	}
	plain, err := s.Sealer.Open(sealed, purpose)
	if err != nil {
		return err
	}
	return json.Unmarshal(plain, v)
}
