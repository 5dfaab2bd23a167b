//go:build system

package certs

import (
	"encoding/base64"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/imds"
	"hive/node/cluster"
)

// TestOpenSSLAcceptsPushedKeys asks the metadata service, and checks its answers with openssl as AWS's package in a guest does.
func TestOpenSSLAcceptsPushedKeys(t *testing.T) {
	now, dir := time.Now(), t.TempDir()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var signer SSHSigner
	var authority *cluster.Authority
	key := func(user, name string, life time.Duration) fsm.PushedKey {
		return fsm.PushedKey{User: user, Key: "ssh-ed25519 " + name, Caller: "arn", Request: "r", Until: now.Add(life).UnixMilli()}
	}
	i := imds.Instance{Region: "eu-north-1", NICs: make([]imds.NIC, 1), Instance: fsm.Instance{ID: "i-1"}, Pushed: fsm.InstanceKeys{Keys: []fsm.PushedKey{
		key("ubuntu", "first", time.Minute), key("ubuntu", "over", 0), key("root", "over", 0), key("admin", "other", time.Minute), key("ubuntu", "second", time.Minute),
	}}}
	metadata, err := imds.New(imds.Config{
		Source: oneInstance{i}, Keys: func() ([][]byte, error) { return [][]byte{[]byte("0123456789abcdef")}, nil }, Clock: func() time.Time { return now },
		KeySigner: func() (imds.KeySigner, error) { return signer.issuedBy(authority, i.Region, now) }, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	ok(err)
	get := func(path string, want int) string {
		t.Helper()
		w := httptest.NewRecorder()
		metadata.Handler("vpc-1").ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/latest/meta-data/managed-ssh-keys/"+path, nil))
		if w.Code != want {
			t.Fatalf("%s: %d, want %d", path, w.Code, want)
		}
		return w.Body.String()
	}
	write := func(name, text string) { ok(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)) }
	decode := func(name, text string) {
		raw, err := base64.StdEncoding.DecodeString(text)
		ok(err)
		write(name, string(raw))
	}
	openssl := func(args, want string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "openssl", strings.Fields(args)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("openssl %s: %v\n%s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	for range 2 { // the second time after a rotation of the CA
		authority, err = cluster.NewAuthority("c-1", now)
		ok(err)
		leaf, ca, _ := strings.Cut(get("signer-cert/", http.StatusOK), "-----END CERTIFICATE-----\n")
		if ca != string(authority.PEM()) {
			t.Fatalf("the chain ends with %s", ca)
		}
		write("leaf", leaf+"-----END CERTIFICATE-----\n")
		write("ca", ca)
		openssl("x509 -noout -subject -in leaf", "managed-ssh-signer.eu-north-1.amazonaws.com")
		openssl("verify -x509_strict -CAfile ca leaf", "leaf: OK")
		_, fingerprint, _ := strings.Cut(strings.ReplaceAll(openssl("x509 -noout -fingerprint -sha1 -in leaf", "="), ":", ""), "=")
		if listed := get("signer-ocsp/", http.StatusOK); listed != fingerprint {
			t.Fatalf("staples %q, want %s", listed, fingerprint)
		}
		decode("staple", get("signer-ocsp/"+fingerprint, http.StatusOK))
		openssl("ocsp -no_nonce -issuer ca -cert leaf -VAfile ca -respin staple", "leaf: good")
		write("public", openssl("x509 -pubkey -noout -in leaf", "PUBLIC KEY"))
		entries := strings.Split(strings.TrimSpace(get("active-keys/ubuntu/", http.StatusOK)), "\n\n")
		if len(entries) != 2 {
			t.Fatalf("keys: %q", entries)
		}
		for n, name := range []string{"first", "second"} {
			head, signature, _ := strings.Cut(entries[n], "ssh-ed25519 "+name+"\n")
			if want := "#Timestamp=" + strconv.FormatInt(now.Unix()+60, 10) + "\n#Instance=i-1\n#Caller=arn\n#Request=r\n"; head != want {
				t.Errorf("%q, want %q", head, want)
			}
			write("signed", strings.TrimSuffix(entries[n], signature))
			decode("signature", signature)
			openssl("dgst -sha256 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:32 -verify public -signature signature signed", "Verified OK")
		}
	}
	get("active-keys/root/", http.StatusNotFound)
	now = now.Add(time.Minute)
	get("active-keys/ubuntu/", http.StatusNotFound)
}

// oneInstance is an imds.Source that maps every client to the same instance.
type oneInstance struct{ one imds.Instance }

func (i oneInstance) Instance(fsm.VPCID, netip.Addr) (imds.Instance, bool, error) {
	return i.one, true, nil
}
