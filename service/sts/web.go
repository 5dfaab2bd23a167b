package sts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	awssts "github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Limits of providers' identity tokens.
const (
	minIdentity = 4
	maxIdentity = 20_000
	clockSlack  = 5 * time.Minute // tolerance for a provider's clock that is fast
	maxClaim    = 1024            // longest claim in characters that becomes a condition key
)

// AssumeRoleWithWebIdentity issues temporary credentials of a role to the holder of an OIDC provider's token. The request is not
// signed. A token of an account's provider is verified with the keys that an operator has recorded. Errors:
// InvalidIdentityToken, ExpiredTokenException, IDPRejectedClaim, AccessDenied, and those of AssumeRole.
func (s *Service) AssumeRoleWithWebIdentity(ctx context.Context, c *principal.Caller, in *awssts.AssumeRoleWithWebIdentityInput) (*awssts.AssumeRoleWithWebIdentityOutput, error) {
	ask, err := newAssumption(&awssts.AssumeRoleInput{
		RoleArn: in.RoleArn, RoleSessionName: in.RoleSessionName, DurationSeconds: in.DurationSeconds, MinimumSessionTokenSize: in.MinimumSessionTokenSize,
	})
	if err != nil {
		return nil, err
	}
	if in.ProviderId != nil {
		return nil, param.Invalid("ProviderId applies only to OAuth 2.0 access tokens, which are not supported. Omit it for an OpenID Connect token.")
	}
	text, err := param.Required(in.WebIdentityToken, "webIdentityToken", maxIdentity)
	if err != nil {
		return nil, err
	}
	if len(text) < minIdentity {
		return nil, param.Constraint("'***'", "webIdentityToken", "Member must have length greater than or equal to 4")
	}
	id, err := s.identityFor(ctx, ask.arn, text)
	if err != nil {
		return nil, err
	}
	if c.Anonymous { // the audit trail names the holder of the token, as AWS's does
		c.Account, c.UserName, c.UserID = string(id.provider.Account), id.subject, id.provider.ARN()+":"+id.client+":"+id.subject
		if id.sso != nil {
			c.UserName = id.sso.Name
		}
	}
	role, err := s.assumeAs(ctx, c, id, ask)
	if err != nil {
		return nil, err
	}
	if err := s.narrow(ctx, &ask.session, string(role.Account), in.Policy, in.PolicyArns); err != nil {
		return nil, err
	}
	out, user, err := s.become(ctx, role, ask, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	return &awssts.AssumeRoleWithWebIdentityOutput{
		//lint:ignore SA1019 clients made before SessionTokenUtilization read it
		PackedPolicySize: out.packed,
		Credentials:      out.credentials, AssumedRoleUser: user, SourceIdentity: sourceOut(&ask.session),
		SessionTokenSize: out.size, SessionTokenUtilization: out.utilization,
		Audience: &id.client, Provider: &id.issuer, SubjectFromWebIdentityToken: &id.subject,
	}, nil
}

// assumeAs is assume for a web identity. Only the origin of the request counts of its caller.
func (s *Service) assumeAs(
	ctx context.Context, c *principal.Caller, id *webIdentity, ask *assumption,
) (fsm.Role, error) {
	stranger := &principal.Caller{
		Anonymous: true, SourceIP: c.SourceIP, VPC: c.VPC, Secure: c.Secure, UserAgent: c.UserAgent,
		RequestID: c.RequestID, Region: c.Region,
	}
	if err := id.into(ask, stranger); err != nil {
		return fsm.Role{}, err
	}
	if id.sso != nil {
		if err := id.sso.admit(ask); err != nil {
			return fsm.Role{}, err
		}
	}
	return s.assume(ctx, stranger, ask)
}

// webIdentity is a verified identity token with its provider.
type webIdentity struct {
	provider fsm.OIDCProvider
	issuer   string
	subject  string
	client   string // the client id in the audience that the provider knows
	claims   map[string]json.RawMessage
	sso      *SSOUser // nil for an account's own provider
}

func invalidIdentity(format string, args ...any) error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidIdentityToken", format, args...)
}

// identityAlgorithms returns the algorithms that AWS accepts from providers.
func identityAlgorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512}
}

