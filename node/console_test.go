package node_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"hive/node/admin"
	"hive/node/admin/socket"
	"hive/node/cluster"
	"hive/node/console"
	"hive/node/testcluster"
)

// browser is a client of a node's web console that keeps its cookies.
type browser struct {
	t      *testing.T
	base   string
	client *http.Client
}

func newBrowser(t *testing.T, n *testcluster.Node) *browser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the test's own node
	t.Cleanup(transport.CloseIdleConnections)
	return &browser{t, "https://" + n.IP + ":" + cluster.ConsolePort, &http.Client{Jar: jar, Transport: transport}}
}

// ask sends a request and returns the status and the answer's body. headers are names and values.
func (b *browser) ask(method, path, body string, headers ...string) (int, string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), testcluster.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, b.base+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := b.client.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return resp.StatusCode, string(answer)
}

func (b *browser) wants(status int, method, path, body string, headers ...string) string {
	b.t.Helper()
	got, answer := b.ask(method, path, body, headers...)
	if got != status {
		b.t.Errorf("%s %s: %d %s, want %d", method, path, got, answer, status)
	}
	return answer
}

func key(id, secret string) string {
	raw, err := json.Marshal(map[string]string{"AccessKey": id, "Secret": secret})
	if err != nil {
		panic(err)
	}
	return string(raw)
}

func TestTheConsoleLetsInWhoProvesItself(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1)
	root := newBrowser(t, c.Nodes[0])
	var accounts []admin.Account
	if err := c.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/accounts", nil, &accounts); err != nil {
		t.Fatal(err)
	}
	var own admin.RootKey
	if err := c.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/accounts/"+string(accounts[0].ID)+"/root-keys", nil, &own); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the console", func() error {
		conn, err := net.Dial("tcp", c.Nodes[0].IP+":"+cluster.ConsolePort)
		if err == nil {
			err = conn.Close()
		}
		return err
	})

	t.Run("access key", func(t *testing.T) {
		root.wants(401, "POST", "/-/api/sts/GetCallerIdentity", "{}")
		root.wants(403, "POST", "/-/session", key(own.AccessKey, "wrong"))
		root.wants(403, "POST", "/-/session", key(own.AccessKey, own.Secret), "Sec-Fetch-Site", "same-site")
		root.wants(200, "POST", "/-/session", key(own.AccessKey, own.Secret))
		if got := root.wants(200, "POST", "/-/api/sts/GetCallerIdentity", "{}"); !strings.Contains(got, ":root") {
			t.Errorf("who: %s", got)
		}
		// A page of another port of this host has the cookie too.
		root.wants(401, "POST", "/-/api/sts/GetCallerIdentity", "{}", "Sec-Fetch-Site", "same-site")
		root.wants(401, "POST", "/-/api/sts/GetCallerIdentity", "{}", "Origin", "https://"+c.Nodes[0].IP+":9999")
	})

	t.Run("a session token of STS opens no console", func(t *testing.T) {
		// The root user's console session may not make one, so a user does.
		var made struct {
			AccessKey struct{ AccessKeyId, SecretAccessKey string }
		} //nolint:revive // the SDK's name
		root.wants(200, "POST", "/-/api/iam/CreateUser", `{"UserName":"ada"}`)
		answer := root.wants(200, "POST", "/-/api/iam/CreateAccessKey", `{"UserName":"ada"}`)
		if err := json.Unmarshal([]byte(answer), &made); err != nil {
			t.Fatal(err)
		}
		ada := newBrowser(t, c.Nodes[0])
		ada.wants(200, "POST", "/-/session", key(made.AccessKey.AccessKeyId, made.AccessKey.SecretAccessKey))
		shared := root.wants(200, "POST", "/-/share", `{"Bucket":"b","Key":"k","Seconds":60}`)
		_, token, _ := strings.Cut(shared, "X-Amz-Security-Token=")
		token, _, _ = strings.Cut(token, `\u0026`)
		if len(token) < 100 {
			t.Fatalf("the link has no token: %s", shared)
		}
		stranger := newBrowser(t, c.Nodes[0])
		stranger.wants(401, "POST", "/-/api/sts/GetCallerIdentity", "{}", "Cookie", "__Host-hive="+token)
		ada.wants(403, "POST", "/-/api/iam/ListUsers", "{}")
		ada.wants(403, "POST", "/-/api/iam/CreateUser/check", `{"UserName":"bob"}`)
		root.wants(200, "POST", "/-/api/iam/CreateUser/check", `{"UserName":"bob"}`)
		root.wants(404, "POST", "/-/api/iam/GetUser", `{"UserName":"bob"}`)
		root.wants(200, "POST", "/-/api/iam/DeleteAccessKey", `{"UserName":"ada","AccessKeyId":"`+made.AccessKey.AccessKeyId+`"}`)
		root.wants(200, "POST", "/-/api/iam/DeleteUser", `{"UserName":"ada"}`)
		ada.wants(401, "POST", "/-/api/sts/GetCallerIdentity", "{}")
	})

	t.Run("a link works once", func(t *testing.T) {
		if !console.Built() {
			t.Skip("this program has no web console: `make console` builds it")
		}
		var link admin.ConsoleLink
		if err := c.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/console", nil, &link); err != nil {
			t.Fatal(err)
		}
		_, secret, _ := strings.Cut(link.Link, "#")
		operator := newBrowser(t, c.Nodes[0])
		operator.wants(200, "POST", "/-/session", `{"Link":"`+secret+`"}`)
		if got := operator.wants(200, "GET", "/-/session", ""); !strings.Contains(got, `"operator":"change"`) {
			t.Errorf("the operator is %s", got)
		}
		newBrowser(t, c.Nodes[0]).wants(403, "POST", "/-/session", `{"Link":"`+secret+`"}`)
		operator.wants(200, "DELETE", "/-/session", "")
		operator.wants(401, "GET", "/-/operate/v1/status", "")
	})

	t.Run("a tenant gets none of the operators' calls", func(t *testing.T) {
		var made admin.RootKey
		if err := c.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/accounts", admin.NewAccount{Name: "tenant"}, &made); err != nil {
			t.Fatal(err)
		}
		tenant := newBrowser(t, c.Nodes[0])
		tenant.wants(200, "POST", "/-/session", key(made.AccessKey, made.Secret))
		patterns := socket.Patterns()
		if len(patterns) < 50 {
			t.Errorf("only %d operations are known", len(patterns))
		}
		for _, pattern := range patterns {
			method, path, _ := strings.Cut(pattern, " ")
			path = strings.NewReplacer("{account}", string(made.AccountID), "{id}", "x", "{name}", "x").Replace(path)
			answer := tenant.wants(403, method, "/-/operate"+path, "{}")
			if !strings.Contains(answer, "Only users in the cluster's initial account") {
				t.Errorf("%s: %s", pattern, answer)
			}
		}
		tenant.wants(403, "GET", "/-/events?all=true", "")
		tenant.wants(400, "GET", "/-/trace?from=internet&to=i-0123456789abcdef0&port=22", "")
	})
}

func TestTheConsoleSendsOldAddressesToHTTPS(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1)
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	defer client.CloseIdleConnections()
	testcluster.Eventually(t, "the redirection", func() error {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.Nodes[0].IP+":"+cluster.ConsolePort+"/buckets?x=1", http.NoBody)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if to := resp.Header.Get("Location"); resp.StatusCode != 307 || !bytes.HasPrefix([]byte(to), []byte("https://"+c.Nodes[0].IP)) {
			t.Errorf("%d to %q", resp.StatusCode, to)
		}
		return nil
	})
}
