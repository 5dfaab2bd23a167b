//go:build system && clients

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hive/test/guest"
	"hive/test/rig"
)

// webExample is docs/examples/web, applied by a tenant with OpenTofu on a client that reaches only the cluster.
type webExample struct {
	*endpointSite
	lab *lab
}

const webExampleHost = "www.example.org"

// newWebExample returns a cluster and a tenant with a hosted zone. Its scripts run in a copy of an example.
func newWebExample(t *testing.T, name string) *webExample {
	w := &webExample{endpointSite: newEndpointSite(t, 3)}
	must(t, os.CopyFS(w.dir, os.DirFS("../docs/examples")))
	must(t, os.Rename(w.dir+"/resolv.conf", filepath.Join(w.dir, name, "resolv.conf")))
	w.dir = filepath.Join(w.dir, name)
	w.lab = newLab(t, 3, w.options, func(o *rig.Options) {
		o.Init = []string{"--cluster-name", "cloud.example.com", "--floating-address", w.floating,
			"--address-pool", w.net + ".32/28"}
	})
	n := w.lab.Nodes[0]
	account, k := tenant(t, n, "web")
	w.hive(n, "cluster", "settings", "endpoint.domain.example.org="+account)
	w.hive(n, "image", "import", guest.Tiny(t), "--name", "tiny",
		"--ssm-parameter", "/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id")
	w.env = slices.Concat(w.env, k.env(), w.openTofuEnv(), []string{
		"AWS_CA_BUNDLE=" + w.lab.CA, "AWS_ENDPOINT_URL=https://cloud.example.com:9999", "TF_VAR_domain=example.org",
	})
	w.awaitHolder(-1)
	w.startResolver()
	w.await("dig +short cloud.example.com", w.floating)
	w.aws("route53 create-hosted-zone --name example.org --caller-reference web")
	return w
}

func (w *webExample) apply() {
	w.run("tofu fmt -check -diff; tofu get; tofu apply -no-color -auto-approve")
	w.lab.vpc = w.aws("elbv2 describe-load-balancers --query 'LoadBalancers[0].VpcId'")
	w.aws(`acm get-certificate --certificate-arn "$(tofu output -raw certificate_arn)" --query CertificateChain >ca.pem`)
}

func applyWebExample(t *testing.T) *webExample {
	w := newWebExample(t, "web")
	w.apply()
	w.awaitRelease(1)
	return w
}

// openTofuEnv points OpenTofu at the installed provider, so that it needs no registry.
func (w *webExample) openTofuEnv() []string {
	dir, err := filepath.Abs("../.tools/opentofu")
	must(w.t, err)
	providers, err := filepath.Glob(dir + "/plugins/*/hashicorp/aws/*/*")
	if must(w.t, err); len(providers) != 1 {
		w.t.Fatalf("%s has the AWS providers %q; run make example", dir, providers)
	}
	config := fmt.Sprintf("provider_installation {\ndev_overrides {\n\"hashicorp/aws\" = %q\n}\n}\n", providers[0])
	return []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "TF_CLI_CONFIG_FILE=" + w.write("tofurc", config)}
}

func (w *webExample) run(script string) string {
	w.t.Helper()
	out, err := w.try(script)
	must(w.t, err)
	return strings.TrimSpace(out)
}

func (w *webExample) aws(args string) string {
	w.t.Helper()
	return w.run(`aws --endpoint-url "$AWS_ENDPOINT_URL" --output text ` + args)
}

// awaitRelease waits until two guests, and no others, answer requests that start at the HTTP listener.
func (w *webExample) awaitRelease(release int) {
	w.t.Helper()
	w.aws("elbv2 wait target-in-service --target-group-arn " +
		w.aws("elbv2 describe-target-groups --query 'TargetGroups[0].TargetGroupArn'"))
	w.await("curl -fsSL -m 10 --cacert ca.pem 'http://"+webExampleHost+"/?[1-10]' | sort -u",
		fmt.Sprintf(`^(release %d on ip-10-40-\S+\n){2}$`, release))
}

//hive:test example
func TestTheWebExample(t *testing.T) {
	w := applyWebExample(t)
	w.run("tofu plan -no-color -detailed-exitcode")
	if keys := w.aws(`s3 ls --recursive "$(tofu output -raw log_bucket)"`); !strings.Contains(keys, "AWSLogs/") {
		t.Errorf("the load balancer wrote nothing to its log bucket: %q", keys)
	}
	w.run("tofu destroy -no-color -auto-approve")
}
