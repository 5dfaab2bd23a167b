// Package crc32c computes the checksum of blocks of data. The result is that of hash/crc32 with Castagnoli's polynomial, which takes 24
// bytes at a time. With AVX-512 this package takes 256.
package crc32c

import "hash/crc32"

var table = crc32.MakeTable(crc32.Castagnoli)

// Sum returns the CRC32C of b.
func Sum(b []byte) uint32 {
	sum, rest := begin(b)
	return crc32.Update(sum, table, rest)
}
