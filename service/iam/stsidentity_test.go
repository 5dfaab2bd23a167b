package iam_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"hive/fsm"
)

// outside is an HTTP client for which aws.internal is the front door, as it is for a guest.
func (w *wire) outside() *http.Client {
	w.t.Helper()
	server := httptest.NewTLSServer(w.door)
	w.t.Cleanup(server.Close)
	transport := server.Client().Transport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: transport.TLSClientConfig.RootCAs, ServerName: "example.com"} // what its certificate says
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, server.Listener.Addr().String())
	}
	return &http.Client{Transport: transport}
}

// federate makes the home account an issuer and answers with its URL.
func (w *wire) federate() string {
	w.t.Helper()
	return *ok(w.iamOf(w.root[home]).EnableOutboundWebIdentityFederation(w.t.Context(), nil))(w.t).IssuerIdentifier
}

// verifier proves tokens of an issuer as any relying party does: by what the issuer publishes.
func (w *wire) verifier(client *http.Client, issuer, audience string) *oidc.IDTokenVerifier {
	w.t.Helper()
	provider := ok(oidc.NewProvider(oidc.ClientContext(w.t.Context(), client), issuer))(w.t)
	return provider.Verifier(&oidc.Config{ClientID: audience, Now: w.clock})
}

func tokenInput(algorithm string, audience ...string) *sts.GetWebIdentityTokenInput {
	return &sts.GetWebIdentityTokenInput{Audience: audience, SigningAlgorithm: &algorithm}
}

func (w *wire) published(client *http.Client, url string) (status int, body []byte) {
	w.t.Helper()
	resp := ok(client.Get(url))(w.t)
	defer resp.Body.Close()
	return resp.StatusCode, ok(io.ReadAll(resp.Body))(w.t)
}

func TestIdentityTokensAreProvedByWhatTheirIssuerPublishes(t *testing.T) {
	w := newWire(t)
	client, issuer := w.outside(), w.federate()
	if !strings.HasPrefix(issuer, "https://aws.internal/-/oidc/") {
		t.Fatal(issuer)
	}
	info := ok(w.iamOf(w.root[home]).GetOutboundWebIdentityFederationInfo(t.Context(), nil))(t)
	if *info.IssuerIdentifier != issuer || !info.JwtVendingEnabled {
		t.Errorf("%+v", info)
	}
	role := w.role(home, "work", trusts(trustHome, assumes, ""), func(r *fsm.Role) { r.Tags = []fsm.Tag{{Key: "team", Value: "blue"}, {Key: "env", Value: "prod"}} })
	w.put("AROA", "work", "p", allows("sts:*", "*"))
	user := w.user("clerk", allows("sts:*", "*"))
	session := keysOf(ok(w.assume(user, &sts.AssumeRoleInput{
		RoleArn: &role, RoleSessionName: aws.String("me"), SourceIdentity: aws.String("clerk"), Tags: []types.Tag{{Key: aws.String("Team"), Value: aws.String("red")}},
	}))(t).Credentials)
	for _, algorithm := range []string{"RS256", "ES384"} {
		in := tokenInput(algorithm, "https://api.example.com")
		in.Tags = []types.Tag{{Key: aws.String("job"), Value: aws.String("7")}}
		got := ok(w.stsOf(session).GetWebIdentityToken(t.Context(), in))(t)
		if want := w.clock().Add(5 * time.Minute); !got.Expiration.Equal(want) {
			t.Errorf("%s ends at %v, want %v", algorithm, got.Expiration, want)
		}
		proved := ok(w.verifier(client, issuer, "https://api.example.com").Verify(oidc.ClientContext(t.Context(), client), *got.WebIdentityToken))(t)
		if proved.Subject != role || !proved.Expiry.Equal(*got.Expiration) || !proved.IssuedAt.Equal(w.clock()) {
			t.Errorf("%+v", proved)
		}
		var said map[string]any
		if err := proved.Claims(&said); err != nil {
			t.Fatal(err)
		}
		if said["aud"] != "https://api.example.com" || len(said["jti"].(string)) != 36 {
			t.Errorf("%v", said)
		}
		want := map[string]any{
			"aws_account": home, "source_region": region, "principal_id": role, "source_identity": "clerk",
			"original_session_exp": w.clock().Add(time.Hour).UTC().Format(time.RFC3339),
			"principal_tags":       map[string]any{"Team": "red", "env": "prod"}, "request_tags": map[string]any{"job": "7"},
		}
		if !reflect.DeepEqual(said["https://sts.amazonaws.com/"], want) {
			t.Errorf("%v, want %v", said["https://sts.amazonaws.com/"], want)
		}
	}
	both := ok(w.stsOf(user).GetWebIdentityToken(t.Context(), tokenInput("ES384", "a", "b")))(t)
	proved := ok(w.verifier(client, issuer, "b").Verify(oidc.ClientContext(t.Context(), client), *both.WebIdentityToken))(t)
	if len(proved.Audience) != 2 || proved.Subject != "arn:aws:iam::123456789012:user/clerk" {
		t.Errorf("%+v", proved)
	}
}

