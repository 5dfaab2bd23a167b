package sts

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// SSOUser is a person whom the cluster's single sign-on provider has authenticated.
type SSOUser struct {
	Issuer, Client, Subject string

	Name   string   // a valid session name
	Roles  []string // ARNs of the roles that the user's groups are mapped to
	Claims map[string]json.RawMessage
}

func (u *SSOUser) identity(roleARN string) *webIdentity {
	return &webIdentity{
		provider: fsm.SSOPrincipal(fsm.AccountID(principal.AccountOf(roleARN))),
		issuer:   u.Issuer, subject: u.Subject, client: u.Client, claims: u.Claims, sso: u,
	}
}

// admit requires a mapping, in addition to the trust policy. It names the session after the user, so that nobody
// appears in the audit trail under a name of their choice.
func (u *SSOUser) admit(ask *assumption) error {
	if !slices.Contains(u.Roles, ask.arn) {
		return ask.denied(nil, access.ActionAssumeRoleWithWebIdentity)
	}
	ask.session.Name = u.Name
	return nil
}

// identityFor verifies a token from the single sign-on provider or from a provider of the role's account.
func (s *Service) identityFor(ctx context.Context, roleARN, token string) (*webIdentity, error) {
	if s.cfg.SSO != nil {
		user, err := s.cfg.SSO(ctx, token, roleARN)
		if err != nil {
			return nil, err
		}
		if user != nil {
			return user.identity(roleARN), nil
		}
	}
	return s.identity(ctx, fsm.AccountID(principal.AccountOf(roleARN)), token)
}

// SignIn is AssumeRoleWithWebIdentity for the web console. The session has the role's maximum duration.
func (s *Service) SignIn(ctx context.Context, c *principal.Caller, u *SSOUser, arn string) (*types.Credentials, error) {
	ask := &assumption{arn: arn, seconds: maxRoleLife}
	role, err := s.assumeAs(ctx, c, u.identity(arn), ask)
	if err != nil {
		return nil, err
	}
	out, _, err := s.become(ctx, role, ask, nil)
	if err != nil {
		return nil, err
	}
	return out.credentials, nil
}
