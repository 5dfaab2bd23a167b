//go:build matrix

package matrix

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"

	"hive/test/compat"
	"hive/test/rig"
)

const python = ".tools/matrix/bin/python"

// client is an SDK with a node of its own, so that the node's metrics count the requests of this SDK only.
type client struct {
	name    string
	node    *rig.Node
	library compat.Client
	parsed  sync.Map // the set of outcomes
}

// outcome is an answer that a client has parsed.
type outcome struct {
	op   string // "service Operation"
	code string // of the error; "" for a success
}

// domain returns the host name that the manual recommends as an endpoint. SDKs prefix it with a bucket or an account.
func domain(n *rig.Node) string { return "s3." + n.Name }

func (c *client) endpoint() string { return "https://" + domain(c.node) + ":9999" }

// Do sends a call to the client's node and records the outcome.
func (c *client) Do(ctx context.Context, call compat.Call) (map[string]any, error) {
	call.Endpoint = c.endpoint()
	answer, err := c.library.Do(ctx, call)
	op := call.Service + " " + call.Op
	if err == nil {
		c.parsed.Store(outcome{op: op}, true)
	} else if refusal, ok := errors.AsType[*compat.Refusal](err); ok && refusal.Code != "" {
		c.parsed.Store(outcome{op, refusal.Code}, true)
	}
	return answer, err
}

func goSDK(t *testing.T, n *rig.Node, ca string) *client {
	for _, e := range os.Environ() {
		if name, _, _ := strings.Cut(e, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_CA_BUNDLE", ca)
	transport := awshttp.NewBuildableClient().WithTransportOptions(func(tr *http.Transport) {
		tr.Proxy, tr.DialContext = nil, dialOnly(n)
	})
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithHTTPClient(transport), config.WithLogger(logging.Nop{}))
	must(t, err)
	// Otherwise each service client builds a transport of its own, with the default dialer.
	cfg.HTTPClient = cfg.HTTPClient.(*awshttp.BuildableClient).Freeze()
	return &client{name: "go", node: n, library: &compat.DefaultSDK{Config: cfg}}
}

// dialOnly stands in for the wildcard DNS record of a node, and connects to no other host.
func dialOnly(n *rig.Node) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		if host != n.IP && !strings.HasSuffix("."+host, "."+domain(n)) {
			return nil, fmt.Errorf("%s is not a host of the test cluster", host)
		}
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(n.IP, port))
	}
}

func boto3(t *testing.T, n *rig.Node, ca string) *client {
	d, err := compat.NewDefaultBoto(built(t, python), []string{"AWS_CA_BUNDLE=" + ca}, domain(n), n.IP)
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	return &client{name: "boto3", node: n, library: d}
}

func javaScript(t *testing.T, n *rig.Node, ca string) *client {
	d, err := compat.StartDriver("the JavaScript SDK", []string{"NODE_EXTRA_CA_CERTS=" + ca},
		"node", built(t, "test/matrix/js/out/driver.js"), domain(n), n.IP)
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	return &client{name: "javascript", node: n, library: d}
}

func pyarrow(t *testing.T, n *rig.Node, ca string) *client {
	d, err := compat.StartDriver("pyarrow", []string{"SSL_CERT_FILE=" + ca}, built(t, python), "arrow.py")
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	return &client{name: "pyarrow", node: n, library: d}
}