func TestAnotherAccountTakesAnIdentityToken(t *testing.T) {
	w := newWire(t)
	client, issuer := w.outside(), w.federate()
	ctx, there := t.Context(), w.iamOf(w.root[abroad])
	ok(there.CreateOpenIDConnectProvider(ctx, &awsiam.CreateOpenIDConnectProviderInput{Url: &issuer, ClientIDList: []string{"abroad"}}))(t)
	_, jwks := w.published(client, issuer+"/.well-known/jwks.json")
	if n := ok(w.users.RecordProviderKeys(ctx, abroad, issuer, jwks))(t); n != 2 {
		t.Errorf("%d keys", n)
	}
	host := strings.TrimPrefix(issuer, "https://")
	user := w.user("clerk", allows("sts:GetWebIdentityToken", "*"))
	role := w.role(abroad, "guest", trusts(`{"Federated":"arn:aws:iam::`+abroad+`:oidc-provider/`+host+`"}`, `"sts:AssumeRoleWithWebIdentity"`,
		`{"StringEquals":{"`+host+`:aud":"abroad","`+host+`:sub":"arn:aws:iam::123456789012:user/clerk"}}`), nil)
	assume := func(c aws.Credentials, audience string) error {
		token := ok(w.stsOf(c).GetWebIdentityToken(ctx, tokenInput("RS256", audience)))(t).WebIdentityToken
		_, err := w.stsOf(aws.Credentials{}).AssumeRoleWithWebIdentity(ctx, &sts.AssumeRoleWithWebIdentityInput{RoleArn: &role, RoleSessionName: aws.String("clerk"), WebIdentityToken: token})
		return err
	}
	if err := assume(user, "abroad"); err != nil {
		t.Error(err)
	}
	wants(t, assume(user, "elsewhere"), "InvalidIdentityToken", "audience")
	wants(t, assume(w.user("other", allows("sts:GetWebIdentityToken", "*")), "abroad"), "AccessDenied", "")
}

