//go:build system

package test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"hive/internal/pki"
	"hive/internal/pki/pkitest"
	"hive/test/rig"
)

const certifiedName = "cloud.hive.test"

// operatorAt runs commands at a node. Their arguments are separated by spaces.
type operatorAt struct {
	t    *testing.T
	node *rig.Node
}

func (o operatorAt) try(line string) (string, error) {
	return command(o.t, []string{"HIVE_DIR=" + o.node.Dir}, append([]string{program(o.t)}, strings.Fields(line)...)...)
}

func (o operatorAt) run(line string, want ...string) string {
	o.t.Helper()
	out, err := o.try(line)
	must(o.t, err)
	wantOutput(o.t, out, want...)
	return out
}

func (o operatorAt) refused(line, reason string) {
	o.t.Helper()
	out, err := o.try(line)
	refused(o.t, out, err, reason)
}

func wantOutput(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(out, text) {
			t.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
}

func fileWith(t *testing.T, content string) string {
	path := shortDir(t) + "/file"
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func contentOf(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// runServer runs a program until the test ends or stop is called.
func runServer(t *testing.T, env []string, argv ...string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var log strings.Builder
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &log, &log
	must(t, cmd.Start())
	stop = sync.OnceFunc(func() {
		cancel()
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", argv[0], err, &log)
		}
	})
	t.Cleanup(stop)
	return stop
}

// awaitPage returns the body of a URL as soon as it is served.
func awaitPage(t *testing.T, client *http.Client, url string) string {
	t.Helper()
	var body []byte
	waitFor(t, url, func() error {
		resp, err := client.Get(url)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err = io.ReadAll(resp.Body)
		return err
	})
	return string(body)
}

// awaitCertificate waits until the API and the console of all running nodes prove a name under a root.
func awaitCertificate(t *testing.T, c *rig.Cluster, name, root string) {
	t.Helper()
	dialer := tls.Dialer{Config: &tls.Config{ServerName: name, RootCAs: x509.NewCertPool()}}
	dialer.Config.RootCAs.AppendCertsFromPEM([]byte(root))
	for _, n := range c.Nodes {
		for _, port := range []string{":9999", ":9443"} {
			if !n.Runs() {
				continue
			}
			waitFor(t, "a certificate for "+name+" at "+n.IP+port, func() error {
				conn, err := dialer.DialContext(soon(t), "tcp", n.IP+port)
				if err != nil {
					return err
				}
				return conn.Close()
			})
		}
	}
}

// wantSealed fails if a file of the node contains a secret.
func wantSealed(t *testing.T, n *rig.Node, secret string) {
	t.Helper()
	must(t, filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(secret)) {
			t.Errorf("%s contains the secret", path)
		}
		if errors.Is(err, fs.ErrNotExist) { // a temporary file of the running node
			return nil
		}
		return err
	}))
}

func TestAnImportedCertificateIsServedByEveryNode(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	op, clusterCA := operatorAt{t, c.Nodes[1]}, contentOf(t, c.Nodes[0].Dir+"/ca.pem")
	company := pkitest.CA(t, nil, "Company Root")
	issuer := pkitest.CA(t, company, "Company Servers")
	leaf := issuer.Issue(t, 5, certifiedName, "*."+certifiedName)
	install := "certificate import --cert " + fileWith(t, leaf.PEM+issuer.PEM+company.PEM) + " --key "

	op.refused(install+fileWith(t, leaf.KeyPEM), "has no name")
	op.run("cluster settings endpoint.name=" + certifiedName)
	op.refused(install+fileWith(t, issuer.Issue(t, 5, certifiedName).KeyPEM), "does not match")
	op.run("certificate show", fingerprintOfCA(t, c.Nodes[0]), "issued by the cluster's CA")
	awaitCertificate(t, c, certifiedName, clusterCA)

	// The system of the first workstation trusts the company's CA.
	managed, private, late := newWorkstation(t), newWorkstation(t), newWorkstation(t)
	managed.systemCAs = fileWith(t, company.PEM)
	login := func(w *workstation) {
		w.hosts = fileWith(t, c.Nodes[2].IP+" "+certifiedName+"\n")
		_, err := w.login(root(c), certifiedName, "--ca-fingerprint", fingerprintOfCA(t, c.Nodes[0]))
		must(t, err)
	}
	login(&managed)
	login(&private)

	op.run(install+fileWith(t, leaf.KeyPEM), "CN=Company Servers")
	awaitCertificate(t, c, certifiedName, company.PEM)
	awaitCertificate(t, c, "bucket."+certifiedName, company.PEM)
	for _, name := range []string{"", "aws.internal", "bucket.s3." + certifiedName} { // "" is the node's address
		awaitCertificate(t, c, name, clusterCA)
	}
	login(&late)
	_, err := private.login(key{})
	must(t, err)
	for _, w := range []workstation{managed, private, late} {
		_, err := w.run([]string{"AWS_PROFILE=hive"}, program(t), "image", "list")
		must(t, err)
	}
	op.run("status", "The endpoint certificate expires at")
	op.run("metrics", "hive_endpoint_certificate_expiring 1")
	op.run("audit tail --once", "ImportCertificate")
	block, _ := pem.Decode([]byte(leaf.KeyPEM))
	wantSealed(t, op.node, string(block.Bytes))
	wantSealed(t, op.node, strings.Split(leaf.KeyPEM, "\n")[1])

	op.run("key rotate seal --end-sessions --yes")
	must(t, c.Nodes[2].Stop(soon(t)))
	must(t, c.Nodes[2].Start())
	must(t, c.Ready(soon(t)))
	awaitCertificate(t, c, certifiedName, company.PEM)
	op.run("certificate remove --yes")
	awaitCertificate(t, c, certifiedName, clusterCA)
}

