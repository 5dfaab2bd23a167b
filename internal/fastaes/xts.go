package fastaes

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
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
	if len(src)%SectorSize != 0 || len(dst) < len(src) || shifted(dst[:len(src)], src) {
		panic("fastaes: XTS needs whole sectors, and room for them that is the input's or does not overlap it")
	}
	if len(src) > 0 {
		k(dst[:len(src)], src, first)
	}
}

func portableXTS(key []byte) (*XTS, error) {
	data, err := aes.NewCipher(key[:xtsKeySize/2])
	if err != nil {
		return nil, err
	}
	tweak, err := aes.NewCipher(key[xtsKeySize/2:])
	return &XTS{portableKernel(tweak, data.Encrypt), portableKernel(tweak, data.Decrypt)}, err
}

// portableKernel takes each step for a whole sector, so that the processor works on several of its blocks at once.
func portableKernel(tweak cipher.Block, crypt func(dst, src []byte)) xtsKernel {
	return func(dst, src []byte, first uint64) {
		mask := new([SectorSize]byte)
		for n := 0; n < len(src); n, first = n+SectorSize, first+1 {
			tweaks(mask, tweak, first)
			out := dst[n : n+SectorSize]
			subtle.XORBytes(out, src[n:n+SectorSize], mask[:])
			for i := 0; i < SectorSize; i += aes.BlockSize {
				b := out[i : i+aes.BlockSize]
				crypt(b, b)
			}
			subtle.XORBytes(out, out, mask[:])
		}
	}
}

// tweaks computes those of all blocks of a sector. Each is the one before it times x in GF(2^128).
func tweaks(out *[SectorSize]byte, key cipher.Block, sector uint64) {
	le := binary.LittleEndian
	le.PutUint64(out[:], sector)
	le.PutUint64(out[8:], 0)
	key.Encrypt(out[:], out[:])
	low, high := le.Uint64(out[:]), le.Uint64(out[8:])
	for i := aes.BlockSize; i < SectorSize; i += aes.BlockSize {
		low, high = low<<1^0x87&-(high>>63), high<<1|low>>63 // without a branch, whose time would tell of the key
		le.PutUint64(out[i:], low)
		le.PutUint64(out[i+8:], high)
	}
}
