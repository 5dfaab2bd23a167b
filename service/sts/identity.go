package sts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssts "github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/go-jose/go-jose/v4"

	"hive/awsd/auth/access"
	"hive/awsd/auth/idtoken"
	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/iam/draw"
)

// Limits of issued identity tokens. Sources: the reference of GetWebIdentityToken, and "Understanding token claims".
const (
	defaultIdentityLife = 300 // seconds
	maxIdentityPayload  = 20_000
)

// identityClaims holds the claims of an identity token.
type identityClaims struct {
	Issuer   string    `json:"iss"`
	Audience any       `json:"aud"` // a string, or a list if there are several
	Subject  string    `json:"sub"`
	Issued   int64     `json:"iat"`
	Expires  int64     `json:"exp"`
	ID       string    `json:"jti"`
	AWS      awsClaims `json:"https://sts.amazonaws.com/"`
}

// awsClaims holds AWS's own claims.
type awsClaims struct {
	Account        string            `json:"aws_account"`
	Region         string            `json:"source_region"`
	Principal      string            `json:"principal_id"` // ARN of the user or role, not of the session
	PrincipalTags  map[string]string `json:"principal_tags,omitempty"`
	RequestTags    map[string]string `json:"request_tags,omitempty"`
	SessionEnds    string            `json:"original_session_exp,omitempty"`
	Provider       string            `json:"federated_provider,omitempty"`
	SourceIdentity string            `json:"source_identity,omitempty"`
	Instance       string            `json:"ec2_source_instance_arn,omitempty"`
	InstanceVPC    string            `json:"ec2_instance_source_vpc,omitempty"`
	InstanceIP     string            `json:"ec2_instance_source_private_ipv4,omitempty"`
	Delivery       string            `json:"ec2_role_delivery,omitempty"`
	MFA            string            `json:"mfa_present,omitempty"`
	MFAAge         string            `json:"mfa_age,omitempty"`
}

// GetWebIdentityToken issues a signed token that identifies the caller to external services, which trust the account's issuer.
// Errors: OutboundWebIdentityFederationDisabledException, SessionDurationEscalationException, JWTPayloadSizeExceededException,
// AccessDenied, ValidationError.
func (s *Service) GetWebIdentityToken(ctx context.Context, c *principal.Caller, in *awssts.GetWebIdentityTokenInput) (*awssts.GetWebIdentityTokenOutput, error) {
	if err := usersSessionMayNot(c, "GetWebIdentityToken"); err != nil {
		return nil, err
	}
	algorithm := aws.ToString(in.SigningAlgorithm)
	if algorithm != string(jose.RS256) && algorithm != string(jose.ES384) {
		return nil, param.Constraint(param.Quoted(algorithm), "signingAlgorithm", "Member must satisfy enum value set: [ES384, RS256]")
	}
	tags, err := sessionTags(in.Tags)
	if err != nil {
		return nil, err
	}
	var issuer fsm.TokenIssuer
	var have access.Standing
	err = s.read(ctx, func(v *fsm.View) (err error) {
		issuer, _ = fsm.TokenIssuerOf(v, fsm.AccountID(c.Account))
		have, err = s.cfg.Authorizer.StandingIn(v, c)
		return err
	})
	if err != nil {
		return nil, err
	}
	if !issuer.Enabled {
		return nil, protocol.Errorf(http.StatusForbidden, "OutboundWebIdentityFederationDisabledException", "The outbound web identity federation feature is not enabled for this account.")
	}
	now := s.cfg.Clock().UTC().Truncate(time.Second)
	ends := now.Add(defaultIdentityLife * time.Second)
	if in.DurationSeconds != nil {
		ends = now.Add(time.Duration(*in.DurationSeconds) * time.Second)
	}
	if c.Session != nil && ends.After(c.Session.Expires) {
		return nil, protocol.Errorf(http.StatusForbidden, "SessionDurationEscalationException", "The requested token duration would extend the session beyond its original expiration time.")
	}
	said := identityClaims{Issuer: issuer.URL, Audience: in.Audience, Issued: now.Unix(), Expires: ends.Unix(), AWS: claimsOf(c, now)}
	if len(in.Audience) == 1 {
		said.Audience = in.Audience[0]
	}
	said.Subject, said.AWS.PrincipalTags, said.AWS.RequestTags = said.AWS.Principal, tagClaims(have.Tags), tagClaims(tags)
	token, err := s.sign(issuer, algorithm, &said)
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "identity token", "of", said.Subject, "by", c.ARN, "for", in.Audience, "id", said.ID, "until", ends)
	return &awssts.GetWebIdentityTokenOutput{WebIdentityToken: &token, Expiration: &ends}, nil
}

// claimsOf returns AWS's own claims about a caller, without tags.
func claimsOf(c *principal.Caller, now time.Time) awsClaims {
	out := awsClaims{Account: c.Account, Region: c.Region, Principal: c.ARN}
	sess := c.Session
	if sess == nil {
		return out
	}
	out.Principal, out.SessionEnds = sess.IssuerARN, sess.Expires.UTC().Format(time.RFC3339)
	out.Provider, out.SourceIdentity = sess.Provider, sess.SourceIdentity
	if sess.Instance != "" {
		out.Instance = "arn:aws:ec2:" + c.Region + ":" + c.Account + ":instance/" + sess.Instance
		out.InstanceVPC, out.InstanceIP, out.Delivery = sess.InstanceVPC, sess.InstanceIP, sess.Delivery
	}
	if !sess.MFA.IsZero() {
		out.MFA, out.MFAAge = "true", strconv.FormatInt(int64(now.Sub(sess.MFA)/time.Second), 10)
	}
	return out
}

// tagClaims returns tags as claims. Keys are compared without regard to case, and the last tag of a key counts.
func tagClaims(tags []principal.Tag) map[string]string {
	out := map[string]string{}
	for i, t := range tags {
		if tagOf(tags[i+1:], t.Key) == nil {
			out[t.Key] = t.Value
		}
	}
	return out
}

// sign gives the claims an id and returns the signed token.
func (s *Service) sign(issuer fsm.TokenIssuer, algorithm string, said *identityClaims) (string, error) {
	s.mu.Lock()
	id, err := draw.UUID(s.cfg.Rand)
	s.mu.Unlock()
	if err != nil {
		return "", err
	}
	said.ID = id
	payload, err := json.Marshal(said)
	if err != nil {
		return "", fmt.Errorf("identity token: %w", err)
	}
	if len(payload) > maxIdentityPayload {
		return "", protocol.Errorf(http.StatusBadRequest, "JWTPayloadSizeExceededException", "The requested token payload size exceeds the maximum allowed size.")
	}
	signer, err := idtoken.Signer(issuer, algorithm, s.cfg.Sealer)
	if err != nil {
		return "", fmt.Errorf("key of issuer %s: %w", issuer.ID, err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		return "", fmt.Errorf("identity token: %w", err)
	}
	return signed.CompactSerialize()
}
