//go:build system

package test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"github.com/go-jose/go-jose/v4"

	"hive/internal/pki"
	"hive/test/rig"
)

// mockProvider issues the invalid tokens that a real provider does not. It returns the code as the ID token.
type mockProvider struct {
	t              *testing.T
	issuer, caFile string
	key            *ecdsa.PrivateKey
}

type tokenClaims = map[string]any

func startMockProvider(t *testing.T) mockProvider {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		base := "https://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(map[string]any{
			"/.well-known/openid-configuration": map[string]any{
				"issuer": base, "authorization_endpoint": base + "/auth", "token_endpoint": base + "/token",
				"jwks_uri": base + "/keys", "id_token_signing_alg_values_supported": []string{"ES256"},
			},
			"/keys":  jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "1"}}},
			"/token": map[string]string{"access_token": "unused", "id_token": r.FormValue("code")},
		}[r.URL.Path]); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return mockProvider{t, server.URL, fileWith(t, pki.Encode(server.Certificate().Raw)), key}
}

func (p mockProvider) token(changes tokenClaims) string {
	claims := tokenClaims{
		"iss": p.issuer, "aud": "cli", "sub": "u1", "email": "ann@hive.test", "groups": []string{"admins"},
		"iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
	}
	maps.Copy(claims, changes)
	raw, err := json.Marshal(claims)
	must(p.t, err)
	return oidctest.SignIDToken(p.key, "1", "ES256", string(raw))
}

// cookieClient returns an HTTP client that keeps cookies, as a browser does.
func cookieClient(t *testing.T, ca string) *http.Client {
	jar, err := cookiejar.New(nil)
	must(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(ca))
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	return &http.Client{Jar: jar, Timeout: patience, Transport: transport}
}

func TestSingleSignOnAdmitsOnlyMappedGroups(t *testing.T) {
	t.Parallel()
	c, p := form(t, 1), startMockProvider(t)
	op, users := operatorAt{t, c.Nodes[0]}, iamClient(c.Nodes[0], root(c))
	configure := "sso configure --client-id console --cli-client-id cli --issuer " + p.issuer
	op.refused(configure, "unknown authority")
	op.refused("sso map admins Admin --policy AdministratorAccess", "not configured")
	op.run(configure + " --ca-file " + p.caFile + " --client-secret-file " + fileWith(t, "the-client-secret"))
	wantSealed(t, op.node, "the-client-secret")
	op.refused("sso map admins Admin --policy Unknown", "does not exist")
	op.refused("sso map admins Admin", "use --policy")
	account := accountNumber.FindString(op.run("sso map admins Admin --policy AdministratorAccess"))
	op.run("sso map others Other --policy AdministratorAccess")
	role := "arn:aws:iam::" + account + ":role/Admin"

	client := sts.New(sts.Options{
		Region: rig.Region, BaseEndpoint: new(op.node.Endpoint()), Retryer: aws.NopRetryer{}, HTTPClient: rig.WholeBodies{},
	})
	expect := func(want, token string) {
		t.Helper()
		out, err := client.AssumeRoleWithWebIdentity(soon(t), &sts.AssumeRoleWithWebIdentityInput{
			RoleArn: &role, RoleSessionName: new("chosen"), WebIdentityToken: &token,
		})
		if err != nil {
			wantCode(t, err, want)
			return
		}
		wantOutput(t, *out.AssumedRoleUser.Arn, want)
	}
	expect("Admin/ann@hive.test", p.token(nil))
	expect("Admin/u1", p.token(tokenClaims{"email_verified": false, "groups": "admins"}))
	expect("AccessDenied", p.token(tokenClaims{"groups": []string{"others", "Admins"}}))
	expect("AccessDenied", p.token(tokenClaims{"groups": nil}))
	expect("ExpiredTokenException", p.token(tokenClaims{"exp": 1}))
	expect("InvalidIdentityToken", p.token(tokenClaims{"aud": "console"}))
	expect("InvalidIdentityToken", p.token(tokenClaims{"azp": "another"}))
	expect("InvalidIdentityToken", p.token(tokenClaims{"iss": p.issuer + "/another"}))
	expect("InvalidIdentityToken", startMockProvider(t).token(tokenClaims{"iss": p.issuer}))
	checkConsoleFlow(t, op.node, p, role)
	op.run("audit tail --once --output json", "ConsoleLogin", "Admin/ann@hive.test", "MapSSOGroup",
		"no group is mapped", `"userName":"ann@hive.test"`)

	_, err := users.UpdateAssumeRolePolicy(soon(t), &iam.UpdateAssumeRolePolicyInput{
		RoleName: new("Admin"), PolicyDocument: new(`{"Version": "2012-10-17", "Statement": {"Effect": "Allow",
			"Principal": {"Federated": "arn:aws:iam::` + account + `:oidc-provider/sso.hive.internal"},
			"Action": "sts:AssumeRoleWithWebIdentity",
			"Condition": {"ForAnyValue:StringEquals": {"sso.hive.internal:amr": "mfa"}}}}`),
	})
	must(t, err)
	withMFA := p.token(tokenClaims{"amr": []string{"pwd", "mfa"}})
	expect("AccessDenied", p.token(nil))
	expect("Admin/ann", withMFA)
	op.run("sso unmap admins Admin")
	expect("AccessDenied", withMFA)
	op.run("sso map admins Admin")
	op.run("sso disable --yes")
	expect("InvalidIdentityToken", withMFA)
}

