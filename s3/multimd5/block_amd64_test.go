//go:build !purego

package multimd5

import (
	"bytes"
	"crypto/md5"
	"slices"
	"testing"
)

// FuzzKernels calls each assembly kernel directly, with a different message in each lane.
func FuzzKernels(f *testing.F) {
	if len(kernels()) == 0 {
		f.Skip("NOT RUN: this CPU lacks AVX2")
	}
	for i := range lanes {
		f.Add(noise(100*i*i), uint8(i))
	}
	f.Fuzz(func(t *testing.T, data []byte, count uint8) {
		data = slices.Concat(data, noise(md5.BlockSize+lanes))
		n := (len(data) - lanes) &^ (md5.BlockSize - 1)
		check := func(k kernel, taken []lane) {
			for i := range taken {
				taken[i] = lane{&Digest{state: newState()}, data[i:][:n]}
			}
			k.hash(taken, n)
			k.hash(taken, n) // now each lane also starts from a different state
			for i, l := range taken {
				if got, want := l.of.state.sum(), md5.Sum(bytes.Repeat(l.blocks, 2)); !bytes.Equal(got, want[:]) {
					t.Errorf("lane %d of %d: %x, want %x", i, len(taken), got, want)
				}
			}
		}
		for _, k := range kernels() {
			check(k, make([]lane, 1+count%lanes))
		}
		if k := singleKernel(); k != nil {
			check(k, make([]lane, 1))
		}
	})
}