func TestIdentityTokensAreRefused(t *testing.T) {
	w := newWire(t)
	ctx := t.Context()
	user := w.user("clerk", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["sts:GetWebIdentityToken","sts:AssumeRole"],"Resource":"*",
		"Condition":{"ForAllValues:StringEquals":{"sts:IdentityTokenAudience":["a","b"]}}}]}`)
	ask := func(c aws.Credentials, change func(*sts.GetWebIdentityTokenInput)) error {
		in := tokenInput("RS256", "a")
		if change != nil {
			change(in)
		}
		_, err := w.stsOf(c).GetWebIdentityToken(ctx, in)
		return err
	}
	wants(t, ask(user, nil), "OutboundWebIdentityFederationDisabledException", "not enabled")
	w.federate()
	if err := ask(user, nil); err != nil {
		t.Error(err)
	}
	wants(t, ask(w.root[abroad], nil), "OutboundWebIdentityFederationDisabledException", "not enabled")
	wants(t, ask(user, func(in *sts.GetWebIdentityTokenInput) { in.Audience = []string{"a", "c"} }), "AccessDenied", "sts:GetWebIdentityToken")
	wants(t, ask(user, func(in *sts.GetWebIdentityTokenInput) {
		in.Tags = []types.Tag{{Key: aws.String("k"), Value: aws.String("v")}}
	}), "AccessDenied", "sts:TagGetWebIdentityToken")
	wants(t, ask(user, func(in *sts.GetWebIdentityTokenInput) { in.SigningAlgorithm = aws.String("HS256") }), "ValidationError", "signingAlgorithm")
	wants(t, ask(user, func(in *sts.GetWebIdentityTokenInput) { in.DurationSeconds = aws.Int32(59) }), "ValidationError", "durationSeconds")
	wants(t, ask(user, func(in *sts.GetWebIdentityTokenInput) { in.DurationSeconds = aws.Int32(3601) }), "ValidationError", "durationSeconds")
	wants(t, ask(w.root[home], func(in *sts.GetWebIdentityTokenInput) {
		for i := range 50 {
			in.Tags = append(in.Tags, types.Tag{Key: aws.String(fmt.Sprint(strings.Repeat("k", 120), i)), Value: aws.String(strings.Repeat("ü", 256))})
		}
	}), "JWTPayloadSizeExceededException", "")
	own := keysOf(ok(w.stsOf(user).GetSessionToken(ctx, nil))(t).Credentials)
	wants(t, ask(own, nil), "AccessDenied", "session credentials")
	role := w.role(home, "work", trusts(trustHome, assumes, ""), nil)
	w.put("AROA", "work", "p", allows("sts:GetWebIdentityToken", "*"))
	session := keysOf(ok(w.assume(w.user("boss", allows("sts:AssumeRole", "*")), &sts.AssumeRoleInput{RoleArn: &role, RoleSessionName: aws.String("me"), DurationSeconds: aws.Int32(900)}))(t).Credentials)
	if err := ask(session, func(in *sts.GetWebIdentityTokenInput) { in.DurationSeconds = aws.Int32(900) }); err != nil {
		t.Error(err)
	}
	wants(t, ask(session, func(in *sts.GetWebIdentityTokenInput) { in.DurationSeconds = aws.Int32(901) }), "SessionDurationEscalationException", "")
}

func TestAnIssuerThatEndsKeepsItsWordForAnHour(t *testing.T) {
	w := newWire(t)
	ctx, root := t.Context(), w.iamOf(w.root[home])
	_, err := root.GetOutboundWebIdentityFederationInfo(ctx, nil)
	wants(t, err, "FeatureDisabled", "")
	_, err = root.DisableOutboundWebIdentityFederation(ctx, nil)
	wants(t, err, "FeatureDisabled", "")
	client, issuer := w.outside(), w.federate()
	_, err = root.EnableOutboundWebIdentityFederation(ctx, nil)
	wants(t, err, "FeatureEnabled", "")
	keys := func() (ids []string) {
		status, body := w.published(client, issuer+"/.well-known/jwks.json")
		var set jose.JSONWebKeySet
		if err := json.Unmarshal(body, &set); err != nil || status != http.StatusOK {
			t.Fatal(status, err)
		}
		for _, key := range set.Keys {
			if !key.IsPublic() {
				t.Errorf("%s is published with its private half", key.KeyID)
			}
			ids = append(ids, key.KeyID)
		}
		return ids
	}
	token := ok(w.stsOf(w.root[home]).GetWebIdentityToken(ctx, tokenInput("ES384", "a")))(t).WebIdentityToken
	first := keys()
	ok(root.DisableOutboundWebIdentityFederation(ctx, nil))(t)
	ok(w.verifier(client, issuer, "a").Verify(oidc.ClientContext(ctx, client), *token))(t)
	err = w.group.View(func(v *fsm.View) error {
		have, _ := fsm.TokenIssuerOf(v, home)
		for _, key := range have.Keys {
			if key.Secret != nil {
				t.Errorf("key %s is kept", key.ID)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if again := w.federate(); again != issuer {
		t.Errorf("%s has become %s", issuer, again)
	}
	if now := keys(); len(now) != 4 || !reflect.DeepEqual(now[:2], first) {
		t.Errorf("%v after %v", now, first)
	}
	w.pass(66 * time.Minute)
	if now := keys(); len(now) != 2 || now[0] == first[0] || now[1] == first[1] {
		t.Errorf("%v after %v", now, first)
	}
}

func TestWhatIssuersPublishIsAllThatNeedsNoSignature(t *testing.T) {
	w := newWire(t)
	client, issuer := w.outside(), w.federate()
	for url, want := range map[string]int{
		issuer + "/.well-known/openid-configuration":            200,
		issuer + "/.well-known/jwks.json":                       200,
		issuer:                                                  404,
		issuer + "/":                                            404,
		issuer + "/.well-known/":                                404,
		issuer + "/.well-known/jwks.json/":                      404,
		issuer + "0/.well-known/jwks.json":                      404,
		"https://aws.internal/-/oidc//.well-known/jwks.json":    404,
		"https://aws.internal/-/oidc/%00/.well-known/jwks.json": 404,
		"https://aws.internal/-/oidc/" + strings.Repeat("a", 900) + "/.well-known/jwks.json": 404,
	} {
		if status, body := w.published(client, url); status != want {
			t.Errorf("%.200s: %d, want %d: %s", url, status, want, body)
		}
	}
	resp := ok(client.Post(issuer+"/.well-known/jwks.json", "application/json", bytes.NewReader(nil)))(t)
	if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST: %d, %v", resp.StatusCode, err)
	}
	_, jwks := w.published(client, issuer+"/.well-known/jwks.json")
	if bytes.Contains(jwks, []byte(`"d"`)) || bytes.Contains(jwks, []byte(home)) {
		t.Errorf("%s", jwks)
	}
}
