package sso

import (
	"context"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/login"
	"hive/service/sts"
)

// Roles returns the roles that the holder of a CLI's ID token can choose from.
func (s *Service) Roles(ctx context.Context, from principal.Caller, token string) ([]string, error) {
	p, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	user, err := s.verify(ctx, p, p.CLIClientID, token)
	if err != nil {
		return nil, err
	}
	return user.Roles, s.requireRole(ctx, from, p, user)
}

// Identify verifies a CLI's ID token for AssumeRoleWithWebIdentity. It returns neither a user nor an error if the
// request is not for single sign-on.
func (s *Service) Identify(ctx context.Context, token, roleARN string) (*sts.SSOUser, error) {
	var ours bool
	err := s.Control.View(func(v *fsm.View) error { ours = responsible(v, token, roleARN); return nil })
	if err != nil || !ours {
		return nil, err
	}
	p, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	return s.verify(ctx, p, p.CLIClientID, token)
}

// responsible routes a request by the token's unverified claims. An account that has its own IAM provider for the same
// issuer keeps it for the roles that are not mapped.
func responsible(v *fsm.View, token, roleARN string) bool {
	p, _ := fsm.SSOProviders.Get(v, fsm.Singleton)
	if p.CLIClientID == "" {
		return false
	}
	parsed, err := parseJWT(login.ParseProof(token).ID)
	var c jwt.Claims
	if err != nil || parsed.UnsafeClaimsWithoutVerification(&c) != nil {
		return false
	}
	account := fsm.AccountID(principal.AccountOf(roleARN))
	role, exists := fsm.RoleByARN(v, account, roleARN)
	if !exists || c.Issuer != p.Issuer || !c.Audience.Contains(p.CLIClientID) {
		return false
	}
	own := fsm.OIDCProvider{Account: account, URL: strings.TrimPrefix(p.Issuer, "https://")}
	_, hasOwn := fsm.OIDCProviderByARN(v, account, own.ARN())
	return !hasOwn || slices.ContainsFunc(p.Mappings, func(m fsm.SSOMapping) bool { return m.Role == role.ID })
}

func parseJWT(token string) (*jwt.JSONWebToken, error) {
	return jwt.ParseSigned(token, []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512, jose.PS256, jose.PS384, jose.PS512,
		jose.EdDSA,
	})
}