// pebble is Let's Encrypt's test CA. It validates every challenge anew, and resolves names at a node's name server.
type pebble struct{ directory, root, caFile string }

const pebbleEABKey = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"

func startPebble(t *testing.T, ip string, requireEAB bool) pebble {
	ca := pkitest.CA(t, nil, "Pebble HTTPS")
	cert := ca.Issue(t, 1, ip)
	config := fmt.Sprintf(`{"pebble": {"listenAddress": "%s:14000", "managementListenAddress": "%[1]s:15000",
		"certificate": %q, "privateKey": %q, "httpPort": 5002,
		"externalAccountBindingRequired": %t, "externalAccountMACKeys": {"hive": %q}}}`,
		ip, fileWith(t, cert.PEM), fileWith(t, cert.KeyPEM), requireEAB, pebbleEABKey)
	runServer(t, []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0"},
		"pebble", "-strict", "-config", fileWith(t, config), "-dnsserver", ip+":53")
	p := pebble{directory: "https://" + ip + ":14000/dir"}
	awaitPage(t, pki.Client(ca.PEM), p.directory)
	p.root = awaitPage(t, pki.Client(ca.PEM), "https://"+ip+":15000/roots/0")
	p.caFile = fileWith(t, ca.PEM+p.root)
	return p
}

func TestACMEWithPebble(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	leader, err := c.Leader(soon(t), "control")
	must(t, err)
	follower := c.Nodes[(slices.Index(c.Nodes, leader)+1)%3]
	op, ca := operatorAt{t, follower}, startPebble(t, follower.IP, true)
	op.run("cluster settings endpoint.name=" + certifiedName)

	acme := "certificate acme --directory " + ca.directory
	op.refused(acme, "unknown authority")
	acme += " --ca-file " + ca.caFile
	op.refused(acme, "--agree-tos")
	op.refused(acme+" --agree-tos", "externalAccountRequired")
	op.refused("certificate renew", "requires ACME")
	acme += " --agree-tos --email ops@hive.test --eab-key-id hive --eab-key-file " + fileWith(t, pebbleEABKey)

	op.refused(acme+" --challenge http-01 --http-port 5003", "the order failed") // Pebble connects to port 5002
	op.run("status", "The ACME order has failed 1 time")
	op.run("metrics", "hive_acme_failed_orders 1")
	awaitCertificate(t, c, certifiedName, contentOf(t, follower.Dir+"/ca.pem"))

	op.run(acme+" --challenge http-01 --http-port 5002", "renewed by ACME")
	awaitCertificate(t, c, certifiedName, ca.root)
	op.run("metrics", "hive_acme_failed_orders 0")
	op.run(acme, "http-01") // and its port stays too
	op.run(acme+" --challenge dns-01", "dns-01")
	awaitCertificate(t, c, "bucket.s3."+certifiedName, ca.root)
	ordersForAccounts(t, follower, ca)

	// A new leader orders by itself, with the resealed account key.
	op.run("key rotate seal --end-sessions --yes")
	must(t, leader.Stop(soon(t)))
	waitFor(t, "a new leader", func() error {
		_, err := op.try("cluster settings endpoint.name=renamed.hive.test")
		return err
	})
	awaitCertificate(t, c, "bucket.renamed.hive.test", ca.root)
	must(t, leader.Start())
	must(t, c.Ready(soon(t)))
	op.run("certificate acme --disable", "not renewed automatically")
	awaitCertificate(t, c, "renamed.hive.test", ca.root)
}

func TestHTTPSOnly(t *testing.T) {
	t.Parallel()
	c := form(t, 1)
	n := c.Nodes[0]
	op := operatorAt{t, n}
	op.run("cluster settings api.https-only=true")
	waitFor(t, "plain HTTP to be refused", func() error {
		if _, err := s3Client(n, root(c)).ListBuckets(soon(t), nil); code(err) != "AccessDenied" {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	_, err := iamClient(n, root(c)).ListUsers(soon(t), nil)
	wantCode(t, err, "AccessDenied")
	for path, want := range map[string]string{
		"/-/healthz": `"ok"`, "/-/ready": `"status"`, "/-/metrics": "requires HTTPS", "/-/login": "requires HTTPS",
	} {
		wantOutput(t, awaitPage(t, http.DefaultClient, n.Endpoint()+path), want)
	}
	op.run("aws --hive-dir " + n.Dir + " s3 mb s3://first")
	op.run("image list") // through the admin socket
}

// certificates runs the commands of certificates.md.
func (r *reader) certificates() {
	r.run("hive cluster settings endpoint.name=cloud.example.com", "cloud.example.com", certifiedName)
	root := pkitest.CA(r.t, nil, "root")
	leaf, ca := root.Issue(r.t, 90, certifiedName), startPebble(r.t, r.ips[0], false)
	r.run("hive certificate import --cert fullchain.pem --key privkey.pem",
		"fullchain.pem", fileWith(r.t, leaf.PEM+root.PEM), "privkey.pem", fileWith(r.t, leaf.KeyPEM))
	const public = "https://acme-v02.api.letsencrypt.org/directory"
	r.run("hive certificate acme --directory "+public+" --agree-tos", public, ca.directory+" --ca-file "+ca.caFile)
	if before := r.run("hive certificate show"); r.run("hive certificate renew") == before {
		r.t.Errorf("the certificate was not renewed:\n%s", before)
	}
	r.run("hive certificate acme --disable")
	r.run("hive certificate remove", "remove", "remove --yes")
	r.run("hive cluster settings api.https-only=true")
	_, err := r.sh("hive cluster settings api.https-only= endpoint.name=")
	must(r.t, err)
}
