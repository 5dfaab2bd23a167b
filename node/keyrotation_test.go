package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	ssmtypes "github.com/aws/aws-sdk-go-v2/service/ssm/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"hive/fsm"
	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/bootstrap"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/node/testcluster"
)

// keysOf returns the keys as a node shows them, by their kinds.
func keysOf(t *testing.T, n *testcluster.Node) map[fsm.KeyKind]admin.Key {
	t.Helper()
	var keys []admin.Key
	testcluster.Eventually(t, "the keys", func() error { return n.Admin.Do(t.Context(), "GET", "/v1/keys", nil, &keys) }) // also while a leader is elected
	out := map[fsm.KeyKind]admin.Key{}
	for _, k := range keys {
		out[k.Kind] = k
	}
	return out
}

func rotate(t *testing.T, n *testcluster.Node, kinds ...fsm.KeyKind) {
	t.Helper()
	if err := n.Admin.Do(t.Context(), "POST", "/v1/keys", admin.KeyChange{Kinds: kinds}, nil); err != nil {
		t.Fatal(err)
	}
}

// awaitKeys waits until no rotation of the kinds runs.
func awaitKeys(t *testing.T, n *testcluster.Node, kinds ...fsm.KeyKind) {
	t.Helper()
	testcluster.Eventually(t, "the end of the rotation", func() error {
		keys := keysOf(t, n)
		for _, k := range kinds {
			if r := keys[k].Rotation; r != nil {
				return fmt.Errorf("%s: %+v", k, *r)
			}
		}
		return nil
	})
}

