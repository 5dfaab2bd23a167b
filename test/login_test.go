//go:build system

package test

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hive/test/rig"
)

// workstation is a user's home directory with its own AWS files.
type workstation struct {
	t    *testing.T
	home string

	hosts, systemCAs string // optional files that replace the host's
}

func newWorkstation(t *testing.T) workstation {
	w := workstation{t: t, home: filepath.Join(t.TempDir(), "my home")}
	must(t, os.MkdirAll(w.home+"/.aws", 0o700))
	return w
}

func (w workstation) env() []string {
	return []string{
		"HOME=" + w.home, "AWS_CONFIG_FILE=" + w.home + "/.aws/config", "SSL_CERT_FILE=" + w.systemCAs, "NO_PROXY=*",
	}
}

func (w workstation) run(env []string, argv ...string) (string, error) {
	if w.hosts != "" {
		argv = append([]string{"unshare", "-m", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, w.hosts}, argv...)
	}
	return command(w.t, append(w.env(), env...), argv...)
}

func (w workstation) login(k key, args ...string) (string, error) {
	env := []string{"AWS_ACCESS_KEY_ID=" + k.id, "AWS_SECRET_ACCESS_KEY=" + k.secret}
	return w.run(env, slices.Concat([]string{program(w.t), "login"}, args)...)
}

// files returns the names and contents of all files.
func (w workstation) files() string { return sh(w.t, "'"+w.home+"'", "grep -r '' . | sort") }

func httpsEndpoint(n *rig.Node) string { return "https://" + n.IP + ":9999" }

func fingerprintOfCA(t *testing.T, n *rig.Node) string {
	raw, err := os.ReadFile(n.Dir + "/ca.pem")
	must(t, err)
	block, _ := pem.Decode(raw)
	return fmt.Sprintf("sha256:%x", sha256.Sum256(block.Bytes))
}

func TestLoginWritesAProfileOnlyAfterVerification(t *testing.T) {
	t.Parallel()
	c, w := form(t, 1), newWorkstation(t)
	url, pin := httpsEndpoint(c.Nodes[0]), "--ca-fingerprint="+fingerprintOfCA(t, c.Nodes[0])
	const existing = "# work\r\n[default]\r\nregion=us-east-1\r\n"
	must(t, os.WriteFile(w.home+"/.aws/config", []byte(existing), 0o600))
	before := w.files()
	for reason, args := range map[string][]string{
		"does not match":         {url, "--ca-fingerprint=sha256:" + strings.Repeat("0", 64)},
		"invalid fingerprint":    {url, "--ca-fingerprint="},
		"not trusted":            {url},
		"expected an https URL":  {c.Nodes[0].Endpoint(), pin},
		"already exists for AWS": {url, pin, "--profile=default"},
		"invalid profile name":   {url, pin, "--profile=a/b"},
	} {
		out, err := w.login(root(c), args...)
		refused(t, out, err, reason)
	}
	for reason, k := range map[string]key{
		"check the secret": {c.AccessKey, "wrong"}, "InvalidClientTokenId": {"AKIAUNKNOWN", c.Secret}, "no credentials": {},
	} {
		out, err := w.login(k, url, pin)
		refused(t, out, err, reason)
	}
	if after := w.files(); after != before {
		t.Fatalf("a failed login changed the files:\n%s", after)
	}

	_, err := w.login(root(c), url, pin)
	must(t, err)
	if config, err := os.ReadFile(w.home + "/.aws/config"); err != nil || !strings.HasPrefix(string(config), existing) {
		t.Errorf("the other profile changed: %q, %v", config, err)
	}
	_, err = command(t, append(w.env(), "AWS_PROFILE=hive"), program(t), "image", "list")
	must(t, err)
	// Debian's aws CLI is too old to read the endpoint from a profile.
	_, err = command(t, w.env(), "aws", "--profile", "hive", "--endpoint-url", url, "s3", "mb", "s3://first")
	must(t, err)

	before = w.files()
	_, err = w.login(key{}) // the profile has the endpoint, the CA and the key
	must(t, err)
	if w.files() != before {
		t.Error("a repeated login changed the files")
	}
}
