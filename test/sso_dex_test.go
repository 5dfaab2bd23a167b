//go:build system && clients

package test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"hive/internal/pki/pkitest"
)

// dex is Dex in front of OpenLDAP, with the configuration from docs/operate/sign-in.md.
type dex struct {
	t          *testing.T
	issuer, ca string
	stop       func()
}

func startDex(t *testing.T, ip string) dex {
	ca, dir := pkitest.CA(t, nil, "Company Root"), shortDir(t)
	cert := ca.Issue(t, 1, ip)
	for name, content := range map[string]string{"tls.crt": cert.PEM, "tls.key": cert.KeyPEM, "ldap-ca.pem": ca.PEM} {
		must(t, os.WriteFile(dir+"/"+name, []byte(content), 0o600))
	}
	slapd := fileWith(t, strings.ReplaceAll(contentOf(t, "testdata/ldap/slapd.conf"), "$DIR", dir))
	_, err := command(t, nil, "/usr/sbin/slapadd", "-f", slapd, "-l", "testdata/ldap/directory.ldif")
	must(t, err)
	runServer(t, nil, "/usr/sbin/slapd", "-d", "0", "-f", slapd, "-h", "ldaps://"+ip+":636")
	waitFor(t, "slapd", func() error {
		conn, err := net.Dial("tcp", ip+":636")
		if err != nil {
			return err
		}
		return conn.Close()
	})

	// With its in-memory storage, Dex deadlocks when it refreshes a token.
	etcd := "http://" + ip + ":2379"
	runServer(t, nil, "etcd", "--data-dir", dir+"/etcd", "--listen-peer-urls", "http://"+ip+":2380",
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd)
	awaitPage(t, http.DefaultClient, etcd+"/health")

	_, config, _ := strings.Cut(contentOf(t, "../docs/operate/sign-in.md"), "```yaml\n")
	config, _, _ = strings.Cut(config, "```")
	config = regexp.MustCompile(`\w+\.example\.com|0\.0\.0\.0|127\.0\.0\.1`).ReplaceAllString(config, ip)
	d := dex{t: t, issuer: "https://" + ip, ca: ca.PEM}
	d.stop = runServer(t, []string{"HIVE_CLIENT_SECRET=client-secret", "LDAP_PASSWORD=password"},
		"../.tools/dex/dex", "serve", fileWith(t, strings.ReplaceAll(config, "/etc/dex", dir)))
	awaitPage(t, cookieClient(t, d.ca), d.issuer+"/healthz")
	return d
}

// login runs `hive login`, and signs in at the URL that it prints.
func (d dex) login(w workstation, user string, args ...string) (string, error) {
	cmd := exec.CommandContext(soon(d.t), program(d.t), append([]string{"login"}, args...)...)
	cmd.Env = w.env()
	pipe, err := cmd.StdoutPipe()
	must(d.t, err)
	cmd.Stderr = cmd.Stdout
	must(d.t, cmd.Start())
	var out strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(pipe, &out)); lines.Scan(); {
		if link := strings.TrimSpace(lines.Text()); strings.HasPrefix(link, d.issuer+"/") {
			d.signIn(link, user)
		}
	}
	if err := cmd.Wait(); err != nil {
		return out.String(), fmt.Errorf("%w: %s", err, &out)
	}
	return out.String(), nil
}

func (d dex) signIn(link, user string) {
	browser := cookieClient(d.t, d.ca)
	arrive := func(resp *http.Response, err error) *url.URL {
		must(d.t, err)
		defer resp.Body.Close()
		if page, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			d.t.Fatalf("%s: %s, %v\n%s", resp.Request.URL, resp.Status, err, page)
		}
		return resp.Request.URL
	}
	page := arrive(browser.Get(link))
	if page.Query().Has("user_code") {
		page = arrive(browser.PostForm(d.issuer+"/device/auth/verify_code", page.Query()))
	}
	arrive(browser.PostForm(page.String(), url.Values{"login": {user}, "password": {"password"}}))
}

