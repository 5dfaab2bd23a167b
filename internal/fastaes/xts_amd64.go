//go:build !purego

package fastaes

import (
	"crypto/fips140"

	"golang.org/x/sys/cpu"
)

// n is a multiple of SectorSize, and both schedules have 14 rounds.

//go:noescape
func xtsEncrypt(data, tweak *schedule, dst, src *byte, n int, first uint64)

//go:noescape
func xtsDecrypt(data, tweak *schedule, dst, src *byte, n int, first uint64)

// xtsKernels returns those in assembly, or nil if the processor has no instructions for AES.
func xtsKernels(key []byte) (encrypt, decrypt xtsKernel) {
	if !cpu.X86.HasAES || fips140.Enabled() {
		return nil, nil
	}
	data, tweak := expand(key[:xtsKeySize/2]), expand(key[xtsKeySize/2:])
	inverse := data.inverse()
	return func(dst, src []byte, first uint64) { xtsEncrypt(&data, &tweak, &dst[0], &src[0], len(src), first) },
		func(dst, src []byte, first uint64) { xtsDecrypt(&inverse, &tweak, &dst[0], &src[0], len(src), first) }
}
