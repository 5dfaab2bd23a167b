//go:build system

package test

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"testing"
	"time"

	"hive/test/rig"
)

// endless returns a body of size bytes that is generated while it is read. It is the same in every call.
func endless(t *testing.T, size int64) io.Reader {
	block, err := aes.NewCipher(make([]byte, aes.BlockSize))
	must(t, err)
	zeros, err := os.Open("/dev/zero")
	must(t, err)
	t.Cleanup(func() { must(t, zeros.Close()) })
	return io.LimitReader(cipher.StreamReader{S: cipher.NewCTR(block, make([]byte, aes.BlockSize)), R: zeros}, size)
}

// bigSize returns the size of the object in TestABigObjectTakesBoundedMemory: HIVE_TEST_BIG bytes, or 5 GiB.
func bigSize(t *testing.T) int64 {
	t.Helper()
	text := os.Getenv("HIVE_TEST_BIG")
	if text == "" {
		return 5 << 30
	}
	size, err := strconv.ParseInt(text, 10, 64)
	must(t, err)
	return size
}

func TestABigObjectTakesBoundedMemory(t *testing.T) {
	c := form(t, 3)
	k, size := root(c), bigSize(t)
	bucket(t, s3Client(c.Nodes[0], k), "big")
	idle := map[*rig.Node]int64{}
	for _, n := range c.Nodes {
		must(t, n.ResetPeak())
		rss, err := n.Memory("VmRSS")
		must(t, err)
		idle[n] = rss
	}
	sum := md5.New()
	body := io.TeeReader(endless(t, size), sum)
	resp, err := upload(t, c.Nodes[0], k, "big", "object", body, size)
	must(t, err)
	must(t, resp.Body.Close())
	want := fmt.Sprintf(`"%x"`, sum.Sum(nil))
	if resp.StatusCode != 200 || resp.Header.Get("ETag") != want {
		t.Fatalf("PUT of %d bytes: %s, ETag %s, want %s", size, resp.Status, resp.Header.Get("ETag"), want)
	}
	downloadEquals(t, c.Nodes[1], k, "big/object", endless(t, size))
	must(t, c.Nodes[2].Kill()) // half of the stripes must now be reconstructed
	must(t, c.Ready(soon(t)))
	downloadEquals(t, c.Nodes[1], k, "big/object", endless(t, size))
	for _, n := range c.Nodes[:2] {
		peak, err := n.Memory("VmHWM")
		must(t, err)
		grown := (peak - idle[n]) >> 20
		t.Logf("%s: idle %d MiB, at most %d MiB more", n.Name, idle[n]>>20, grown)
		if grown >= 256 {
			t.Errorf("%s took %d MiB more than idle, less than 256 is right", n.Name, grown)
		}
	}
	t.Parallel() // the scrub at the end reads slowly, and needs no memory for itself
	must(t, c.StartAll(soon(t)))
}

// downloadEquals compares an object with want, without storing it.
func downloadEquals(t *testing.T, n *rig.Node, k key, path string, want io.Reader) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", n.Endpoint()+"/"+path, nil)
	must(t, err)
	signHTTP(t, req, k)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	must(t, err)
	defer resp.Body.Close()
	if resp.StatusCode != 200 {
		t.Fatalf("GET: %s", resp.Status)
	}
	got, wanted := make([]byte, 256<<10), make([]byte, 256<<10)
	for at := int64(0); ; at += int64(len(got)) {
		n, err := io.ReadFull(resp.Body, got)
		m, end := io.ReadFull(want, wanted)
		if !errors.Is(err, end) || !bytes.Equal(got[:n], wanted[:m]) {
			t.Fatalf("GET: the body differs after %d bytes: %v", at, err)
		}
		if end != nil {
			return
		}
	}
}
