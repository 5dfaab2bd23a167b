package node_test

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hive/internal/metrics"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// TestOperatorsSeeAllNodes shares one cluster, because it takes longer to form than all that follows.
func TestOperatorsSeeAllNodes(t *testing.T) {
	// Not parallel: a bundle profiles the whole process within a time limit, including the clusters of other tests.
	c := testcluster.Start(t, 3)
	t.Run("Prometheus reads every node with the token, and nobody else does", func(t *testing.T) { testScrape(t, c) })
	t.Run("every metric of the catalogue is there", func(t *testing.T) { testCatalogue(t, c) })
	t.Run("a bundle has all nodes and no secret", func(t *testing.T) { testBundle(t, c) })
}

// testScrape also holds that a new token ends the old one.
func testScrape(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	token := func(rotate bool) (out admin.ScrapeToken) {
		t.Helper()
		if err := c.Nodes[1].Admin.Do(t.Context(), "POST", "/v1/metrics/token", admin.ScrapeTokenRequest{Rotate: rotate}, &out); err != nil {
			t.Fatal(err)
		}
		return out
	}
	made := token(false)
	if again := token(false); again.Token != made.Token || len(made.Targets) != 3 {
		t.Fatalf("%+v, and then %+v", made, again)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(made.CA)) {
		t.Fatalf("no certificate: %q", made.CA)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer client.CloseIdleConnections()
	get := func(addr, authorization string) (int, string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+addr+"/-/metrics", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		if authorization != "" {
			req.Header.Set("Authorization", authorization)
		}
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(text)
	}
	for _, to := range made.Targets {
		status, text := get(to.Addr, "Bearer "+made.Token)
		samples, err := metrics.Parse(strings.NewReader(text))
		info := slices.IndexFunc(samples, func(s metrics.Sample) bool { return s.Name == "hive_node_info" })
		if status != http.StatusOK || err != nil || info < 0 || samples[info].Labels["id"] != to.Node {
			t.Errorf("%s: %d, %v, %.300s", to.Addr, status, err, text)
		}
	}
	other := token(true)
	for _, wrong := range []string{"", "Bearer", "Bearer ", "Bearer x", "Basic " + other.Token, other.Token, "Bearer " + made.Token, "Bearer " + other.Token + "x"} {
		if status, text := get(made.Targets[0].Addr, wrong); status != http.StatusUnauthorized || strings.Contains(text, "hive_") {
			t.Errorf("%q: %d, %.300s", wrong, status, text)
		}
	}
	if status, _ := get(made.Targets[2].Addr, "Bearer "+other.Token); status != http.StatusOK {
		t.Errorf("with the new token: %d", status)
	}
}

// testCatalogue leaves out what only nodes with instances have, because tests may run where no networks can be made.
func testCatalogue(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	resp, err := http.Get("http://" + net.JoinHostPort(c.Nodes[0].IP, cluster.APIPort)) // a request that can be counted
	if err != nil {
		t.Fatal(err)
	}
	if err := resp.Body.Close(); err != nil {
		t.Error(err)
	}
	page, err := c.Nodes[0].Admin.Read(t.Context(), "/v1/metrics")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range metrics.Catalogue {
		if guests := regexp.MustCompile("^hive_(instance|bgp|network|backup)"); !guests.MatchString(m.Name) && !strings.Contains(string(page), "# TYPE "+m.Name+" ") {
			t.Errorf("the page lacks %s", m.Name)
		}
	}
}

func testBundle(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	var token admin.ScrapeToken
	if err := c.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/metrics/token", admin.ScrapeTokenRequest{}, &token); err != nil {
		t.Fatal(err)
	}
	c.Nodes[2].Stop()
	secrets := map[string][]byte{"token of the metrics": []byte(token.Token), "join token": []byte(c.Init.Token), "access key": []byte(c.Init.AccessKey)}
	credentials, err := os.ReadFile(c.Init.Credentials)
	if err != nil {
		t.Fatal(err)
	}
	secrets["secret key"] = regexp.MustCompile(`aws_secret_access_key *= *(\S+)`).FindSubmatch(credentials)[1]
	for _, name := range []string{"seal.key", "gossip.key"} {
		key, err := os.ReadFile(filepath.Join(c.Nodes[0].Dir, name))
		if err != nil {
			t.Fatal(err)
		}
		key = bytes.TrimSpace(key)
		secrets[name], secrets[name+" in hex"], secrets[name+" in base64"] = key, []byte(hex.EncodeToString(key)), []byte(base64.RawStdEncoding.EncodeToString(key))
	}
	have := map[string]admin.NodeFiles{}
	err = c.Nodes[0].Admin.Values(t.Context(), "/v1/bundle", func(dec *json.Decoder) error {
		var n admin.NodeFiles
		if err := dec.Decode(&n); err != nil {
			return err
		}
		have[string(n.Node)] = n
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := have["n-node3"]; len(have) != 3 || n.Error == "" || len(n.Files) > 0 {
		t.Errorf("%d nodes; the stopped one: %+v", len(have), n)
	}
	if len(have["n-node1"].Files["cpu.pprof"])+len(have["n-node2"].Files["cpu.pprof"]) == 0 { // one of them: both are in this process
		t.Error("no profile of the processor")
	}
	for _, node := range []string{"n-node1", "n-node2"} {
		n := have[node]
		for _, name := range []string{"status.json", "metrics.txt", "goroutines.txt", "heap.pprof", "version.txt", "settings.json", "slow.json", "system.txt"} {
			if len(n.Files[name]) == 0 {
				t.Errorf("%s has no %s: %s", node, name, n.Files["errors.txt"])
			}
		}
		for name, data := range n.Files {
			if zip, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
				if data, err = io.ReadAll(zip); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
			for what, secret := range secrets {
				if len(secret) < 8 || bytes.Contains(data, secret) {
					t.Errorf("%s of %s has the %s", name, node, what)
				}
			}
		}
	}
}
