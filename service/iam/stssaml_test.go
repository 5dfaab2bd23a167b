package iam_test

import (
	"crypto/sha1" //nolint:gosec // as AWS computes a name qualifier
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/beevik/etree"

	"hive/service/iam/saml/samltest"
)

const (
	samlProvider = "arn:aws:iam::123456789012:saml-provider/corp"
	trustSAML    = `{"Federated":"` + samlProvider + `"}`
	samls        = `["sts:AssumeRoleWithSAML","sts:TagSession","sts:SetSourceIdentity"]`
	says         = "https://aws.amazon.com/SAML/Attributes/"
)

// corp is a SAML provider of the home account.
type corp struct {
	w   *wire
	idp *samltest.Provider
}

func newCorp(w *wire) *corp {
	w.t.Helper()
	idp := ok(samltest.New("https://idp.example.com", w.clock()))(w.t)
	ok(w.iamOf(w.root[home]).CreateSAMLProvider(w.t.Context(), &awsiam.CreateSAMLProviderInput{Name: aws.String("corp"), SAMLMetadataDocument: aws.String(idp.Metadata())}))(w.t)
	return &corp{w, idp}
}

// claims are those of a user who may have a role, and more.
func (c *corp) claims(role string, more ...[2]string) samltest.Claims {
	return samltest.Claims{Now: c.w.clock(), Attributes: append([][2]string{{says + "Role", role + "," + samlProvider}, {says + "RoleSessionName", "ann@example.com"}}, more...)}
}

func (c *corp) assume(role string, claims samltest.Claims, change ...func(*sts.AssumeRoleWithSAMLInput)) (*sts.AssumeRoleWithSAMLOutput, error) {
	c.w.t.Helper()
	response := ok(c.idp.Response(claims))(c.w.t)
	in := &sts.AssumeRoleWithSAMLInput{RoleArn: &role, PrincipalArn: aws.String(samlProvider), SAMLAssertion: aws.String(base64.StdEncoding.EncodeToString([]byte(response)))}
	for _, f := range change {
		f(in)
	}
	return c.w.stsOf(aws.Credentials{}).AssumeRoleWithSAML(c.w.t.Context(), in)
}

