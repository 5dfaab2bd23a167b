package fastaes

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/fips140"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sys/cpu"
)

const (
	// stride is how many bytes the assembly takes at once: four registers of four blocks.
	stride = 256
	// wideFrom is the shortest message for the assembly. Shorter ones do not repay the padding of their parts to whole strides.
	wideFrom = 2 << 10
	// wideUpTo keeps the counter far from its end. The standard library knows the limit of GCM.
	wideUpTo  = 1 << 30
	nonceSize = 12
	tagSize   = 16
)

var errOpen = errors.New("fastaes: message authentication failed")

type block = [aes.BlockSize]byte

// gcmKey is all that is derived from a key. The assembly depends on the order of the fields.
type gcmKey struct {
	// powers has H^16 down to H, in the form of POLYVAL (RFC 8452, appendix A), whose bits have the order that the processor multiplies in.
	powers [stride / aes.BlockSize]block
	schedule
}

// The lengths for these are multiples of stride. Each continues the GHASH in sum with the ciphertext.

//go:noescape
func gcmEncrypt(k *gcmKey, sum, counter *block, dst, src *byte, n int)

//go:noescape
func gcmDecrypt(k *gcmKey, sum, counter *block, dst, src *byte, n int)

//go:noescape
func gcmHash(k *gcmKey, sum *block, src *byte, n int)

// wideGCM is GCM (NIST SP 800-38D) with the AES and carry-less multiplication of AVX-512.
type wideGCM struct {
	cipher.AEAD                // for the messages that are not wide
	key         func() *gcmKey // derived at the first wide message
}

func widen(standard cipher.AEAD, key []byte) cipher.AEAD {
	x := &cpu.X86
	if !x.HasAES || !x.HasAVX512F || !x.HasAVX512BW || !x.HasAVX512VL || !x.HasAVX512VAES || !x.HasAVX512VPCLMULQDQ || fips140.Enabled() {
		return standard
	}
	key = bytes.Clone(key)
	return &wideGCM{standard, sync.OnceValue(func() *gcmKey { return derive(key) })}
}

func wide(nonce []byte, n int) bool { return len(nonce) == nonceSize && n >= wideFrom && n <= wideUpTo }

// Seal is that of cipher.AEAD.
func (g *wideGCM) Seal(dst, nonce, plain, additional []byte) []byte {
	n := len(plain)
	if !wide(nonce, n) {
		return g.AEAD.Seal(dst, nonce, plain, additional)
	}
	all, out := extend(dst, n+tagSize, plain)
	k, whole := g.key(), n&^(stride-1)
	var sum block
	k.hash(&sum, additional)
	gcmEncrypt(k, &sum, counterAt(nonce, 0), &out[0], &plain[0], whole)
	k.xorShort(out[whole:n], plain[whole:], counterAt(nonce, whole))
	k.hash(&sum, out[whole:n])
	k.finish(&sum, nonce, len(additional), n)
	copy(out[n:], sum[:])
	return all
}

// Open is that of cipher.AEAD.
func (g *wideGCM) Open(dst, nonce, sealed, additional []byte) ([]byte, error) {
	n := len(sealed) - tagSize
	if !wide(nonce, n) {
		return g.AEAD.Open(dst, nonce, sealed, additional)
	}
	all, out := extend(dst, n, sealed)
	k, whole := g.key(), n&^(stride-1)
	var sum block
	k.hash(&sum, additional)
	gcmDecrypt(k, &sum, counterAt(nonce, 0), &out[0], &sealed[0], whole)
	k.hash(&sum, sealed[whole:n])
	k.xorShort(out[whole:], sealed[whole:n], counterAt(nonce, whole))
	k.finish(&sum, nonce, len(additional), n)
	if subtle.ConstantTimeCompare(sum[:], sealed[n:]) != 1 {
		clear(out) // nobody may see bytes that were not authenticated
		return nil, errOpen
	}
	return all, nil
}

// extend lengthens dst by n bytes for the result of input, and returns these too.
func extend(dst []byte, n int, input []byte) (all, added []byte) {
	all = slices.Grow(dst, n)[:len(dst)+n]
	if added = all[len(dst):]; shifted(added, input) {
		panic("fastaes: input and output overlap")
	}
	return all, added
}

// counterAt returns the counter for the block at an offset of the message. The one before the first masks the tag.
func counterAt(nonce []byte, offset int) *block {
	var c block
	copy(c[:], nonce)
	binary.BigEndian.PutUint32(c[nonceSize:], uint32(2+offset/aes.BlockSize))
	return &c
}

func derive(key []byte) *gcmKey {
	k := &gcmKey{schedule: expand(key)}
	var h block
	k.xorShort(h[:], h[:], new(block))
	high, low := binary.BigEndian.Uint64(h[:]), binary.BigEndian.Uint64(h[8:])
	carry, last := -(high >> 63), len(k.powers)-1
	binary.LittleEndian.PutUint64(k.powers[last][:], low<<1^carry&1) // H times x
	binary.LittleEndian.PutUint64(k.powers[last][8:], high<<1^low>>63^carry&(0xc2<<56))
	for i := last; i > 0; i-- { // the hash of one block is its product with H
		power, next := k.powers[i], &k.powers[i-1]
		slices.Reverse(power[:])
		k.hash(next, power[:])
		slices.Reverse(next[:])
	}
	return k
}

// xorShort encrypts or decrypts up to one stride, without hashing it.
func (k *gcmKey) xorShort(dst, src []byte, counter *block) {
	if len(src) > 0 {
		var stream [stride]byte
		gcmEncrypt(k, new(block), counter, &stream[0], &stream[0], stride)
		subtle.XORBytes(dst, src, stream[:])
	}
}

// hash continues sum with p, padded to whole blocks.
func (k *gcmKey) hash(sum *block, p []byte) {
	if whole := len(p) &^ (stride - 1); whole > 0 {
		gcmHash(k, sum, &p[0], whole)
		p = p[whole:]
	}
	if len(p) == 0 {
		return
	}
	// Blocks of zeros in front change nothing while the sum is zero. So the sum moves into the first real block.
	var last [stride]byte
	rest := last[(stride-len(p))&^(aes.BlockSize-1):]
	copy(rest, p)
	subtle.XORBytes(rest, rest, sum[:])
	*sum = block{}
	gcmHash(k, sum, &last[0], stride)
}

// finish turns sum into the tag, given the lengths of the additional data and of the message.
func (k *gcmKey) finish(sum *block, nonce []byte, additional, n int) {
	var lengths block
	binary.BigEndian.PutUint64(lengths[:], 8*uint64(additional))
	binary.BigEndian.PutUint64(lengths[8:], 8*uint64(n))
	k.hash(sum, lengths[:])
	k.xorShort(sum[:], sum[:], counterAt(nonce, -aes.BlockSize))
}
