package sts

import (
	"context"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssts "github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

const maxExternalID = 1224

// AssumeRole issues temporary credentials of a role, which can be in another account. The caller's policies and the role's trust
// policy must both allow it. Within one account a trust policy that names the caller is enough. Errors: AccessDenied,
// ValidationError, MalformedPolicyDocument, PackedPolicyTooLarge, InvalidParameterValue.
func (s *Service) AssumeRole(ctx context.Context, c *principal.Caller, in *awssts.AssumeRoleInput) (*awssts.AssumeRoleOutput, error) {
	ask, err := newAssumption(in)
	if err != nil {
		return nil, err
	}
	if c.Root {
		return nil, accessDenied("Roles may not be assumed by root accounts.")
	}
	if c.Session != nil && c.Session.Kind == principal.FederatedSession {
		return nil, accessDenied("Cannot call AssumeRole with session credentials")
	}
	if err := ask.inherit(c, in); err != nil {
		return nil, err
	}
	if ask.shown, err = s.secondFactor(ctx, c, in.SerialNumber, in.TokenCode); err != nil {
		return nil, err
	}
	role, err := s.assume(ctx, c, ask)
	if err != nil {
		return nil, err
	}
	if c.Session != nil && c.Session.Kind == principal.RoleSession && ask.seconds > maxChainLife {
		return nil, param.Invalid("The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining.")
	}
	if err := s.narrow(ctx, &ask.session, string(role.Account), in.Policy, in.PolicyArns); err != nil {
		return nil, err
	}
	out, user, err := s.become(ctx, role, ask, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	return &awssts.AssumeRoleOutput{
		//lint:ignore SA1019 clients made before SessionTokenUtilization read it
		PackedPolicySize: out.packed,
		Credentials:      out.credentials, AssumedRoleUser: user, SourceIdentity: sourceOut(&ask.session),
		SessionTokenSize: out.size, SessionTokenUtilization: out.utilization,
	}, nil
}

// newAssumption reads the parts of a request that do not depend on the caller.
func newAssumption(in *awssts.AssumeRoleInput) (*assumption, error) {
	if len(in.ProvidedContexts) > 0 {
		return nil, param.Invalid("The parameter ProvidedContexts is not supported. Omit it.")
	}
	ask := &assumption{action: access.ActionAssumeRole, externalID: in.ExternalId}
	var err error
	if ask.arn, err = roleARN(in.RoleArn); err != nil {
		return nil, err
	}
	if ask.session.Name, err = sessionName(in.RoleSessionName, "roleSessionName", maxSessionName); err != nil {
		return nil, err
	}
	if ask.seconds, err = life(in.DurationSeconds, defaultRoleLife, maxRoleLife); err != nil {
		return nil, err
	}
	ask.asked = in.DurationSeconds != nil
	if err := checkLeast(in.MinimumSessionTokenSize); err != nil {
		return nil, err
	}
	if id := in.ExternalId; id != nil {
		bad := func(r rune) bool { return !param.NameRune(r) && !strings.ContainsRune(`:\/`, r) }
		if n := utf8.RuneCountInString(*id); n < 2 || n > maxExternalID || strings.ContainsFunc(*id, bad) {
			return nil, param.Constraint(param.Quoted(*id), "externalId", `Member must satisfy regular expression pattern: [\w+=,.@:\/-]*`)
		}
	}
	if in.SourceIdentity != nil {
		if ask.source, err = sessionName(in.SourceIdentity, "sourceIdentity", maxSessionName); err != nil {
			return nil, err
		}
	}
	if ask.session.Tags, err = sessionTags(in.Tags); err != nil {
		return nil, err
	}
	return ask, nil
}

// assumption is a request for a session of a role.
type assumption struct {
	action     string
	arn        string // ARN of the role
	externalID *string
	source     string // requested source identity, "" without one
	seconds    int32
	asked      bool // the request has a duration
	session    principal.Session
	shown      time.Time           // when the request proved an MFA code; zero if it has none
	keys       map[string][]string // condition keys of the identity token, the SAML assertion or the service
	provider   string              // ARN of the identity provider; "" if the caller signs the request
	service    string              // "ec2.amazonaws.com" if the cluster assumes the role for an instance
}

// inherit carries transitive session tags and the source identity through role chaining.
func (ask *assumption) inherit(c *principal.Caller, in *awssts.AssumeRoleInput) error {
	if err := inherit(&ask.session, c, in.TransitiveTagKeys); err != nil {
		return err
	}
	if c.Session != nil && c.Session.SourceIdentity != "" {
		if ask.source != "" && ask.source != c.Session.SourceIdentity {
			return unauthorized(c, access.ActionSetSourceIdentity, ask.arn)
		}
		ask.source = c.Session.SourceIdentity
	}
	ask.session.SourceIdentity = ask.source
	return nil
}

// roleARN returns the value of RoleArn, which has the form arn:aws:iam::ACCOUNT:role/PATH/NAME.
func roleARN(value *string) (string, error) {
	arn, err := param.Required(value, "roleArn", param.MaxARN)
	if err != nil {
		return "", err
	}
	if len(arn) < param.MinARN {
		return "", param.Constraint(param.Quoted(arn), "roleArn", "Member must have length greater than or equal to 20")
	}
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[0] != "arn" || parts[1] == "" || parts[2] == "" || parts[5] == "" {
		return "", param.Invalid("%s is invalid", arn)
	}
	if parts[1] != "aws" || parts[2] != "iam" || parts[3] != "" || !fsm.AccountID(parts[4]).Valid() || !strings.HasPrefix(parts[5], "role/") ||
		strings.HasSuffix(arn, "/") {
		return "", param.Invalid("Request ARN is invalid")
	}
	return arn, nil
}

// assume decides whether the caller may assume the role and returns the role. It reads a state that contains every acknowledged
// write. The error is AccessDenied also if the role does not exist, and ValidationError if the session would be too long.
func (s *Service) assume(ctx context.Context, c *principal.Caller, ask *assumption) (role fsm.Role, err error) {
	var have access.Standing
	err = s.read(ctx, func(v *fsm.View) error {
		var ok bool
		account := fsm.AccountID(principal.AccountOf(ask.arn))
		if role, ok = fsm.RoleByARN(v, account, ask.arn); !ok || access.Suspended(v, account) {
			return ask.denied(c, ask.action)
		}
		role.Trust = role.TrustNow(v)
		if !c.Anonymous {
			have, err = s.cfg.Authorizer.StandingIn(v, c)
		}
		return err
	})
	if err != nil {
		return role, err
	}
	if err := s.trusted(c, ask, &role, &have); err != nil {
		return role, err
	}
	if ask.asked && ask.seconds > role.MaxSession {
		return role, param.Invalid("The requested DurationSeconds exceeds the MaxSessionDuration set for this role.")
	}
	ask.seconds = min(ask.seconds, role.MaxSession)
	ask.session.Kind, ask.session.Issuer, ask.session.IssuerARN = principal.RoleSession, string(role.ID), role.ARN()
	return role, nil
}

// trusted evaluates the role's trust policy and the caller's policies for each action that the session needs.
func (s *Service) trusted(c *principal.Caller, ask *assumption, role *fsm.Role, have *access.Standing) error {
	trust, err := s.cfg.Authorizer.Document(role.Trust, policy.Trust)
	if err != nil {
		return err
	}
	have.Policies.Resource, have.Policies.ResourceAccount = []*policy.Document{trust}, string(role.Account)
	request := policy.Request{
		Resource: ask.arn, Caller: withFactor(c, ask.shown), Now: s.cfg.Clock(), Context: have.Context(ask.conditions(role)),
		Service: ask.service, Provider: ask.provider,
	}
	for _, action := range ask.actions() {
		request.Action = action
		if policy.Decide(&have.Policies, &request).Effect != policy.Allow {
			return ask.denied(c, action)
		}
	}
	return nil
}

// withFactor returns the caller with the MFA code that its request has proved.
func withFactor(c *principal.Caller, shown time.Time) *principal.Caller {
	if shown.IsZero() {
		return c
	}
	proved := *c
	proved.Session = &principal.Session{Kind: principal.UserSession, Issuer: c.UserID, IssuerARN: c.ARN, Issued: shown, MFA: shown}
	return &proved
}

// actions returns the actions that must be allowed.
func (ask *assumption) actions() []string {
	actions := []string{ask.action}
	if len(ask.session.Tags) > 0 {
		actions = append(actions, access.ActionTagSession)
	}
	if ask.source != "" {
		actions = append(actions, access.ActionSetSourceIdentity)
	}
	return actions
}

// conditions returns the condition keys of the request.
func (ask *assumption) conditions(role *fsm.Role) map[string][]string {
	keys := tagKeys(ask.session.Tags, ask.session.Transitive)
	for key, values := range ask.keys {
		keys[key] = values
	}
	for _, t := range role.Tags {
		keys["aws:resourcetag/"+strings.ToLower(t.Key)] = []string{t.Value}
		keys["iam:resourcetag/"+strings.ToLower(t.Key)] = []string{t.Value}
	}
	if ask.session.Name != "" {
		keys["sts:rolesessionname"] = []string{ask.session.Name}
	}
	if ask.externalID != nil {
		keys["sts:externalid"] = []string{*ask.externalID}
	}
	if ask.source != "" {
		keys["sts:sourceidentity"] = []string{ask.source}
	}
	if ask.asked {
		keys["sts:durationseconds"] = []string{strconv.Itoa(int(ask.seconds))}
	}
	return keys
}

// denied returns the denial. With an identity provider there is no caller to name.
func (ask *assumption) denied(c *principal.Caller, action string) error {
	if ask.provider != "" {
		return accessDenied("Not authorized to perform %s", action)
	}
	return unauthorized(c, action, ask.arn)
}

// become issues the credentials of a role's session.
func (s *Service) become(ctx context.Context, role fsm.Role, ask *assumption, least *int32) (*issued, *types.AssumedRoleUser, error) {
	out, err := s.issue(string(role.Account), &ask.session, ask.seconds, least)
	if err != nil {
		return nil, nil, err
	}
	user := &types.AssumedRoleUser{
		Arn:           aws.String(principal.RoleSessionARN(string(role.Account), role.Name, ask.session.Name)),
		AssumedRoleId: aws.String(string(role.ID) + ":" + ask.session.Name),
	}
	s.cfg.Log.InfoContext(ctx, "session", "kind", "role", "as", *user.Arn, "key", *out.credentials.AccessKeyId, "seconds", ask.seconds)
	return out, user, nil
}

func sourceOut(sess *principal.Session) *string {
	if sess.SourceIdentity == "" {
		return nil
	}
	return aws.String(sess.SourceIdentity)
}