func TestASAMLUserBecomesARoleWithoutASignature(t *testing.T) {
	w := newWire(t)
	c := newCorp(w)
	role := w.role(home, "staff", trusts(trustSAML, samls, `{"StringEquals":{"saml:aud":"https://signin.aws.amazon.com/saml","saml:iss":"https://idp.example.com",
		"saml:sub":"ann","saml:sub_type":"persistent","saml:doc":"123456789012/corp","aws:RequestTag/team":"blue"},"ForAnyValue:StringEquals":{"saml:edupersonaffiliation":"staff"}}`), nil)
	w.put("AROA", "staff", "p", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:ListUsers","Resource":"*",
		"Condition":{"StringEquals":{"saml:sub":"ann","aws:PrincipalTag/team":"blue","aws:FederatedProvider":"`+samlProvider+`"}}}]}`)
	affiliation := "urn:oid:1.3.6.1.4.1.5923.1.1.1.1"
	claims := c.claims(role, [2]string{says + "PrincipalTag:team", "blue"}, [2]string{says + "TransitiveTagKeys", "team"}, [2]string{says + "SourceIdentity", "ann"},
		[2]string{affiliation, "member"}, [2]string{affiliation, "staff"})
	got := ok(c.assume(role, claims))(t)
	sum := sha1.Sum([]byte("https://idp.example.com" + home + "/corp")) //nolint:gosec // see the import
	if *got.Subject != "ann" || *got.SubjectType != "persistent" || *got.Issuer != "https://idp.example.com" || *got.Audience != samltest.Recipient ||
		*got.SourceIdentity != "ann" || *got.NameQualifier != base64.StdEncoding.EncodeToString(sum[:]) || got.Credentials.Expiration.Sub(w.now) != time.Hour {
		t.Errorf("%+v", got)
	}
	session := keysOf(got.Credentials)
	if who := w.identity(session); *who.Arn != "arn:aws:sts::123456789012:assumed-role/staff/ann@example.com" {
		t.Errorf("%v", *who.Arn)
	}
	ok(w.iamOf(session).ListUsers(t.Context(), nil))(t)
	ok(c.assume(role, claims))(t) // as often as it is shown, while it is fresh
	claims.Subject = "bob"
	_, err := c.assume(role, claims)
	wants(t, err, "AccessDenied", "Not authorized to perform sts:AssumeRoleWithSAML")
}

func TestASAMLSessionEndsWhenTheProviderSays(t *testing.T) {
	w := newWire(t)
	c := newCorp(w)
	role := w.role(home, "staff", trusts(trustSAML, samls, ""), nil)
	long := func(in *sts.AssumeRoleWithSAMLInput) { in.DurationSeconds = aws.Int32(7200) }
	ends := func(d time.Duration) func(*etree.Element) {
		return func(a *etree.Element) {
			a.FindElement("//AuthnStatement").CreateAttr("SessionNotOnOrAfter", w.clock().Add(d).UTC().Format(time.RFC3339))
		}
	}
	lasts := func(claims samltest.Claims, want time.Duration, change ...func(*sts.AssumeRoleWithSAMLInput)) {
		t.Helper()
		if got := ok(c.assume(role, claims, change...))(t).Credentials.Expiration.Sub(w.clock()); got != want {
			t.Errorf("a session of %v, want %v", got, want)
		}
	}
	lasts(c.claims(role), 2*time.Hour, long)
	lasts(c.claims(role, [2]string{says + "SessionDuration", "1800"}), 30*time.Minute)
	lasts(c.claims(role, [2]string{says + "SessionDuration", "7200"}), time.Hour)
	claims := c.claims(role)
	claims.Edit = ends(10 * time.Minute)
	lasts(claims, 10*time.Minute, long)
	claims.Edit = ends(-time.Second)
	_, err := c.assume(role, claims)
	wants(t, err, "ExpiredTokenException", "")
	_, err = c.assume(role, c.claims(role), func(in *sts.AssumeRoleWithSAMLInput) { in.DurationSeconds = aws.Int32(7201) })
	wants(t, err, "ValidationError", "MaxSessionDuration")
}

func TestASAMLResponseIsRefusedForWhatIsWrongWithIt(t *testing.T) {
	w := newWire(t)
	c := newCorp(w)
	role := w.role(home, "staff", trusts(trustSAML, samls, ""), nil)
	stranger := ok(samltest.New("https://idp.example.com", w.clock()))(t)
	forged := func(idp *samltest.Provider) func(*sts.AssumeRoleWithSAMLInput) {
		return func(in *sts.AssumeRoleWithSAMLInput) {
			in.SAMLAssertion = aws.String(base64.StdEncoding.EncodeToString([]byte(ok(idp.Response(c.claims(role)))(t))))
		}
	}
	text := func(s string) func(*sts.AssumeRoleWithSAMLInput) {
		return func(in *sts.AssumeRoleWithSAMLInput) { in.SAMLAssertion = &s }
	}
	attributes := func(list ...[2]string) func(*samltest.Claims) {
		return func(s *samltest.Claims) { s.Attributes = list }
	}
	add := func(name, value string) func(*samltest.Claims) {
		return func(s *samltest.Claims) { s.Attributes = append(s.Attributes, [2]string{name, value}) }
	}
	pair := [2]string{says + "Role", role + "," + samlProvider}
	for name, bad := range map[string]struct {
		say           func(*samltest.Claims)
		ask           func(*sts.AssumeRoleWithSAMLInput)
		code, message string
	}{
		"no base64":           {ask: text("%%%%"), code: "InvalidIdentityToken", message: "Invalid base64 SAMLResponse"},
		"no XML":              {ask: text("YWJjZA=="), code: "InvalidIdentityToken", message: "malformed"},
		"a stranger's":        {ask: forged(stranger), code: "InvalidIdentityToken", message: "Response signature invalid"},
		"an unknown provider": {ask: func(in *sts.AssumeRoleWithSAMLInput) { in.PrincipalArn = aws.String(samlProvider + "x") }, code: "InvalidIdentityToken", message: "Specified provider doesn't exist"},
		"another account's":   {ask: func(in *sts.AssumeRoleWithSAMLInput) { in.RoleArn = aws.String(strings.Replace(role, home, abroad, 1)) }, code: "InvalidIdentityToken", message: "Specified provider doesn't exist"},
		"too old":             {say: func(s *samltest.Claims) { s.Now = s.Now.Add(-5 * time.Minute) }, code: "ExpiredTokenException", message: "Token must be redeemed within 5 minutes of issuance"},
		"of tomorrow":         {say: func(s *samltest.Claims) { s.Now = s.Now.Add(10 * time.Minute) }, code: "IDPRejectedClaim", message: "not valid yet"},
		"over": {say: func(s *samltest.Claims) {
			s.Edit = func(a *etree.Element) {
				a.FindElement("//Conditions").CreateAttr("NotOnOrAfter", "2020-01-01T00:00:00Z")
			}
		}, code: "ExpiredTokenException", message: "has expired"},
		"for another recipient": {say: func(s *samltest.Claims) { s.Recipient = "https://signin.aws.amazon.com.evil.example/saml" }, code: "InvalidIdentityToken", message: "another recipient"},
		"for another audience":  {say: func(s *samltest.Claims) { s.Audience = "urn:example:other" }, code: "InvalidIdentityToken", message: "required audience"},
		"for nobody": {say: func(s *samltest.Claims) {
			s.Edit = func(a *etree.Element) { a.RemoveChild(a.SelectElement("Conditions")) }
		}, code: "InvalidIdentityToken", message: "required audience"},
		"no role":             {say: attributes([2]string{says + "RoleSessionName", "ann"}), code: "InvalidIdentityToken", message: "doesn't contain the requested Role"},
		"another role":        {say: attributes([2]string{says + "Role", role + "x," + samlProvider}), code: "InvalidIdentityToken", message: "doesn't contain the requested Role"},
		"a role of another's": {say: attributes([2]string{says + "Role", role + "," + samlProvider + "x"}), code: "InvalidIdentityToken", message: "doesn't contain the requested Role"},
		"no name":             {say: attributes(pair), code: "InvalidIdentityToken", message: "RoleSessionName is required in AuthnResponse"},
		"a name with a space": {say: attributes(pair, [2]string{says + "RoleSessionName", "ann b"}), code: "InvalidIdentityToken", message: "must match"},
		"two names":           {say: add(says+"RoleSessionName", "root"), code: "InvalidIdentityToken", message: "must match"},
		"two values of a tag": {say: func(s *samltest.Claims) { add(says+"PrincipalTag:a", "1")(s); add(says+"PrincipalTag:a", "2")(s) }, code: "InvalidIdentityToken", message: "malformed"},
		"a life that is none": {say: add(says+"SessionDuration", "long"), code: "InvalidIdentityToken", message: "malformed"},
		"a long assertion":    {ask: text(strings.Repeat("YWJj", 25_001)), code: "ValidationError", message: "100000"},
	} {
		claims := c.claims(role)
		if bad.say != nil {
			bad.say(&claims)
		}
		if bad.ask == nil {
			bad.ask = func(*sts.AssumeRoleWithSAMLInput) {}
		}
		_, err := c.assume(role, claims, bad.ask)
		if wants(t, err, bad.code, bad.message); t.Failed() {
			t.Fatal(name)
		}
	}
	ok(c.assume(role, c.claims(role)))(t)
	_, err := c.assume(w.role(home, "people", trusts(trustHome, samls, ""), nil), c.claims("arn:aws:iam::123456789012:role/people"))
	wants(t, err, "AccessDenied", "Not authorized to perform sts:AssumeRoleWithSAML")
	_, err = c.assume("arn:aws:iam::123456789012:role/none", c.claims("arn:aws:iam::123456789012:role/none"))
	wants(t, err, "AccessDenied", "Not authorized to perform sts:AssumeRoleWithSAML")

	metadata := strings.Replace(c.idp.Metadata(), `entityID="https://idp.example.com"`, `entityID="https://moved.example.com"`, 1)
	ok(w.iamOf(w.root[home]).UpdateSAMLProvider(t.Context(), &awsiam.UpdateSAMLProviderInput{SAMLProviderArn: aws.String(samlProvider), SAMLMetadataDocument: &metadata}))(t)
	_, err = c.assume(role, c.claims(role))
	wants(t, err, "InvalidIdentityToken", "Issuer not present in specified provider")
	metadata = strings.Replace(c.idp.Metadata(), "entityID=", `validUntil="`+w.clock().Add(time.Minute).UTC().Format(time.RFC3339)+`" entityID=`, 1)
	ok(w.iamOf(w.root[home]).UpdateSAMLProvider(t.Context(), &awsiam.UpdateSAMLProviderInput{SAMLProviderArn: aws.String(samlProvider), SAMLMetadataDocument: &metadata}))(t)
	ok(c.assume(role, c.claims(role)))(t)
	w.pass(time.Minute)
	_, err = c.assume(role, c.claims(role))
	wants(t, err, "InvalidIdentityToken", "metadata of the SAML provider has expired")
}
