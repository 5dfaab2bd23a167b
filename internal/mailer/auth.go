package mailer

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// Parameters of a server's URL that select XOAUTH2. The URL's password is then the client secret.
const (
	tokenURL = "oauth-token-url"
	clientID = "oauth-client-id"
	scope    = "oauth-scope"
	// RefreshToken is secret. Without it, the client's own credentials get the access token.
	RefreshToken = "oauth-refresh-token"
)

// CheckURL returns what is expected instead of an invalid server URL, or "".
func CheckURL(text string) (expected string) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "smtp" && u.Scheme != "smtps" {
		return "smtp://HOST[:PORT] or smtps://HOST[:PORT], with USER:PASSWORD@ if authentication is required"
	}
	if !strings.Contains(u.RawQuery, "oauth") {
		return ""
	}
	q := u.Query()
	valid := u.User != nil && strings.HasPrefix(q.Get(tokenURL), "https://") && q.Get(clientID) != ""
	for name := range q {
		valid = valid && slices.Contains([]string{tokenURL, clientID, scope, RefreshToken}, name)
	}
	if !valid {
		return "smtp://USER:CLIENT-SECRET@HOST?" + tokenURL + "=https://...&" + clientID + "=ID, with " + scope + " or " +
			RefreshToken
	}
	return ""
}

// use notes the current server, and returns its source of OAuth tokens, if it needs one.
func (m *Mailer) use(ctx context.Context, server Server, u *url.URL) oauth2.TokenSource {
	m.mu.Lock()
	defer m.mu.Unlock()
	if server != m.last {
		m.last, m.tokens = server, m.tokenSource(ctx, u)
	}
	return m.tokens
}

func (m *Mailer) authentication(ctx context.Context, server Server, u *url.URL) ([]mail.Option, error) {
	tokens := m.use(ctx, server, u)
	if u.User == nil {
		return []mail.Option{mail.WithTLSPolicy(mail.TLSOpportunistic)}, nil
	}
	method := mail.SMTPAuthAutoDiscover
	password, _ := u.User.Password()
	if tokens != nil {
		token, err := tokens.Token()
		if err != nil {
			return nil, fmt.Errorf("cannot get an OAuth access token: %w", err)
		}
		method, password = mail.SMTPAuthXOAUTH2, token.AccessToken
	}
	return []mail.Option{
		mail.WithTLSPolicy(mail.TLSMandatory), mail.WithSMTPAuth(method),
		mail.WithUsername(u.User.Username()), mail.WithPassword(password),
	}, nil
}

// tokenSource returns nil for a server without OAuth. The source caches its token, and so outlives ctx.
func (m *Mailer) tokenSource(ctx context.Context, u *url.URL) oauth2.TokenSource {
	q := u.Query()
	if !q.Has(tokenURL) {
		return nil
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: m.TLS, DisableKeepAlives: true}
	client := &http.Client{Timeout: timeout, Transport: transport}
	ctx = context.WithValue(context.WithoutCancel(ctx), oauth2.HTTPClient, client)
	secret, _ := u.User.Password()
	if refresh := q.Get(RefreshToken); refresh != "" {
		c := oauth2.Config{ClientID: q.Get(clientID), ClientSecret: secret, Endpoint: oauth2.Endpoint{TokenURL: q.Get(tokenURL)}}
		return c.TokenSource(ctx, &oauth2.Token{RefreshToken: refresh})
	}
	c := clientcredentials.Config{
		ClientID: q.Get(clientID), ClientSecret: secret, TokenURL: q.Get(tokenURL), Scopes: strings.Fields(q.Get(scope)),
	}
	return c.TokenSource(ctx)
}
