package sso

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"hive/internal/pki"
)

// checkAccessToken refuses the user's token for another client, to which the provider may show other groups.
func checkAccessToken(id *oidc.IDToken, client, access string) error {
	if id.AccessTokenHash != "" {
		return id.VerifyAccessToken(access)
	}
	var c claims // UserInfo verifies them
	if token, err := parseJWT(access); err == nil && token.UnsafeClaimsWithoutVerification(&c) == nil &&
		cmp.Or(c.text("client_id"), c.text("azp"), c.text("cid"), client) != client {
		return errors.New("the access token was issued to another client")
	}
	return nil
}

// addGroups takes the groups from UserInfo, where Okta's org server has them (OpenID Connect Core, 5.4).
func (p party) addGroups(ctx context.Context, to claims, access string) error {
	token := oauth2.StaticTokenSource(&oauth2.Token{AccessToken: access})
	info, err := p.provider.UserInfo(oidc.ClientContext(ctx, pki.Client(p.CA)), token)
	if err != nil {
		return fmt.Errorf("UserInfo: %.300s", err.Error())
	}
	var from claims
	if err := info.Claims(&from); err != nil || info.Subject != to.text("sub") {
		return errors.New("UserInfo describes another user")
	}
	if from[p.GroupsClaim] != nil && (p.GroupsClaim != "email" || info.EmailVerified) {
		to[p.GroupsClaim] = from[p.GroupsClaim]
	}
	return nil
}

// overage reports whether Entra ID has replaced more than 200 groups by a reference to Microsoft Graph.
func (c claims) overage() bool {
	var elsewhere claims
	return c["hasgroups"] != nil || json.Unmarshal(c["_claim_names"], &elsewhere) == nil && elsewhere["groups"] != nil
}
