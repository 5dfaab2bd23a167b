package pki_test

import (
	"bytes"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"hive/internal/pki"
	"hive/internal/pki/pkitest"
)

func TestVerify(t *testing.T) {
	root := pkitest.CA(t, nil, "root")
	ca := pkitest.CA(t, root, "intermediate")
	leaf, other, old := ca.Issue(t, 9, "cloud.test"), ca.Issue(t, 9, "*.cloud.test"), ca.Issue(t, -1, "cloud.test")
	cas, key := ca.PEM+root.PEM, leaf.KeyPEM
	pasted := strings.ReplaceAll(strings.TrimSpace(key)+leaf.PEM+cas, "\n", "\r\n  ")
	for name, b := range map[string]pki.Bundle{
		"full chain": {Chain: leaf.PEM + ca.PEM, Key: key, CA: root.PEM},
		"CA bundle":  {Chain: leaf.PEM, Key: key, CA: cas},
		"reversed":   {Chain: root.PEM + ca.PEM + leaf.PEM, Key: key},
		"pasted":     {Chain: pasted, Key: pasted},
	} {
		v, err := b.Verify("cloud.test", time.Now())
		if err != nil || !reflect.DeepEqual(v.Chain, [][]byte{leaf.Raw, ca.Raw}) || !bytes.Equal(v.Root, root.Raw) {
			t.Errorf("%s: %d certificates, %v", name, len(v.Chain), err)
		}
	}
	for want, b := range map[string]pki.Bundle{
		"does not match":           {Chain: leaf.PEM + cas, Key: other.KeyPEM},
		"does not cover":           {Chain: other.PEM + cas, Key: other.KeyPEM},
		"expired":                  {Chain: old.PEM + cas, Key: old.KeyPEM},
		"include the intermediate": {Chain: leaf.PEM, Key: key, CA: root.PEM},
		"specify a private root":   {Chain: leaf.PEM + ca.PEM, Key: key},
		"truncated":                {Chain: leaf.PEM + ca.PEM[:200], Key: key},
		"convert DER":              {Chain: string(leaf.Raw), Key: key},
		"no PEM private key":       {Chain: leaf.PEM, Key: leaf.PEM},
		"encrypted":                {Chain: leaf.PEM, Key: strings.ReplaceAll(key, "PRIVATE", "ENCRYPTED PRIVATE")},
		"larger than":              {Chain: strings.Repeat(leaf.PEM, 200), Key: key},
	} {
		if _, err := b.Verify("cloud.test", time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := (pki.Bundle{Chain: leaf.PEM + cas, Key: key}).Verify("cloud.test", leaf.NotBefore.Add(-1)); err == nil {
		t.Error("a certificate was accepted before it is valid")
	}
	block, _ := pem.Decode([]byte(root.PEM))
	withPurposes := func(tag string) string { // a list with serverAuth
		purposes := "\x30\x0c" + tag + "\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x01"
		return string(pem.EncodeToMemory(&pem.Block{Type: "TRUSTED CERTIFICATE", Bytes: []byte(string(block.Bytes) + purposes)}))
	}
	for text, copies := range map[string]int{
		strings.Repeat(root.PEM, 400): 400, withPurposes("\x30") + root.PEM: 2, withPurposes("\xa0") + root.PEM: 1,
		strings.ReplaceAll(root.PEM, "\n", " "): 1, strconv.Quote(root.PEM): 1,
	} {
		if cleaned, err := pki.CleanCAs(text); err != nil || cleaned != strings.Repeat(root.PEM, copies) {
			t.Errorf("CleanCAs(%.50q): %d bytes, %v; want %d certificates", text, len(cleaned), err, copies)
		}
	}
	if cleaned, err := pki.CleanCAs(root.KeyPEM + root.PEM); err != nil || cleaned != root.PEM {
		t.Errorf("CleanCAs: %q, %v", cleaned, err)
	}
}

func TestClientRefusesPlainHTTPAndLargeResponses(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/redirect" {
			http.Redirect(w, r, "http://"+r.Host, http.StatusFound)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(make([]byte, 2<<20)))
	}))
	defer server.Close()
	client := pki.Client(pki.Encode(server.Certificate().Raw))
	if _, err := client.Get(server.URL + "/redirect"); err == nil || !strings.Contains(err.Error(), "https URL") {
		t.Errorf("a redirect to HTTP: %v", err)
	}
	resp, err := client.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if n, err := io.Copy(io.Discard, resp.Body); err == nil {
		t.Errorf("read %d bytes", n)
	}
}
