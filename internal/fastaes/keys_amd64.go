//go:build !purego

package fastaes

import (
	"crypto/aes"
	"encoding/binary"
	"math/bits"
)

// schedule has the round keys of a key. The assembly depends on the order of the fields.
type schedule struct {
	keys   [15][aes.BlockSize]byte
	rounds int
}

// subWord applies the S-box to each byte. It uses an instruction, because the time of a lookup in a table would tell of the key.
func subWord(w uint32) uint32

//go:noescape
func invMixColumns(dst, src *[aes.BlockSize]byte)

// expand computes the schedule for encryption (FIPS 197, 5.2). key has 16, 24 or 32 bytes.
func expand(key []byte) (s schedule) {
	le, n := binary.LittleEndian, len(key)/4
	s.rounds = n + 6
	word := func(i int) []byte { return s.keys[i/4][i%4*4:] }
	for i := range n {
		copy(word(i), key[4*i:4*i+4])
	}
	for i, constant := n, uint32(1); i < 4*(s.rounds+1); i++ {
		w := le.Uint32(word(i - 1))
		if i%n == 0 {
			w = bits.RotateLeft32(subWord(w), -8) ^ constant
			constant = constant<<1 ^ constant>>7*0x11b
		} else if n == 8 && i%n == 4 {
			w = subWord(w)
		}
		le.PutUint32(word(i), w^le.Uint32(word(i-n)))
	}
	return s
}

// inverse returns the schedule for decryption (FIPS 197, 5.3.5).
func (s *schedule) inverse() schedule {
	out := schedule{rounds: s.rounds}
	out.keys[0], out.keys[s.rounds] = s.keys[s.rounds], s.keys[0]
	for i := 1; i < s.rounds; i++ {
		invMixColumns(&out.keys[i], &s.keys[s.rounds-i])
	}
	return out
}
