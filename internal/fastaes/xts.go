// Package fastaes implements AES-256-XTS for volumes. On amd64 it encrypts eight blocks at a time with AES-NI, where
// golang.org/x/crypto/xts encrypts one. That more than halves the CPU time of a write to an encrypted volume. No branch
// or address in the assembly depends on keys or data.
//
// Other CPUs, FIPS 140 mode and the build tag purego use golang.org/x/crypto/xts.
package fastaes

import (
	"crypto/aes"
	"fmt"
	"unsafe"

	"golang.org/x/crypto/xts"
)

// SectorSize is the size of XTS's data units.
const SectorSize = 512

const xtsKeySize = 64

// XTS encrypts and decrypts sectors with AES-256 in XTS mode (IEEE 1619). The tweak is the number of the sector.
type XTS struct{ encrypt, decrypt xtsKernel }

// xtsKernel works on one sector or more. dst is as long as src.
type xtsKernel func(dst, src []byte, first uint64)

// NewXTS returns the cipher for a key whose first half is for the data, and its second for the tweaks.
func NewXTS(key []byte) (*XTS, error) {
	if len(key) != xtsKeySize {
		return nil, fmt.Errorf("a key of %d bytes for XTS, not %d", len(key), xtsKeySize)
	}
	if encrypt, decrypt := xtsKernels(key); encrypt != nil {
		return &XTS{encrypt, decrypt}, nil
	}
	return portableXTS(key)
}

// Encrypt encrypts whole sectors from src to dst, which may be the same. first is the number of the first sector.
func (x *XTS) Encrypt(dst, src []byte, first uint64) { x.encrypt.run(dst, src, first) }

// Decrypt is the inverse of Encrypt.
func (x *XTS) Decrypt(dst, src []byte, first uint64) { x.decrypt.run(dst, src, first) }

func (k xtsKernel) run(dst, src []byte, first uint64) {
	if len(src)%SectorSize != 0 || len(dst) < len(src) || inexactOverlap(dst[:len(src)], src) {
		panic("fastaes: XTS needs whole sectors, and room for them that is the input's or does not overlap it")
	}
	if len(src) > 0 {
		k(dst[:len(src)], src, first)
	}
}

// inexactOverlap reports whether a and b share memory at different offsets. The cipher would overwrite its input.
func inexactOverlap(a, b []byte) bool {
	if len(a) == 0 || len(b) == 0 {
		return false
	}
	x, y := uintptr(unsafe.Pointer(&a[0])), uintptr(unsafe.Pointer(&b[0]))
	return x != y && x < y+uintptr(len(b)) && y < x+uintptr(len(a))
}

func portableXTS(key []byte) (*XTS, error) {
	c, err := xts.NewCipher(aes.NewCipher, key)
	if err != nil {
		return nil, err
	}
	return &XTS{eachSector(c.Encrypt), eachSector(c.Decrypt)}, nil
}

func eachSector(crypt func(dst, src []byte, sector uint64)) xtsKernel {
	return func(dst, src []byte, sector uint64) {
		for at := 0; at < len(src); at, sector = at+SectorSize, sector+1 {
			crypt(dst[at:at+SectorSize], src[at:at+SectorSize], sector)
		}
	}
}
