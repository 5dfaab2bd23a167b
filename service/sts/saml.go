package sts

import (
	"context"
	"crypto/sha1" //nolint:gosec // NameQualifier is defined by it; nothing is proved with it
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"
	awssts "github.com/aws/aws-sdk-go-v2/service/sts"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/iam/saml"
)

const (
	actionAssumeWithSAML = "sts:AssumeRoleWithSAML"
	// samlFresh is how long a response is valid after its issue. It can be used several times.
	samlFresh = 5 * time.Minute
	// samlSlack is the tolerated difference between the clocks of provider and cluster.
	samlSlack = time.Minute
	// samlAudience is the audience that means AWS. Providers can also use the URL that they send responses to.
	samlAudience = "urn:amazon:webservices"
)

// samlRecipient matches the URLs of AWS that providers send responses to. Source: "Configure SAML assertions for the authentication
// response" in the IAM user guide.
var samlRecipient = regexp.MustCompile(`^https://([a-z0-9-]+\.)?signin\.aws\.amazon\.com/(static/)?saml(/acs/[A-Za-z0-9]+)?$`)

// Attributes that describe the session. Source: the same.
const (
	samlAttribute    = "https://aws.amazon.com/SAML/Attributes/"
	samlRole         = samlAttribute + "Role"
	samlSessionName  = samlAttribute + "RoleSessionName"
	samlDuration     = samlAttribute + "SessionDuration"
	samlSource       = samlAttribute + "SourceIdentity"
	samlTransitive   = samlAttribute + "TransitiveTagKeys"
	samlPrincipalTag = samlAttribute + "PrincipalTag:"
)

