// Package fastaes has the two modes of AES that bulk data passes through, with assembly for amd64: GCM between nodes and for objects,
// and XTS for volumes. The results are those of crypto/cipher and golang.org/x/crypto/xts. The first of these does not use the
// 512-bit instructions for AES, and the second encrypts one block at a time.
//
// No branch and no address depends on a key or on data. In FIPS 140 mode the assembly is not used.
package fastaes

import "unsafe"

// shifted reports whether a and b share memory without beginning at the same byte. A cipher would then overwrite its input.
func shifted(a, b []byte) bool {
	if len(a) == 0 || len(b) == 0 {
		return false
	}
	x, y := uintptr(unsafe.Pointer(&a[0])), uintptr(unsafe.Pointer(&b[0]))
	return x != y && x < y+uintptr(len(b)) && y < x+uintptr(len(a))
}
