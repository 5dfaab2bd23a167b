//go:build system

package test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/coreos/go-oidc/v3/oidc"

	"hive/test/rig"
)

// tokensAreProvedOutside checks that an external verifier that trusts the cluster's CA can verify an account's
// identity tokens. The keys come from any node, by the API's name in every VPC and by the name that an operator has
// configured.
func tokensAreProvedOutside(t *testing.T, c *rig.Cluster) {
	n := c.Nodes
	account, k := tenant(t, n[0], "issuer")
	defer func() {
		must(t, second(hive(t, "account", "delete", "issuer", "--force", "--yes", "--hive-dir", n[0].Dir)))
	}()
	pem, err := os.ReadFile(c.CA)
	must(t, err)
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(pem)
	direct := &http.Client{Transport: &http.Transport{TLSClientConfig: trust}}
	asGuest := &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, n[2].IP+":9999")
	}}}
	issuers, tokens := iamClient(n[0], k), sdkClients(n[1], k)["sts"].(*sts.Client)
	prove := func(client *http.Client, issuer string) {
		t.Helper()
		ctx := oidc.ClientContext(soon(t), client)
		token, err := tokens.GetWebIdentityToken(ctx, &sts.GetWebIdentityTokenInput{Audience: []string{"outside"}, SigningAlgorithm: aws.String("ES384")})
		must(t, err)
		provider, err := oidc.NewProvider(ctx, issuer)
		must(t, err)
		proved, err := provider.Verifier(&oidc.Config{ClientID: "outside"}).Verify(ctx, *token.WebIdentityToken)
		must(t, err)
		if proved.Subject != "arn:aws:iam::"+account+":root" {
			t.Errorf("%+v", proved)
		}
	}
	made, err := issuers.EnableOutboundWebIdentityFederation(soon(t), nil)
	must(t, err)
	if !strings.HasPrefix(*made.IssuerIdentifier, "https://aws.internal/") {
		t.Errorf("the issuer is %s", *made.IssuerIdentifier)
	}
	prove(asGuest, *made.IssuerIdentifier)

	own, signal := "https://"+n[1].IP+":9999", "throttle.iam:ListServerCertificates="
	must(t, second(hive(t, "cluster", "settings", "sts.issuer="+own, signal+"0.0001/1", "--hive-dir", n[0].Dir)))
	defer func() {
		must(t, second(hive(t, "cluster", "settings", "sts.issuer=", signal, "--hive-dir", n[0].Dir)))
	}()
	waitFor(t, "the settings to hold", func() error {
		if _, err := issuers.ListServerCertificates(soon(t), &iam.ListServerCertificatesInput{}); code(err) != "Throttling" {
			return fmt.Errorf("%w", err)
		}
		return nil
	})
	_, err = issuers.DisableOutboundWebIdentityFederation(soon(t), nil)
	must(t, err)
	made, err = issuers.EnableOutboundWebIdentityFederation(soon(t), nil)
	must(t, err)
	if !strings.HasPrefix(*made.IssuerIdentifier, own+"/") {
		t.Errorf("the issuer is %s", *made.IssuerIdentifier)
	}
	prove(direct, *made.IssuerIdentifier)
}