// AssumeRoleWithSAML issues temporary credentials of a role to a user that a SAML provider has authenticated. The request is not
// signed; the provider has signed the response in it. Errors: InvalidIdentityToken, ExpiredTokenException, IDPRejectedClaim,
// AccessDenied, and those of AssumeRole.
func (s *Service) AssumeRoleWithSAML(ctx context.Context, c *principal.Caller, in *awssts.AssumeRoleWithSAMLInput) (*awssts.AssumeRoleWithSAMLOutput, error) {
	arn, err := roleARN(in.RoleArn)
	if err != nil {
		return nil, err
	}
	id, err := s.samlIdentity(ctx, fsm.AccountID(principal.AccountOf(arn)), aws.ToString(in.PrincipalArn), aws.ToString(in.SAMLAssertion))
	if err != nil {
		return nil, err
	}
	if !id.names(arn) {
		return nil, invalidIdentity("SAML Assertion doesn't contain the requested Role and Metadata in the attributes")
	}
	name, err := id.sessionName()
	if err != nil {
		return nil, err
	}
	ask, err := newAssumption(&awssts.AssumeRoleInput{
		RoleArn: &arn, RoleSessionName: &name, DurationSeconds: in.DurationSeconds, MinimumSessionTokenSize: in.MinimumSessionTokenSize,
	})
	if err != nil {
		return nil, err
	}
	if c.Anonymous { // the audit trail names the holder of the assertion, as AWS's does
		c.Account, c.UserName, c.UserID = string(id.provider.Account), id.said.Subject, id.qualifier()+":"+id.said.Subject
	}
	stranger := &principal.Caller{Anonymous: true, SourceIP: c.SourceIP, VPC: c.VPC, Secure: c.Secure, UserAgent: c.UserAgent, RequestID: c.RequestID, Region: c.Region}
	if err := id.into(ask, stranger); err != nil {
		return nil, err
	}
	role, err := s.assume(ctx, stranger, ask)
	if err != nil {
		return nil, err
	}
	if err := id.shorten(ask, s.cfg.Clock()); err != nil {
		return nil, err
	}
	if err := s.narrow(ctx, &ask.session, string(role.Account), in.Policy, in.PolicyArns); err != nil {
		return nil, err
	}
	out, user, err := s.become(ctx, role, ask, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	return &awssts.AssumeRoleWithSAMLOutput{
		//lint:ignore SA1019 clients made before SessionTokenUtilization read it
		PackedPolicySize: out.packed,
		Credentials:      out.credentials, AssumedRoleUser: user, SourceIdentity: sourceOut(&ask.session),
		SessionTokenSize: out.size, SessionTokenUtilization: out.utilization,
		Audience: &id.said.Recipient, Issuer: &id.said.Issuer, Subject: &id.said.Subject, SubjectType: aws.String(id.subjectType()), NameQualifier: aws.String(id.qualifier()),
	}, nil
}

// samlIdentity is a verified assertion with its provider.
type samlIdentity struct {
	provider fsm.SAMLProvider
	said     *saml.Assertion
}

// samlIdentity verifies a response with the keys of the account's provider and checks that it is valid now and meant for AWS.
func (s *Service) samlIdentity(ctx context.Context, account fsm.AccountID, arn, text string) (*samlIdentity, error) {
	id := &samlIdentity{}
	known := false
	err := s.read(ctx, func(v *fsm.View) error {
		id.provider, known = fsm.SAMLProviderByARN(v, account, arn)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !known {
		return nil, invalidIdentity("Specified provider doesn't exist")
	}
	if id.provider.Encryption == string(types.AssertionEncryptionModeTypeRequired) {
		return nil, errEncrypted()
	}
	response, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
	if err != nil {
		return nil, invalidIdentity("Invalid base64 SAMLResponse")
	}
	provider, err := saml.ReadMetadata(id.provider.Metadata)
	if err != nil {
		return nil, err // the metadata was checked when it was recorded
	}
	now := s.cfg.Clock()
	if now.Unix() >= id.provider.ValidUntil {
		return nil, invalidIdentity("The metadata of the SAML provider has expired: update the provider.")
	}
	if id.said, err = provider.Prove(response, now); err != nil {
		return nil, samlRefusal(err)
	}
	if id.said.Issuer != provider.Entity {
		return nil, invalidIdentity("Issuer not present in specified provider")
	}
	return id, checkAssertion(id.said, now)
}

func errEncrypted() error {
	return invalidIdentity("Encrypted assertions are not supported: " +
		"configure the identity provider to sign them without encryption.")
}

// samlRefusal returns AWS's error for a response that is refused.
func samlRefusal(err error) error {
	switch {
	case errors.Is(err, saml.ErrFailed):
		return protocol.Errorf(http.StatusForbidden, "IDPRejectedClaim", "The identity provider (IdP) reported that authentication failed.")
	case errors.Is(err, saml.ErrUnsigned):
		return invalidIdentity("Response (with optional signature) must contain an assertion with a mandatory signature")
	case errors.Is(err, saml.ErrSignature):
		return invalidIdentity("Response signature invalid")
	case errors.Is(err, saml.ErrSubject):
		return invalidIdentity("Responses must contain SubjectConfirmatonData with a Recipient and NotOnOrAfter")
	case errors.Is(err, saml.ErrEncrypted):
		return errEncrypted()
	}
	return invalidIdentity("The SAML response is malformed.")
}

// checkAssertion checks the times, recipient and audience of an assertion.
func checkAssertion(said *saml.Assertion, now time.Time) error {
	if said.Issued.After(now.Add(samlSlack)) || said.NotBefore.After(now.Add(samlSlack)) {
		return protocol.Errorf(http.StatusForbidden, "IDPRejectedClaim", "The SAML response is not valid yet.")
	}
	if !now.Before(said.Issued.Add(samlFresh)) {
		return protocol.Errorf(http.StatusBadRequest, "ExpiredTokenException", "Token must be redeemed within 5 minutes of issuance")
	}
	if !now.Before(said.Until.Add(samlSlack)) || !said.SessionEnds.IsZero() && !now.Before(said.SessionEnds) {
		return protocol.Errorf(http.StatusBadRequest, "ExpiredTokenException", "The SAML response has expired.")
	}
	if !samlRecipient.MatchString(said.Recipient) {
		return invalidIdentity("The SAML response is for another recipient.")
	}
	ours := func(audience string) bool { return audience == samlAudience || samlRecipient.MatchString(audience) }
	if len(said.Audiences) == 0 || slices.ContainsFunc(said.Audiences, func(list []string) bool { return !slices.ContainsFunc(list, ours) }) {
		return invalidIdentity("Response does not contain the required audience")
	}
	return nil
}

// names tells whether the assertion lists the role together with the provider's ARN.
func (id *samlIdentity) names(role string) bool {
	return slices.ContainsFunc(id.said.Attributes[samlRole], func(pair string) bool {
		one, other, _ := strings.Cut(pair, ",")
		one, other = strings.TrimSpace(one), strings.TrimSpace(other)
		provider := id.provider.ARN()
		return one == role && other == provider || one == provider && other == role
	})
}

var samlName = regexp.MustCompile(`^[a-zA-Z_0-9+=,.@-]{2,64}$`)

func (id *samlIdentity) sessionName() (string, error) {
	names := id.said.Attributes[samlSessionName]
	if len(names) == 0 {
		return "", invalidIdentity("RoleSessionName is required in AuthnResponse")
	}
	if len(names) > 1 || !samlName.MatchString(names[0]) {
		return "", invalidIdentity("RoleSessionName in AuthnResponse must match [a-zA-Z_0-9+=,.@-]{2,64}")
	}
	return names[0], nil
}

// subjectType returns the last part of the name's format if SAML 2.0 defines it, such as "persistent", otherwise the whole format.
func (id *samlIdentity) subjectType() string {
	return strings.TrimPrefix(id.said.Format, "urn:oasis:names:tc:SAML:2.0:nameid-format:")
}

// qualifier returns AWS's NameQualifier, which distinguishes users with the same name at different providers.
func (id *samlIdentity) qualifier() string {
	sum := sha1.Sum([]byte(id.said.Issuer + string(id.provider.Account) + "/" + id.provider.Name)) //nolint:gosec // see the import
	return base64.StdEncoding.EncodeToString(sum[:])
}

// into copies the attributes of the assertion to the request.
func (id *samlIdentity) into(ask *assumption, c *principal.Caller) error {
	ask.action, ask.provider = actionAssumeWithSAML, id.provider.ARN()
	ask.session.Provider = ask.provider
	ask.keys = map[string][]string{
		"aws:federatedprovider": {ask.provider},
		"saml:aud":              {id.said.Recipient}, "saml:iss": {id.said.Issuer}, "saml:doc": {string(id.provider.Account) + "/" + id.provider.Name},
		"saml:sub": {id.said.Subject}, "saml:sub_type": {id.subjectType()}, "saml:namequalifier": {id.qualifier()},
	}
	for _, key := range []string{"saml:sub", "saml:sub_type", "saml:namequalifier"} {
		ask.session.Claims = append(ask.session.Claims, principal.Tag{Key: key, Value: ask.keys[key][0]})
	}
	for _, name := range slices.Sorted(maps.Keys(id.said.Attributes)) { // sorted, so that of two attributes with one key always the same counts
		if key := samlKeys[name]; key != "" && ask.keys[key] == nil {
			ask.keys[key] = id.said.Attributes[name]
		}
	}
	if sid, ok := id.said.Attributes[samlGroupSID]; ok {
		ask.keys["saml:primarygroupsid"] = sid
	}
	if source := id.said.Attributes[samlSource]; len(source) > 0 {
		if _, err := sessionName(&source[0], "sourceIdentity", maxSessionName); err != nil || len(source) > 1 {
			return invalidIdentity("The attribute %s is malformed.", samlSource)
		}
		ask.source, ask.session.SourceIdentity = source[0], source[0]
	}
	for name, values := range id.said.Attributes {
		if key, ok := strings.CutPrefix(name, samlPrincipalTag); ok {
			if len(values) != 1 {
				return invalidIdentity("The attribute %s is malformed.", name)
			}
			ask.session.Tags = append(ask.session.Tags, principal.Tag{Key: key, Value: values[0]})
		}
	}
	slices.SortFunc(ask.session.Tags, func(a, b principal.Tag) int { return strings.Compare(a.Key, b.Key) })
	if err := checkSessionTags(ask.session.Tags); err != nil {
		return err
	}
	return inherit(&ask.session, c, id.said.Attributes[samlTransitive])
}

// shorten limits the session to the end that the provider has set.
func (id *samlIdentity) shorten(ask *assumption, now time.Time) error {
	if values := id.said.Attributes[samlDuration]; len(values) > 0 {
		seconds, err := strconv.ParseInt(values[0], 10, 32)
		if err != nil || len(values) > 1 || seconds < minLife || seconds > maxRoleLife {
			return invalidIdentity("The attribute %s is malformed.", samlDuration)
		}
		ask.seconds = min(ask.seconds, int32(seconds))
	}
	if ends := id.said.SessionEnds; !ends.IsZero() {
		ask.seconds = int32(min(int64(ask.seconds), int64(ends.Sub(now)/time.Second)))
	}
	return nil
}
