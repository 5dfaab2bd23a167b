package sts

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssts "github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// GetSessionToken issues temporary credentials to the calling user or root user. The session records the MFA code if the request
// has one. Errors: AccessDenied.
func (s *Service) GetSessionToken(ctx context.Context, c *principal.Caller, in *awssts.GetSessionTokenInput) (*awssts.GetSessionTokenOutput, error) {
	if err := sessionsMayNot(c, "GetSessionToken"); err != nil {
		return nil, err
	}
	seconds, err := userLife(c, in.DurationSeconds)
	if err != nil {
		return nil, err
	}
	if err := checkLeast(in.MinimumSessionTokenSize); err != nil {
		return nil, err
	}
	shown, err := s.secondFactor(ctx, c, in.SerialNumber, in.TokenCode)
	if err != nil {
		return nil, err
	}
	out, err := s.issue(c.Account, &principal.Session{Kind: principal.UserSession, Issuer: userOrRoot(c), IssuerARN: c.ARN, MFA: shown},
		seconds, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "session", "kind", "user", "by", c.ARN, "key", *out.credentials.AccessKeyId, "seconds", seconds)
	return &awssts.GetSessionTokenOutput{Credentials: out.credentials, SessionTokenSize: out.size, SessionTokenUtilization: out.utilization}, nil
}

// userOrRoot returns the id of the calling user, "" for the root user.
func userOrRoot(c *principal.Caller) string {
	if c.Root {
		return ""
	}
	return c.UserID
}

// secondFactor verifies the MFA code in a request. It returns the time of that, or the zero time if there is no code.
func (s *Service) secondFactor(ctx context.Context, c *principal.Caller, serial, code *string) (time.Time, error) {
	if serial == nil && code == nil {
		return time.Time{}, nil
	}
	if serial == nil || code == nil {
		return time.Time{}, accessDenied("MultiFactorAuthentication failed, must provide both MFA serial number and one time pass code.")
	}
	if c.Session != nil {
		return time.Time{}, errCode()
	}
	err := s.cfg.MFA(ctx, fsm.AccountID(c.Account), fsm.EntityID(userOrRoot(c)), *serial, *code)
	if errors.Is(err, access.ErrMFA) {
		return time.Time{}, accessDenied("MultiFactorAuthentication failed with invalid MFA one time pass code. ")
	}
	if err != nil {
		return time.Time{}, err
	}
	return s.cfg.Clock().UTC().Truncate(time.Second), nil
}

func errCode() error {
	return accessDenied("MultiFactorAuthentication failed, unable to validate MFA code.  Please verify your MFA serial number is valid and associated with this user.")
}

// GetFederationToken issues temporary credentials to a federated user, whom the caller names. They allow what both the caller's
// policies and the session policies allow. Errors: AccessDenied, MalformedPolicyDocument, PackedPolicyTooLarge.
func (s *Service) GetFederationToken(ctx context.Context, c *principal.Caller, in *awssts.GetFederationTokenInput) (*awssts.GetFederationTokenOutput, error) {
	if err := sessionsMayNot(c, "GetFederationToken"); err != nil {
		return nil, err
	}
	name, err := sessionName(in.Name, "name", maxFederatedName)
	if err != nil {
		return nil, err
	}
	seconds, err := userLife(c, in.DurationSeconds)
	if err != nil {
		return nil, err
	}
	if err := checkLeast(in.MinimumSessionTokenSize); err != nil {
		return nil, err
	}
	sess := &principal.Session{Kind: principal.FederatedSession, Name: name, Issuer: userOrRoot(c), IssuerARN: c.ARN}
	if err := s.narrow(ctx, sess, c.Account, in.Policy, in.PolicyArns); err != nil {
		return nil, err
	}
	sess.Restricted = true // without session policies the session may do nothing
	if sess.Tags, err = sessionTags(in.Tags); err != nil {
		return nil, err
	}
	if err := s.mayTag(c, sess); err != nil {
		return nil, err
	}
	out, err := s.issue(c.Account, sess, seconds, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	arn := principal.FederatedARN(c.Account, name)
	s.cfg.Log.InfoContext(ctx, "session", "kind", "federated", "as", arn, "by", c.ARN, "key", *out.credentials.AccessKeyId, "seconds", seconds)
	if out.packed == nil {
		out.packed = new(int32) // this operation reports 0, the others leave it out
	}
	return &awssts.GetFederationTokenOutput{
		//lint:ignore SA1019 clients made before SessionTokenUtilization read it
		PackedPolicySize: out.packed,
		Credentials:      out.credentials, FederatedUser: &types.FederatedUser{Arn: &arn, FederatedUserId: aws.String(c.Account + ":" + name)},
		SessionTokenSize: out.size, SessionTokenUtilization: out.utilization,
	}, nil
}

const maxFederatedName = 32

// mayTag checks that the caller's policies allow the session tags of a federated user.
func (s *Service) mayTag(c *principal.Caller, sess *principal.Session) error {
	if len(sess.Tags) == 0 || c.Root {
		return nil
	}
	a := s.cfg.Authorizer
	have, err := a.Standing(c)
	if err != nil {
		return err
	}
	resource := principal.FederatedARN(c.Account, sess.Name)
	decision := policy.Decide(&have.Policies, &policy.Request{
		Action: access.ActionTagSession, Resource: resource, Caller: c, Now: s.cfg.Clock(), Context: have.Context(tagKeys(sess.Tags, nil)),
	})
	if decision.Effect != policy.Allow {
		return unauthorized(c, access.ActionTagSession, resource)
	}
	return nil
}