// checkConsoleFlow checks that each step of the console's sign-in is bound to the browser that began it.
func checkConsoleFlow(t *testing.T, n *rig.Node, p mockProvider, role string) {
	type response struct{ Code, URL, Ticket, ARN, Operator string }
	post := func(browser *http.Client, step, wantCode, format string, args ...any) (out response) {
		t.Helper()
		body := strings.NewReader(fmt.Sprintf(format, args...))
		resp, err := browser.Post("https://"+n.IP+":9443/-/sso/"+step, "application/json", body)
		must(t, err)
		defer resp.Body.Close()
		must(t, json.NewDecoder(resp.Body).Decode(&out))
		if out.Code != wantCode {
			t.Errorf("%s: got code %q, want %q", step, out.Code, wantCode)
		}
		return out
	}
	ca := contentOf(t, n.Dir+"/ca.pem")
	browser, other := cookieClient(t, ca), cookieClient(t, ca)
	post(other, "begin", "", "{}")
	to, err := url.Parse(post(browser, "begin", "", "{}").URL)
	must(t, err)
	wantOutput(t, to.RawQuery, "code_challenge_method=S256")
	state, nonce := to.Query().Get("state"), to.Query().Get("nonce")
	code := p.token(tokenClaims{"aud": "console", "nonce": nonce})

	const finish, assume, failed = `{"Code": %q, "State": %q}`, `{"Ticket": %q, "Role": %q}`, "SignInFailed"
	post(other, "finish", failed, finish, code, state)
	post(browser, "finish", failed, finish, code, "wrong")
	post(browser, "finish", failed, finish, p.token(tokenClaims{"aud": "console", "nonce": "wrong"}), state)
	post(browser, "finish", failed, finish, p.token(tokenClaims{"aud": "console", "nonce": nonce, "groups": nil}), state)
	ticket := post(browser, "finish", "", finish, code, state).Ticket
	post(other, "assume", failed, assume, ticket, role)
	post(browser, "assume", "AccessDenied", assume, ticket, strings.Replace(role, "Admin", "Other", 1))
	if s := post(browser, "assume", "", assume, ticket, role); s.Operator != "change" {
		t.Errorf("an administrator of the first account is no operator: %+v", s)
	}
	post(browser, "assume", failed, assume, ticket, role)
}

// singleSignOn runs the commands of sign-in.md.
func (r *reader) singleSignOn() {
	p := startMockProvider(r.t)
	r.run("hive sso configure --issuer https://id.example.com --client-id hive --client-secret-file secret "+
		"--cli-client-id hive-cli",
		"https://id.example.com", p.issuer+" --ca-file "+p.caFile, " secret", " "+fileWith(r.t, "secret"))
	r.run("hive sso map cloud-admins Admin --policy AdministratorAccess")
	wantOutput(r.t, r.run("hive sso show"), "cloud-admins")
	r.run("hive sso unmap cloud-admins Admin")
	r.run("hive sso disable", "disable", "disable --yes")
}
