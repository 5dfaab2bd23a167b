package ebs

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"
	"errors"
)

// sectors encrypts and decrypts the sectors of a volume with AES-256 in XTS mode (IEEE 1619). The tweak is the number of
// the sector in the volume. So a sector has the same ciphertext in the log and in a chunk, and any range of sectors can
// be read alone. A nil *sectors belongs to a volume that is not encrypted, and changes nothing.
//
// The result is that of golang.org/x/crypto/xts, which works byte by byte around each block of AES and takes three
// times as long.
type sectors struct{ data, tweak cipher.Block }

// newSectors returns the cipher for a key whose first half is for the data, and its second for the tweaks.
func newSectors(key []byte) (*sectors, error) {
	data, err := aes.NewCipher(key[:len(key)/2])
	tweak, other := aes.NewCipher(key[len(key)/2:])
	return &sectors{data, tweak}, errors.Join(err, other)
}

// seal encrypts whole sectors from src to dst, which may be the same. first is the number of the first sector.
func (s *sectors) seal(dst, src []byte, first int64) {
	if s != nil {
		s.crypt(dst, src, first, s.data.Encrypt)
	}
}

// open decrypts whole sectors in place.
func (s *sectors) open(p []byte, first int64) {
	if s != nil {
		s.crypt(p, p, first, s.data.Decrypt)
	}
}

// crypt takes each step for a whole sector, so that the processor works on several of its blocks at once.
func (s *sectors) crypt(dst, src []byte, first int64, block func(dst, src []byte)) {
	mask := new([sectorSize]byte)
	for n := 0; n < len(src); n, first = n+sectorSize, first+1 {
		s.tweaks(mask, first)
		out := dst[n : n+sectorSize]
		subtle.XORBytes(out, src[n:n+sectorSize], mask[:])
		for i := 0; i < sectorSize; i += aes.BlockSize {
			b := out[i : i+aes.BlockSize]
			block(b, b)
		}
		subtle.XORBytes(out, out, mask[:])
	}
}

// tweaks computes those of all blocks of a sector. Each is the one before it times x in GF(2^128).
func (s *sectors) tweaks(out *[sectorSize]byte, sector int64) {
	le := binary.LittleEndian
	le.PutUint64(out[:], uint64(sector))
	le.PutUint64(out[8:], 0)
	s.tweak.Encrypt(out[:], out[:])
	low, high := le.Uint64(out[:]), le.Uint64(out[8:])
	for i := aes.BlockSize; i < sectorSize; i += aes.BlockSize {
		low, high = low<<1^0x87&-(high>>63), high<<1|low>>63 // without a branch, whose time would tell of the key
		le.PutUint64(out[i:], low)
		le.PutUint64(out[i+8:], high)
	}
}

// zeros reports whether encrypted sectors have only zeros in the clear. It stops at the first one that has not.
func (s *sectors) zeros(p []byte, first int64) bool {
	if s == nil {
		return allZero(p)
	}
	sector := make([]byte, sectorSize)
	for ; len(p) > 0; p, first = p[sectorSize:], first+1 {
		if s.crypt(sector, p[:sectorSize], first, s.data.Decrypt); !allZero(sector) {
			return false
		}
	}
	return true
}