// identity verifies a token with the keys of the account's provider.
func (s *Service) identity(ctx context.Context, account fsm.AccountID, text string) (*webIdentity, error) {
	token, err := jwt.ParseSigned(text, identityAlgorithms())
	if err != nil || len(token.Headers) != 1 {
		return nil, invalidIdentity("The ID Token provided is not a valid JWT. (You may see this error if you sent an Access Token)")
	}
	var said struct {
		jwt.Claims
		Party string `json:"azp"`
	}
	if err := token.UnsafeClaimsWithoutVerification(&said); err != nil {
		return nil, invalidIdentity("The ID Token provided is not a valid JWT. (You may see this error if you sent an Access Token)")
	}
	for _, claim := range []struct {
		name string
		none bool
	}{
		{"iss", said.Issuer == ""}, {"sub", said.Subject == ""}, {"aud", len(said.Audience) == 0 && said.Party == ""}, {"exp", said.Expiry == nil}, {"iat", said.IssuedAt == nil},
	} {
		if claim.none {
			return nil, invalidIdentity("Missing a required claim: %s", claim.name)
		}
	}
	id := &webIdentity{issuer: said.Issuer, subject: said.Subject}
	if id.provider, err = s.provider(ctx, account, said.Issuer); err != nil {
		return nil, err
	}
	var published jose.JSONWebKeySet
	if s.cfg.IssuerKeys != nil {
		if published.Keys, err = s.cfg.IssuerKeys(ctx, said.Issuer, token.Headers[0].KeyID); err != nil {
			return nil, err
		}
	}
	if err := id.prove(token, published); err != nil {
		return nil, err
	}
	if err := s.checkTimes(&said.Claims); err != nil {
		return nil, err
	}
	clients := []string(said.Audience)
	if said.Party != "" {
		clients = []string{said.Party}
	}
	at := slices.IndexFunc(clients, func(client string) bool { return slices.Contains(id.provider.Clients, client) })
	if at < 0 {
		return nil, invalidIdentity("Incorrect token audience")
	}
	id.client = clients[at]
	return id, nil
}

// provider returns the account's OIDC provider for an issuer.
func (s *Service) provider(ctx context.Context, account fsm.AccountID, issuer string) (p fsm.OIDCProvider, err error) {
	var ok bool
	err = s.read(ctx, func(v *fsm.View) error {
		p, ok = fsm.OIDCProviderByARN(v, account, fsm.OIDCProvider{Account: account, URL: strings.TrimPrefix(issuer, "https://")}.ARN())
		return nil
	})
	if err == nil && (!ok || !strings.HasPrefix(issuer, "https://")) {
		err = invalidIdentity("No OpenIDConnect provider found in your account for %s", issuer)
	}
	return p, err
}

// prove verifies the signature and reads the claims. Without published keys, it uses the uploaded ones.
func (id *webIdentity) prove(token *jwt.JSONWebToken, set jose.JSONWebKeySet) error {
	if set.Keys == nil && id.provider.Keys != "" {
		if err := json.Unmarshal([]byte(id.provider.Keys), &set); err != nil {
			return fmt.Errorf("keys of %s: %w", id.provider.ARN(), err)
		}
	}
	header, tried := token.Headers[0], false
	for _, key := range set.Keys {
		if header.KeyID != "" && key.KeyID != header.KeyID || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		tried = true
		if token.Claims(key.Key, &id.claims) == nil {
			return nil
		}
	}
	if !tried {
		return invalidIdentity("Couldn't retrieve verification key from your identity provider,  please reference AssumeRoleWithWebIdentity documentation for requirements. " +
			"If the provider has rotated its keys, ask your operator to run `hive issuer allow` or `hive account oidc-keys`.")
	}
	return invalidIdentity("The signature of the ID Token cannot be verified with the keys of the identity provider.")
}

// checkTimes checks when a token was issued, becomes valid and expires.
func (s *Service) checkTimes(claims *jwt.Claims) error {
	now := s.cfg.Clock()
	if end := claims.Expiry.Time(); !now.Before(end) {
		return protocol.Errorf(http.StatusBadRequest, "ExpiredTokenException",
			"Token expired: current date/time %d must be before the expiration date/time %d", now.Unix(), end.Unix())
	}
	if claims.IssuedAt.Time().After(now.Add(clockSlack)) || claims.NotBefore != nil && claims.NotBefore.Time().After(now.Add(clockSlack)) {
		return protocol.Errorf(http.StatusForbidden, "IDPRejectedClaim", "The ID Token is not valid yet.")
	}
	return nil
}

// Claims that describe the session. Source: "Pass session tags in AWS STS" in the IAM user guide.
const (
	claimTags   = "https://aws.amazon.com/tags"
	claimSource = "https://aws.amazon.com/source_identity"
	claimRoles  = "https://aws.amazon.com/roles"
)

// provedClaims are the claims that identify the token's issuer, subject and audience.
var provedClaims = []string{"amr", "aud", "azp", "iss", "oaud", "sub"}

