//go:build matrix

package matrix

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"hive/node/admin"
	"hive/service/iam/saml/samltest"
	"hive/test/compat"
	"hive/test/rig"
)

// timeout limits steps that take moments on an idle host.
const timeout = 3 * time.Minute

// cluster has three nodes and an SDK for each of them.
type cluster struct {
	*rig.Cluster
	sdks     []*client
	oidc     *rsa.PrivateKey
	saml     *samltest.Provider
	accounts atomic.Int64
}

// built returns the absolute path of a file that `make matrix` provides.
func built(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", path))
	must(t, err)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: run `make matrix`", err)
	}
	return path
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "h") // t.TempDir is too long for the nodes' sockets
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	c, bin := &cluster{}, built(t, "bin/hive")
	// Most instances run in the zone of the first node, whatever its number of cores.
	c.Cluster, err = rig.Form(ctx, rig.Options{Bin: bin, Dir: dir, Nodes: 3, Init: []string{"--vcpus", "32"}})
	must(t, err)
	t.Cleanup(func() { c.stop(t) })
	pool := exec.CommandContext(ctx, bin, "network", "pool", "add", "198.51.100.1-99", "--hive-dir", c.Nodes[0].Dir)
	if out, err := pool.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", pool, err, out)
	}
	must(t, c.Nodes[0].OfferBlankEngine(ctx))
	c.oidc, err = rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	c.saml, err = samltest.New("https://idp.example/metadata", time.Now())
	must(t, err)
	c.sdks = []*client{goSDK(t, c.Nodes[0], c.CA), boto3(t, c.Nodes[1], c.CA), javaScript(t, c.Nodes[2], c.CA)}
	return c
}

func (c *cluster) stop(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if t.Failed() {
		t.Log(c.Logs(10))
	}
	must(t, errors.Join(c.Check(ctx), c.Stop(ctx), c.ClearHost(ctx)))
}

// world returns the environment for one run of a scenario. Its accounts are deleted when the test ends.
func (c *cluster) world(t *testing.T, by *client, s *compat.Scenario) *compat.World {
	operator := by.node.Admin()
	t.Cleanup(operator.Close)
	return &compat.World{
		Region: rig.Region, Clock: time.Now, Endpoint: by.endpoint, Provider: c.oidc, Values: c.values,
		Account: func(ctx context.Context) (compat.Account, error) {
			account := c.newAccount(t, operator)
			if !locks(s) {
				t.Cleanup(func() { deleteAccount(t, operator, account.ID) })
			}
			if !s.Launches() {
				return account, nil
			}
			return account, c.awaitDefaultVPC(ctx, account)
		},
		OIDCKeys: func(ctx context.Context, account, url string, jwks []byte) error {
			keys := admin.ProviderKeys{Provider: url, JWKS: string(jwks)}
			return operator.Do(ctx, http.MethodPut, "/v1/accounts/"+account+"/oidc-keys", keys, nil)
		},
	}
}

func (c *cluster) newAccount(t *testing.T, operator *admin.Client) compat.Account {
	var key admin.RootKey
	name := fmt.Sprint("matrix-", c.accounts.Add(1))
	must(t, operator.Do(t.Context(), http.MethodPost, "/v1/accounts", admin.NewAccount{Name: name}, &key))
	return compat.Account{ID: string(key.AccountID), Root: compat.Credentials{ID: key.AccessKey, Secret: key.Secret}}
}

// deleteAccount also ends the account's instances, which would outlive the nodes.
func deleteAccount(t *testing.T, operator *admin.Client, id string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := operator.Stream(ctx, http.MethodDelete, "/v1/accounts/"+id+"?force=true", nil, func(admin.Progress) {})
	if err != nil {
		t.Errorf("deleting the account: %v", err)
	}
}

// locks tells whether a scenario may lock objects or snapshots, which not even an operator can delete.
func locks(s *compat.Scenario) bool {
	return slices.ContainsFunc(s.Steps, func(step compat.Step) bool {
		params, _ := step.Params.(map[string]any)
		return params["ObjectLockEnabledForBucket"] == true || step.Op == "PutObjectLockConfiguration" ||
			step.Op == "LockSnapshot"
	})
}

// awaitDefaultVPC waits for the default network of a new account, which a controller creates.
func (c *cluster) awaitDefaultVPC(ctx context.Context, account compat.Account) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	by := c.sdks[0]
	call := compat.Call{Endpoint: by.endpoint(), Region: rig.Region, As: account.Root, Service: "ec2"}
	return rig.Await(ctx, "the default VPC", func(ctx context.Context) error {
		for list, want := range map[string]int{"Subnets": len(c.Nodes), "InternetGateways": 1} {
			call.Op = "Describe" + list
			answer, err := by.library.Do(ctx, call)
			if err != nil {
				return err
			}
			if got, _ := answer[list].([]any); len(got) < want {
				return fmt.Errorf("%d %s, want %d", len(got), list, want)
			}
		}
		return nil
	})
}

// values returns the predefined references of scenarios. The assertion is for the role r and the provider idp.
func (c *cluster) values(account string) (map[string]any, error) {
	const attribute = "https://aws.amazon.com/SAML/Attributes/"
	now, arn := time.Now().UTC(), "arn:aws:iam::"+account
	assertion, err := c.saml.Response(samltest.Claims{Now: now, Attributes: [][2]string{
		{attribute + "Role", arn + ":role/r," + arn + ":saml-provider/idp"}, {attribute + "RoleSessionName", "ann"},
	}})
	return map[string]any{
		"now":           now.Format(time.RFC3339),
		"hourAgo":       now.Add(-time.Hour).Format(time.RFC3339),
		"tomorrow":      now.Add(24 * time.Hour).Truncate(time.Minute).Format(time.RFC3339),
		"samlMetadata":  c.saml.Metadata(),
		"samlAssertion": base64.StdEncoding.EncodeToString([]byte(assertion)),
	}, err
}
