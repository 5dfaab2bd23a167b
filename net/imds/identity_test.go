package imds_test

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"hive/net/imds"
)

func certificate(t *testing.T, key crypto.Signer) *x509.Certificate {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(7), Subject: pkix.Name{CommonName: "hive"}, NotAfter: time.Now().Add(time.Hour)}
	raw, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(raw)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

// openssl verifies a signature as AWS's documentation describes: the lines are wrapped as PEM, and the signer's
// certificate is given.
func openssl(t *testing.T, cert *x509.Certificate, message, document string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"message": "-----BEGIN PKCS7-----\n" + message + "\n-----END PKCS7-----\n",
		"cert":    string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "openssl", "smime", "-verify", "-in", "message", "-inform", "PEM",
		"-certfile", "cert", "-nointern", "-noverify", "-binary", "-out", "document")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v: %s", err, out)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "document")); err != nil || string(got) != document {
		t.Errorf("the message has %q, want %q (%v)", got, document, err)
	}
}

func TestASignerThatCannotSignIsRefused(t *testing.T) {
	r := newRig(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	r.cfg.Signer = func() (crypto.Signer, *x509.Certificate) { return key, nil }
	if _, err := imds.New(r.cfg); err == nil {
		t.Error("a signer without its certificate was taken")
	}
	r = newRig(t)
	r.cfg.Keys = keys("short")
	if _, err := imds.New(r.cfg); err == nil {
		t.Error("a short key was taken")
	}
}
