package imagecatalog

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestEveryEntryIsComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, e := range Builtin() {
		url := e.URL("", e.File)
		if strings.Contains(fmt.Sprint(url, e.Title, e.Checksums, e.ImageName, e.Parameters), "{") || seen[url] ||
			!strings.HasPrefix(url, "https://") || len(e.OwnerID) != 12 || e.User == "" || e.RootDevice == "" {
			t.Errorf("%+v", e)
		}
		seen[url] = true
	}
}

func TestChecksumFilesOfEveryPublisher(t *testing.T) {
	// The files have the publishers' formats and made-up digests: @ is the right one, and ! a wrong one.
	digests := strings.NewReplacer("@", strings.Repeat("a", 64), "!", strings.Repeat("b", 64))
	for _, c := range []struct{ reference, file, name string }{
		{"alpine:3.24", "@@\n", "alpine-3.24.3-aarch64-uefi-cloudinit-r0"},
		{"amazonlinux:2023", "@  al2023-kvm-2023.6.20250303.0-kernel-6.1-arm64.xfs.gpt.qcow2\n",
			"al2023-ami-2023.6.20250303.0-kernel-6.1-arm64"},
		{"debian:12", "!!  debian-12-generic-arm64.raw\n@@  debian-12-generic-arm64.qcow2\n", "debian-12-arm64-19700101-0"},
		{"fedora:44", `-----BEGIN PGP SIGNED MESSAGE-----
Hash: SHA256

# Fedora-Cloud-Base-Generic-44-1.7.aarch64.qcow2: 1 bytes
SHA256 (Fedora-Cloud-Base-Generic-44-1.7.aarch64.qcow2) = @
-----BEGIN PGP SIGNATURE-----`, "Fedora-Cloud-Base-AmazonEC2.aarch64-44-1.7"},
		{"freebsd:15.1", "SHA256 (FreeBSD-15.1-RELEASE-arm64-aarch64-BASIC-CLOUDINIT-ufs.qcow2.xz) = @\n",
			"FreeBSD 15.1-RELEASE-arm64 base UFS"},
		{"rocky:9", `SHA256 (Rocky-9-GenericCloud-Base-9.10-20270501.0.aarch64.qcow2) = @
SHA256 (Rocky-9-GenericCloud-Base-9.9-20261101.0.aarch64.qcow2) = !
SHA256 (Rocky-9-GenericCloud-Base-99/../1.aarch64.qcow2) = !`, "Rocky-9-EC2-Base-9.10-20270501.0.aarch64"},
		{"ubuntu:24.04", "\ufeff@ *ubuntu-24.04-server-cloudimg-arm64.img\r\n",
			"ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-19700101"},
	} {
		e, err := Builtin().Find(c.reference, "arm64")
		if err != nil {
			t.Fatal(err)
		}
		got, err := e.Latest([]byte(digests.Replace(c.file)), time.Unix(0, 0))
		if err != nil || got.ImageName != c.name || !strings.HasSuffix(string(got.Checksum), "aaaa") {
			t.Errorf("%s: %+v, %v", c.reference, got, err)
		}
		if got, err := e.Latest([]byte("<html>Sign in</html>"), time.Unix(0, 0)); err == nil {
			t.Errorf("%s: a web page gave %+v", c.reference, got)
		}
	}
}

func TestAnAddedReleaseFollowsItsDistribution(t *testing.T) {
	catalog, err := Builtin().With("debian:14", []string{"codename=forky"})
	e, missing := catalog.Find("debian:14", "arm64")
	const want = "https://cloud.debian.org/images/cloud/forky/latest/debian-14-generic-arm64.qcow2"
	if err != nil || missing != nil || e.URL("", e.File) != want || !e.Added {
		t.Errorf("%+v, %v, %v", e, err, missing)
	}
	if catalog, err = Builtin().With("alpine:3.24", []string{"release=3.24.9"}); err != nil || len(catalog) != len(Builtin()) {
		t.Errorf("a replaced release: %d entries, %v", len(catalog), err)
	}
	for _, bad := range []string{
		"debian", "plan9:4", "rocky:../x", "debian:14", "debian:14 codename", "debian:14 codename=a/b", "rocky:11 a=b",
		"rocky:11 version=12", "debian:14 codename=a codename=b",
	} {
		words := strings.Fields(bad)
		if _, err := Builtin().With(words[0], words[1:]); err == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}