// into copies the claims of the token to the request.
func (id *webIdentity) into(ask *assumption, c *principal.Caller) error {
	ask.action, ask.provider = access.ActionAssumeRoleWithWebIdentity, id.provider.ARN()
	ask.session.Provider = ask.provider
	if err := id.tags(ask, c); err != nil {
		return err
	}
	listed, err := id.listsRole(ask.arn)
	if err != nil {
		return err
	}
	ask.keys = map[string][]string{
		"aws:federatedprovider": {ask.provider}, "sts:roleauthorizedbyidp": {strconv.FormatBool(listed)},
	}
	prefix := strings.ToLower(id.provider.URL) + ":"
	if !strings.Contains(prefix, ".") {
		return nil // the prefix of such a provider's condition keys could be that of other keys
	}
	for _, name := range slices.Sorted(maps.Keys(id.claims)) { // names in lower case are sorted last and override others
		key := strings.ToLower(name)
		if key != name && slices.Contains(provedClaims, key) {
			continue // condition keys ignore case, claims do not: "SUB" is not the subject
		}
		if values := claimValues(id.claims[name]); len(values) > 0 {
			ask.keys[prefix+key] = values
		}
	}
	if own := ask.keys[prefix+"azp"]; len(own) > 0 { // azp is the client that the token was issued to; aud can list others too
		ask.keys[prefix+"oaud"] = ask.keys[prefix+"aud"]
		ask.keys[prefix+"aud"] = own
	}
	for _, name := range []string{"aud", "oaud", "sub", "amr"} {
		for _, value := range ask.keys[prefix+name] {
			ask.session.Claims = append(ask.session.Claims, principal.Tag{Key: prefix + name, Value: value})
		}
	}
	return nil
}

// listsRole tells whether the token names the role in its roles claim. A token with that claim is valid for no other.
func (id *webIdentity) listsRole(arn string) (bool, error) {
	raw, ok := id.claims[claimRoles]
	if !ok || string(raw) == "null" {
		return false, nil
	}
	for role := range strings.SplitSeq(strings.Join(claimValues(raw), ";"), ";") {
		if strings.TrimSpace(role) == arn {
			return true, nil
		}
	}
	return false, invalidIdentity("The claim %s does not list the role.", claimRoles)
}

// tags reads the session tags and the source identity from the claims.
func (id *webIdentity) tags(ask *assumption, c *principal.Caller) error {
	if raw, ok := id.claims[claimSource]; ok {
		if json.Unmarshal(raw, &ask.source) != nil {
			return invalidIdentity("The claim %s is malformed.", claimSource)
		}
		if _, err := sessionName(&ask.source, "sourceIdentity", maxSessionName); err != nil {
			return err
		}
		ask.session.SourceIdentity = ask.source
	}
	var given struct {
		Tags       map[string][]string `json:"principal_tags"`
		Transitive []string            `json:"transitive_tag_keys"`
	}
	if raw, ok := id.claims[claimTags]; ok && json.Unmarshal(raw, &given) != nil {
		return invalidIdentity("The claim %s is malformed.", claimTags)
	}
	flattened := map[string][]string{}
	for name, raw := range id.claims { // the form for providers without nested claims
		if key, ok := strings.CutPrefix(name, claimTags+"/principal_tags/"); ok {
			flattened[key] = claimValues(raw)
		} else if name == claimTags+"/transitive_tag_keys" {
			given.Transitive = append(given.Transitive, claimValues(raw)...)
		}
	}
	for _, tags := range []map[string][]string{given.Tags, flattened} {
		for key, values := range tags {
			if len(values) != 1 {
				return invalidIdentity("The claim %s is malformed: a tag must have exactly one value.", claimTags)
			}
			ask.session.Tags = append(ask.session.Tags, principal.Tag{Key: key, Value: values[0]})
		}
	}
	slices.SortFunc(ask.session.Tags, func(a, b principal.Tag) int { return strings.Compare(a.Key, b.Key) })
	ask.session.Tags = slices.Compact(ask.session.Tags) // both forms may have a tag, but only with the same value
	if err := checkSessionTags(ask.session.Tags); err != nil {
		return err
	}
	return inherit(&ask.session, c, slices.Compact(slices.Sorted(slices.Values(given.Transitive))))
}

// claimValues returns the values of a claim for conditions, or nothing if the claim is an object.
func claimValues(raw json.RawMessage) []string {
	var many []json.RawMessage
	if json.Unmarshal(raw, &many) != nil {
		many = []json.RawMessage{raw}
	}
	var out []string
	for _, one := range many {
		value, err := claimValue(one)
		if err != nil || len(value) > maxClaim {
			return nil
		}
		out = append(out, value)
	}
	return out
}

var errStructure = errors.New("the claim has a nested value")

func claimValue(raw json.RawMessage) (string, error) {
	var v any
	if err := json.Unmarshal(raw, &v); err != nil {
		return "", err
	}
	switch v := v.(type) {
	case string:
		return v, nil
	case bool:
		return strconv.FormatBool(v), nil
	case float64:
		return strings.TrimSpace(string(raw)), nil
	}
	return "", errStructure
}
