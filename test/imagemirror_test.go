//go:build system

package test

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"hive/test/rig"
)

// Paths of images on a mirror.
const (
	mirroredDebian = "cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2"
	mirroredUbuntu = "cloud-images.ubuntu.com/releases/noble/release/ubuntu-24.04-server-cloudimg-amd64.img"
)

// serveImageMirror serves a disk file of any format as debian:12 and ubuntu:24.04 for x86_64 until the test ends, and
// returns the mirror's URL. A nil listener means a port on the loopback interface.
func serveImageMirror(t *testing.T, l net.Listener, disk string) string {
	t.Helper()
	dir := t.TempDir()
	fillImageMirror(t, dir, disk)
	server := httptest.NewUnstartedServer(http.FileServer(http.Dir(dir)))
	if l != nil {
		must(t, server.Listener.Close())
		server.Listener = l
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// useEmptyImageMirror sets images.mirror to a mirror of a QCOW2 disk without an operating system.
func useEmptyImageMirror(t *testing.T, n *rig.Node) (disk, mirror string) {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, dir+"/raw", emptyDisk())
	sh(t, dir, "qemu-img convert -f raw -O qcow2 raw disk")
	mirror = serveImageMirror(t, nil, dir+"/disk")
	must(t, second(hive(t, "cluster", "settings", "images.mirror="+mirror, "--hive-dir", n.Dir)))
	return dir + "/disk", mirror
}

// fillImageMirror writes the images and their checksum files, each in its publisher's format.
func fillImageMirror(t *testing.T, dir, disk string) {
	t.Helper()
	content, err := os.ReadFile(disk)
	must(t, err)
	for _, x := range []struct{ image, sums, prefix string }{
		{mirroredDebian, "SHA512SUMS", fmt.Sprintf("%x  ", sha512.Sum512(content))},
		{mirroredUbuntu, "SHA256SUMS", fmt.Sprintf("%x *", sha256.Sum256(content))},
	} {
		parent, name := filepath.Split(filepath.Join(dir, x.image))
		must(t, os.MkdirAll(parent, 0o700))
		writeFile(t, parent+name, content)
		writeFile(t, parent+x.sums, []byte(x.prefix+name+"\n"))
	}
}