func file(t *testing.T, n *testcluster.Node, name string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(n.Dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestARotationWaitsForANodeThatIsDownAndGoesOnWithAnotherLeader(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	first, down := c.Nodes[0], c.Nodes[2]
	old := file(t, first, "gossip.key")
	down.Stop()
	rotate(t, first, fsm.KeyGossip)
	testcluster.Eventually(t, "a rotation that waits for the node that is down", func() error {
		r := keysOf(t, first)[fsm.KeyGossip].Rotation
		if r == nil || len(r.Waits) != 1 || len(r.Down) != 1 || r.Down[0] != "n-node3" {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if lines := strings.Fields(file(t, first, "gossip.key")); len(lines) != 2 || lines[0]+"\n" != old {
		t.Errorf("a node has %d keys, and uses the old one: %v", len(lines), lines[0]+"\n" == old)
	}
	down.Start()
	leader := first
	testcluster.Eventually(t, "a leader", func() error {
		for _, n := range c.Nodes {
			if s, err := n.Status(); err == nil {
				for i, m := range s.Members {
					if m.Leader {
						leader = c.Nodes[i]
						return nil
					}
				}
			}
		}
		return errors.New("none")
	})
	leader.Stop()
	leader.Start()
	leader.WaitServing()
	awaitKeys(t, first, fsm.KeyGossip)
	now := file(t, first, "gossip.key")
	for _, n := range c.Nodes {
		if have := file(t, n, "gossip.key"); have != now || strings.Contains(have, strings.TrimSpace(old)) {
			t.Errorf("%s still has the old key, or another one", n.Name)
		}
		n.Wait("all nodes alive", func(s admin.Status) bool {
			for _, m := range s.Members {
				if m.Health != "alive" {
					return false
				}
			}
			return len(s.Members) == 3
		})
	}
}

func TestANewCAReplacesAllCertificatesAndTheOldOneOpensNothing(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	first, last := c.Nodes[0], c.Nodes[2]
	oldCA, oldCert, oldKey := file(t, first, "ca.pem"), file(t, last, "node.pem"), file(t, last, "node.key")
	rotate(t, first, fsm.KeyCA)
	awaitKeys(t, first, fsm.KeyCA)
	for _, n := range c.Nodes {
		if ca := file(t, n, "ca.pem"); ca == oldCA || strings.Count(ca, "BEGIN") != 1 {
			t.Errorf("%s does not trust the new CA alone", n.Name)
		}
	}
	if file(t, last, "node.pem") == oldCert || file(t, last, "node.key") == oldKey {
		t.Error("a node has its old certificate or key")
	}

	roots, stolen := x509.NewCertPool(), must(tls.X509KeyPair([]byte(oldCert), []byte(oldKey)))
	roots.AppendCertsFromPEM([]byte(file(t, first, "ca.pem")))
	call := func(cert tls.Certificate) error {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "localhost", Certificates: []tls.Certificate{cert}}}}
		defer client.CloseIdleConnections()
		resp, err := client.Get("https://" + net.JoinHostPort(first.IP, cluster.Port) + "/keys")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	}
	if err := call(must(tls.X509KeyPair([]byte(file(t, last, "node.pem")), []byte(file(t, last, "node.key"))))); err != nil {
		t.Errorf("the new certificate: %v", err)
	}
	if call(stolen) == nil {
		t.Error("the old certificate still opens the cluster port")
	}

	// A rotation of the certificates alone, and a node that joins with a token of the new CA.
	cert := file(t, last, "node.pem")
	rotate(t, last, fsm.KeyCertificates)
	awaitKeys(t, last, fsm.KeyCertificates)
	if file(t, last, "node.pem") == cert {
		t.Error("the certificate is the same")
	}
	_, err := bootstrap.Join(t.Context(), bootstrap.JoinOptions{
		Dir: filepath.Join(t.TempDir(), "late"), Name: "late", Region: testcluster.Region, Zone: testcluster.Zone, Host: first.IP, Token: c.Init.Token, Bind: "127.0.0.1",
	})
	if err == nil || !strings.Contains(err.Error(), "create a new token") {
		t.Errorf("a token of the old CA: %v", err)
	}
	for _, n := range c.Nodes { // the files suffice for a start
		n.Stop()
		n.Start()
	}
	for _, n := range c.Nodes {
		n.WaitServing()
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestANewKeySignsTheSettings(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	first := c.Nodes[0]
	dir := func(n *testcluster.Node) (cfg nodedir.Config, verify func([]byte) error) {
		cfg = must(nodedir.Dir(n.Dir).LoadConfig())
		return cfg, func(key []byte) error {
			_, err := cluster.VerifyBundle([]byte(file(t, n, "cluster.json")), key)
			return err
		}
	}
	old, _ := dir(first)
	rotate(t, first, fsm.KeySettings)
	awaitKeys(t, first, fsm.KeySettings)
	if err := first.Admin.Do(t.Context(), "PATCH", "/v1/settings", admin.Settings{Values: []admin.Setting{{Key: "audit.days", Value: "30"}}}, nil); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		testcluster.Eventually(t, "settings that the new key has signed", func() error {
			now, verify := dir(n)
			if now.OtherSigningKey != nil || string(now.SigningKey) == string(old.SigningKey) {
				return errors.New("the old key is still believed")
			}
			return verify(now.SigningKey)
		})
		if _, verify := dir(n); verify(old.SigningKey) == nil {
			t.Errorf("%s: the old key verifies the settings", n.Name)
		}
	}
}

func TestEverySecretIsSealedAgainWhileANodeIsDownAndSessionsGoOn(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	first, down := c.Nodes[0], c.Nodes[1]
	root := credentialsOf(t, c)
	api := func(n *testcluster.Node) *string {
		return aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort))
	}
	if _, err := ssm.New(ssm.Options{Region: testcluster.Region, BaseEndpoint: api(first), Credentials: root}).PutParameter(t.Context(), &ssm.PutParameterInput{
		Name: aws.String("secret"), Value: aws.String("of the house"), Type: ssmtypes.ParameterTypeSecureString,
	}); err != nil {
		t.Fatal(err)
	}
	session, err := sts.New(sts.Options{Region: testcluster.Region, BaseEndpoint: api(first), Credentials: root}).GetSessionToken(t.Context(), &sts.GetSessionTokenInput{})
	if err != nil {
		t.Fatal(err)
	}
	temporary := credentials.NewStaticCredentialsProvider(*session.Credentials.AccessKeyId, *session.Credentials.SecretAccessKey, *session.Credentials.SessionToken)
	read := func(n *testcluster.Node, who aws.CredentialsProvider) error {
		out, err := ssm.New(ssm.Options{Region: testcluster.Region, BaseEndpoint: api(n), Credentials: who, RetryMaxAttempts: 1}).GetParameter(t.Context(), &ssm.GetParameterInput{
			Name: aws.String("secret"), WithDecryption: aws.Bool(true),
		})
		if err == nil && *out.Parameter.Value != "of the house" {
			err = errors.New("the secret is " + *out.Parameter.Value)
		}
		return err
	}

	old := strings.TrimSpace(file(t, first, "seal.key"))
	down.Stop()
	rotate(t, first, fsm.KeySeal)
	testcluster.Eventually(t, "a rotation that waits for the node that is down", func() error {
		if r := keysOf(t, first)[fsm.KeySeal].Rotation; r == nil || len(r.Down) != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if err := read(first, temporary); err != nil {
		t.Error(err)
	}
	down.Start()
	down.WaitServing()
	testcluster.Eventually(t, "an old key that only opens sessions", func() error {
		if r := keysOf(t, first)[fsm.KeySeal].Rotation; r == nil || r.Until == 0 {
			return fmt.Errorf("%+v", r)
		}
		return read(down, temporary)
	})
	if err := first.Admin.Do(t.Context(), "POST", "/v1/keys", admin.KeyChange{Kinds: []fsm.KeyKind{fsm.KeySeal}, EndSessions: true}, nil); err != nil {
		t.Fatal(err)
	}
	awaitKeys(t, first, fsm.KeySeal)
	for _, n := range c.Nodes {
		if strings.Contains(file(t, n, "seal.key"), old) {
			t.Errorf("%s has the old key", n.Name)
		}
		if err := read(n, root); err != nil {
			t.Errorf("%s: %v", n.Name, err)
		}
		if read(n, temporary) == nil {
			t.Errorf("%s: the old key still opens sessions", n.Name)
		}
	}
	for _, n := range c.Nodes {
		n.Stop()
		n.Start()
	}
	for _, n := range c.Nodes {
		n.WaitServing()
	}
	if err := read(first, root); err != nil {
		t.Errorf("after a restart: %v", err)
	}
}

func credentialsOf(t *testing.T, c *testcluster.Cluster) aws.CredentialsProvider {
	t.Helper()
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	root, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	return credentials.NewStaticCredentialsProvider(root.AccessKey, root.SecretKey, "")
}

// TestANewSealKeyThatIsLostBeforeAllHaveItIsMadeAgain takes the new key from the nodes that have it, as if the one that made it had been lost.
func TestANewSealKeyThatIsLostBeforeAllHaveItIsMadeAgain(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	have, down := c.Nodes[:2], c.Nodes[2]
	old := strings.TrimSpace(file(t, down, "seal.key"))
	down.Stop()
	if err := have[0].Admin.Do(t.Context(), "POST", "/v1/keys", admin.KeyChange{Kinds: []fsm.KeyKind{fsm.KeySeal}, EndSessions: true}, nil); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the new key on two nodes", func() error {
		for _, n := range have {
			if keys := strings.Fields(file(t, n, "seal.key")); len(keys) != 2 {
				return fmt.Errorf("%s has %d keys", n.Name, len(keys))
			}
		}
		return nil
	})
	for _, n := range have {
		n.Stop()
	}
	for _, n := range have {
		if err := os.WriteFile(filepath.Join(n.Dir, "seal.key"), []byte(old+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	for _, n := range c.Nodes {
		n.WaitServing()
	}
	awaitKeys(t, have[0], fsm.KeySeal)
	now := file(t, down, "seal.key")
	for _, n := range have {
		if got := file(t, n, "seal.key"); got != now || strings.Contains(got, old) {
			t.Errorf("%s still has the old key, or another one", n.Name)
		}
	}
}

func TestARotationSoonAfterAnotherReplacesTheKeysOrSaysThatItDoesNot(t *testing.T) {
	t.Parallel()
	n := testcluster.Start(t, 1).Nodes[0]
	rotate(t, n, fsm.KeySeal)
	testcluster.Eventually(t, "an old key that only opens sessions", func() error {
		if r := keysOf(t, n)[fsm.KeySeal].Rotation; r == nil || r.Until == 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	leaked := strings.Fields(file(t, n, "seal.key") + file(t, n, "gossip.key"))
	for _, change := range []admin.KeyChange{
		{Kinds: []fsm.KeyKind{fsm.KeySeal}}, {Kinds: []fsm.KeyKind{fsm.KeySeal, fsm.KeyGossip}, EndSessions: true},
	} {
		var keys []admin.Key
		err := n.Admin.Do(t.Context(), "POST", "/v1/keys", change, &keys)
		if err != nil || keys[0].Kept == change.EndSessions {
			t.Fatalf("%+v: %+v, %v", change, keys, err)
		}
	}
	awaitKeys(t, n, fsm.KeyGossip)
	if strings.HasPrefix(file(t, n, "seal.key"), leaked[0]) {
		t.Error("the new gossip key is sealed with the leaked seal key")
	}
	awaitKeys(t, n, fsm.KeySeal)
	for i, key := range leaked {
		if strings.Contains(file(t, n, "seal.key")+file(t, n, "gossip.key"), key) {
			t.Errorf("leaked key %d is still there", i)
		}
	}
}
