// Package sso is the OpenID Connect relying party for the operator's identity provider. It authenticates people and
// finds the roles that their groups are mapped to; STS issues the sessions. It contacts no server but that provider
// and the issuers that the operator has allowed. It keeps no state of a sign-in, so any node can continue one.
package sso

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/login"
	"hive/service/sts"
)

// Control is the control group.
type Control interface {
	View(func(*fsm.View) error) error
	ReadIndex(context.Context) error
}

// Service signs people in. It is safe for concurrent use.
type Service struct {
	Control Control
	Sealer  access.Sealer
	STS     *sts.Service
	// Denied records in the audit trail that an authenticated user was refused.
	Denied func(ctx context.Context, c *principal.Caller, why string)
	Clock  func() time.Time
	Log    *slog.Logger

	discovery discovery
	issuers   sync.Map // *issuerKeys by URL and CA
}

func refusal(format string, args ...any) error {
	return protocol.Errorf(http.StatusForbidden, "SignInFailed", format, args...)
}

// Provider returns this node's copy of the configuration, or the zero value. It needs no leader.
func (s *Service) Provider() (p fsm.SSOProvider, err error) {
	err = s.Control.View(func(v *fsm.View) error {
		p, _ = fsm.SSOProviders.Get(v, fsm.Singleton)
		return nil
	})
	return p, err
}

// party is the current configuration with the provider's metadata.
type party struct {
	fsm.SSOProvider
	provider *oidc.Provider
}

func (s *Service) connect(ctx context.Context) (p party, err error) {
	if err := s.Control.ReadIndex(ctx); err != nil {
		return p, err
	}
	if p.SSOProvider, err = s.Provider(); err != nil {
		return p, err
	}
	if p.Issuer == "" {
		return p, refusal("Single sign-on is not configured.")
	}
	if p.provider, err = s.discovery.get(ctx, p.SSOProvider); err != nil {
		return p, s.unreachable(err)
	}
	return p, nil
}

// unreachable keeps the cause, which may describe the operator's network, out of the response.
func (s *Service) unreachable(err error) error {
	s.Log.Warn("cannot reach an identity provider", "err", err)
	return protocol.Errorf(http.StatusBadRequest, "IDPCommunicationError",
		"The identity provider could not be reached. Try again, or ask an operator to check the node's log.")
}

// verify checks an ID token that was issued to a client.
func (s *Service) verify(ctx context.Context, p party, client, proof string) (*sts.SSOUser, error) {
	tokens := login.ParseProof(proof)
	token, err := p.provider.Verifier(&oidc.Config{ClientID: client, Now: s.Clock}).Verify(ctx, tokens.ID)
	if expired, ok := errors.AsType[*oidc.TokenExpiredError](err); ok {
		return nil, protocol.Errorf(http.StatusBadRequest, "ExpiredTokenException",
			"Token expired: current date/time %d must be before the expiration date/time %d",
			s.Clock().Unix(), expired.Expiry.Unix())
	}
	var c claims
	if err == nil {
		err = token.Claims(&c)
	}
	if err == nil && (token.Subject == "" || c["azp"] != nil && c.text("azp") != client) {
		err = errors.New("the token has no subject or was issued to another client")
	}
	if err == nil && c[p.GroupsClaim] == nil && !c.overage() && tokens.Access != "" && p.provider.UserInfoEndpoint() != "" {
		if err = checkAccessToken(token, client, tokens.Access); err == nil {
			err = p.addGroups(ctx, c, tokens.Access)
		}
	}
	if err != nil {
		s.Log.Info("single sign-on token rejected", "cause", err)
		return nil, protocol.Errorf(http.StatusBadRequest, "InvalidIdentityToken",
			"The ID Token cannot be verified. The node's log has the cause.")
	}
	if strings.Trim(string(c["email_verified"]), `"`) == "false" {
		delete(c, "email")
	}
	user := &sts.SSOUser{Issuer: p.Issuer, Client: client, Subject: token.Subject, Name: c.sessionName(), Claims: c}
	user.Roles, err = s.rolesOf(p.Mappings, c.list(p.GroupsClaim))
	return user, err
}

func (s *Service) rolesOf(mappings []fsm.SSOMapping, groups []string) (arns []string, err error) {
	err = s.Control.View(func(v *fsm.View) error {
		for _, m := range mappings {
			if !slices.Contains(groups, m.Group) || access.Suspended(v, m.Account) {
				continue
			}
			if role, ok := fsm.RoleByID(v, m.Account, m.Role); ok {
				arns = append(arns, role.ARN())
			}
		}
		return nil
	})
	slices.Sort(arns)
	return slices.Compact(arns), err
}

// requireRole refuses a user without roles.
func (s *Service) requireRole(ctx context.Context, from principal.Caller, p party, user *sts.SSOUser) error {
	if len(user.Roles) > 0 {
		return nil
	}
	s.deny(ctx, from, user, "no group is mapped to a role")
	if claims(user.Claims).overage() && p.GroupsClaim == "groups" {
		return refusal("%s is in too many groups for Entra ID to list them (overage). Ask an operator to emit only "+
			"the groups assigned to the application, or to use app roles with --groups-claim roles.", user.Name)
	}
	return refusal("No role is mapped to the groups of %s (claim %q: %q). Ask an operator to run `hive sso map`.",
		user.Name, p.GroupsClaim, claims(user.Claims).list(p.GroupsClaim))
}

func (s *Service) deny(ctx context.Context, from principal.Caller, user *sts.SSOUser, why string) {
	from.Anonymous, from.UserName, from.UserID = true, user.Name, user.Issuer+":"+user.Client+":"+user.Subject
	s.Denied(ctx, &from, why)
}

// claims are those of a verified token. A claim of an unexpected type counts as absent.
type claims map[string]json.RawMessage

func (c claims) text(name string) (value string) {
	if json.Unmarshal(c[name], &value) != nil {
		return ""
	}
	return value
}

// list also accepts a string, which some providers send for a single group.
func (c claims) list(name string) (values []string) {
	if one := c.text(name); one != "" {
		return []string{one}
	}
	if json.Unmarshal(c[name], &values) != nil {
		return nil
	}
	return values
}

// sessionName returns the first claim that is a valid session name. Repairing an invalid one could give two people the
// same name, so the last resort is a hash of the subject.
func (c claims) sessionName() string {
	for _, claim := range []string{"email", "preferred_username", "sub"} {
		name := c.text(claim)
		if len(name) >= 2 && len(name) <= 64 && !strings.ContainsFunc(name, func(r rune) bool { return !param.NameRune(r) }) {
			return name
		}
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(c.text("sub"))))
}