// expireSession makes the cached credentials of the profile look expired.
func (w workstation) expireSession() {
	path := w.home + "/.aws/hive/hive.json"
	old := regexp.MustCompile(`"Expiration":"[-\d]+`).ReplaceAllString(contentOf(w.t, path), `"Expiration":"2001-01-01`)
	must(w.t, os.WriteFile(path, []byte(old), 0o600))
}

// wantIdentity runs the current aws CLI, boto3 and the SDK for Go at once, with nothing but the profile's name.
func (w workstation) wantIdentity(arn string) {
	const bin = "../.tools/matrix/bin/"
	var clients sync.WaitGroup
	check := func(want string, env []string, argv ...string) {
		clients.Go(func() {
			if out, err := w.run(env, argv...); err != nil || !strings.Contains(out, want) {
				w.t.Errorf("%s: want %s: %v\n%s", argv[0], want, err, out)
			}
		})
	}
	check(arn, nil, bin+"aws", "--profile", "hive", "sts", "get-caller-identity")
	check(arn, nil, bin+"python", "-c",
		"import boto3; print(boto3.Session(profile_name='hive').client('sts').get_caller_identity())")
	check("IMAGE", []string{"AWS_PROFILE=hive"}, program(w.t), "image", "list")
	clients.Wait()
}

//hive:test clients 6m dex
func TestSingleSignOnWithDexAndLDAP(t *testing.T) {
	c, w := form(t, 1), newWorkstation(t)
	n := c.Nodes[0]
	op, provider := operatorAt{t, n}, startDex(t, n.IP)
	op.run("sso configure --client-id hive --cli-client-id hive-cli --issuer " + provider.issuer +
		" --ca-file " + fileWith(t, provider.ca) + " --client-secret-file " + fileWith(t, "client-secret\n"))
	op.run("account create research")
	op.run("sso map cloud-admins Admin --policy AdministratorAccess")
	op.run("sso map scientists Reader --policy ReadOnlyAccess --account research")

	_, err := w.login(root(c), httpsEndpoint(n), "--ca-fingerprint", fingerprintOfCA(t, n))
	must(t, err)
	w.wantIdentity(":root")
	before := w.files()
	for user, reason := range map[string]string{"cy": "No role is mapped", "ann": "--role"} {
		out, err := provider.login(w, user, "--sso")
		refused(t, out, err, reason)
	}
	if w.files() != before {
		t.Error("a failed sign-in changed the files")
	}
	_, err = provider.login(w, "ann", "--sso", "--role", "Admin")
	must(t, err)
	for range 2 { // the second refresh needs the token from the first
		w.expireSession()
		w.wantIdentity("assumed-role/Admin/ann@hive.test")
	}
	_, err = provider.login(w, "bob", "--use-device-code")
	must(t, err)
	w.expireSession()
	w.wantIdentity("assumed-role/Reader/bob@hive.test")

	t.Run("console", func(t *testing.T) { signInWithChromium(t, n.IP) })
	op.run("audit tail --once --output json --account research", "AssumeRoleWithWebIdentity", "bob@hive.test")

	wantRefusal := func(reason string) {
		t.Helper()
		out, err := w.run([]string{"AWS_PROFILE=hive"}, program(t), "image", "list")
		refused(t, out, err, reason, "hive login")
	}
	op.run("sso unmap scientists Reader --account research")
	w.expireSession()
	wantRefusal("AccessDenied")
	provider.stop()
	wantRefusal("cannot reach the identity provider")
	_, err = w.run(nil, program(t), "sso", "logout")
	must(t, err)
	wantRefusal("no single sign-on session")
}

func signInWithChromium(t *testing.T, ip string) {
	browser, err := command(t, nil, "../node/console/browser.sh")
	must(t, err)
	_, err = command(t, nil, "../node/console/tests.sh")
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "node", "out/sso.js")
	cmd.Dir = "../node/console/web"
	cmd.Env = append(os.Environ(), "HIVE_CONSOLE=https://"+ip+":9443/", "HIVE_CHROMIUM="+strings.TrimSpace(browser))
	out, err := unawareOfNetworks(cmd)
	t.Logf("%s", out)
	must(t, err)
}
