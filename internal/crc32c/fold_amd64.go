package crc32c

import "golang.org/x/sys/cpu"

const (
	stride = 256
	// foldFrom is the shortest input that repays the last step of fold.
	foldFrom = 2 << 10
)

// fold returns the checksum of n bytes: two strides or more, and only whole ones.
//
//go:noescape
func fold(p *byte, n int) uint32

// begin returns the checksum of the first bytes, and the others.
func begin(b []byte) (sum uint32, rest []byte) {
	if len(b) < foldFrom || !cpu.X86.HasAVX512F || !cpu.X86.HasAVX512VPCLMULQDQ {
		return 0, b
	}
	n := len(b) &^ (stride - 1)
	return fold(&b[0], n), b[n:]
}
