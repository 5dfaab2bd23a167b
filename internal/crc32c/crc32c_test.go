package crc32c

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b) // it never fails
	return b
}

func TestSumsAreThoseOfTheStandardLibrary(t *testing.T) {
	const most = 1<<20 + 77
	sizes := []int{64<<10 - 1, 64 << 10, most - 64}
	for n := range 5000 {
		sizes = append(sizes, n)
	}
	for _, all := range [][]byte{noise(most), make([]byte, most), bytes.Repeat([]byte{0xff}, most)} {
		for i, n := range sizes {
			b := all[i%61:][:n]
			if got, want := Sum(b), crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)); got != want {
				t.Fatalf("%d bytes from %d on: %08x, want %08x", n, i%61, got, want)
			}
		}
	}
}

// The blocks come from the processor's cache if the ring is small, and from memory if it is large.
func BenchmarkSum(b *testing.B) {
	const block = 64 << 10
	for _, ring := range []int{block, 256 << 20} {
		all := noise(ring)
		for i, sum := range []func([]byte) uint32{func(p []byte) uint32 { return crc32.Checksum(p, table) }, Sum} {
			b.Run(fmt.Sprintf("%d/%s", ring, []string{"standard", "crc32c"}[i]), func(b *testing.B) {
				b.SetBytes(block)
				for at := 0; b.Loop(); at = (at + 97*block) % ring {
					sum(all[at : at+block])
				}
			})
		}
	}
}
