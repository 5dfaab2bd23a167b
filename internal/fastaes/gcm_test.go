package fastaes

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"math/rand/v2"
	"testing"
)

// noise returns n bytes that depend only on the seed.
func noise(seed uint64, n int) []byte {
	b, r := make([]byte, n), rand.New(rand.NewPCG(seed, uint64(n)))
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func bothGCMs(t testing.TB, key []byte) (ours, standard cipher.AEAD) {
	t.Helper()
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	if standard, err = cipher.NewGCM(block); err != nil {
		t.Fatal(err)
	}
	if ours, err = NewGCM(key); err != nil {
		t.Fatal(err)
	}
	return ours, standard
}

// agree compares both directions with the standard library: behind other bytes, and in place.
func agree(t *testing.T, key, nonce, plain, additional []byte) {
	t.Helper()
	ours, standard := bothGCMs(t, key)
	what := fmt.Sprintf("key of %d, message of %d, %d additional bytes", len(key), len(plain), len(additional))
	front := []byte("odd")
	want := standard.Seal(bytes.Clone(front), nonce, plain, additional)
	if !bytes.Equal(ours.Seal(bytes.Clone(front), nonce, plain, additional), want) {
		t.Fatalf("%s: sealed differently", what)
	}
	want = want[len(front):]
	if got, err := ours.Open(bytes.Clone(front), nonce, want, additional); err != nil || !bytes.Equal(got, append(front, plain...)) {
		t.Fatalf("%s: opened differently: %v", what, err)
	}
	behind := noise(1, 300)
	room := bytes.Join([][]byte{plain, make([]byte, ours.Overhead()), behind}, nil)
	sealed := ours.Seal(room[:0], nonce, room[:len(plain)], additional)
	if !bytes.Equal(room[:len(sealed)], want) {
		t.Fatalf("%s: sealed differently in place", what)
	}
	if got, err := ours.Open(sealed[:0], nonce, sealed, additional); err != nil || !bytes.Equal(got, plain) {
		t.Fatalf("%s: opened differently in place: %v", what, err)
	}
	if !bytes.HasSuffix(room, behind) {
		t.Fatalf("%s: bytes behind the result have changed", what)
	}
}

func TestGCMIsThatOfTheStandardLibrary(t *testing.T) {
	sizes := []int{0, 1, 4 << 10, 64<<10 - 1, 64 << 10, 66 << 10, 1<<20 + 17} // the last one carries into the third byte of the counter
	for n := 2<<10 - 20; n < 2<<10+520; n++ {
		sizes = append(sizes, n)
	}
	for i, n := range sizes {
		for _, keySize := range []int{16, 24, 32} {
			seed := uint64(i)
			agree(t, noise(seed, keySize), noise(seed, 12), noise(seed, n), noise(seed, (i*7+keySize)%600))
		}
	}
	for _, fill := range []byte{0, 0xff} {
		same := bytes.Repeat([]byte{fill}, 5000)
		agree(t, same[:16], same[:12], same, nil)
		agree(t, same[:32], same[:12], same, same)
	}
}

func FuzzGCM(f *testing.F) {
	f.Add(uint64(1), uint16(2048), []byte("message"), []byte("additional"))
	f.Fuzz(func(t *testing.T, seed uint64, more uint16, plain, additional []byte) {
		agree(t, noise(seed, 16+8*int(seed%3)), noise(seed, 12), append(noise(seed, int(more)), plain...), additional)
	})
}

func TestGCMRefusesEveryChangedByteAndShowsNothingOfTheMessage(t *testing.T) {
	ours, _ := bothGCMs(t, noise(1, 16))
	nonce, additional, plain := noise(2, 12), noise(3, 300), noise(4, 2<<10+300)
	sealed := ours.Seal(nil, nonce, plain, additional)
	for name, part := range map[string][]byte{"nonce": nonce, "additional data": additional, "message or tag": sealed} {
		for i := range part {
			part[i] ^= 1 << (i % 8)
			room := make([]byte, len(plain))
			if got, err := ours.Open(room[:0], nonce, sealed, additional); err == nil || got != nil || bytes.Count(room, []byte{0}) != len(room) {
				t.Fatalf("byte %d of the %s is changed: %d bytes, error %v", i, name, len(got), err)
			}
			part[i] ^= 1 << (i % 8)
		}
	}
	for _, n := range []int{0, 15, len(sealed) - 16, len(sealed) - 1} {
		if _, err := ours.Open(nil, nonce, sealed[:n], additional); err == nil {
			t.Errorf("the first %d bytes open", n)
		}
	}
}

func panics(do func()) (did bool) {
	defer func() { did = recover() != nil }()
	do()
	return false
}

func TestMisuseOfGCMIsRefused(t *testing.T) {
	if _, err := NewGCM(make([]byte, 20)); err == nil {
		t.Error("a key of 20 bytes is taken")
	}
	ours, _ := bothGCMs(t, noise(1, 16))
	b := make([]byte, 8<<10)
	for name, do := range map[string]func(){
		"a short nonce":          func() { ours.Seal(nil, make([]byte, 11), b, nil) },
		"output that is shifted": func() { ours.Seal(b[:1], make([]byte, 12), b[:4<<10], nil) },
	} {
		if !panics(do) {
			t.Errorf("%s is taken", name)
		}
	}
}

func BenchmarkGCM(b *testing.B) {
	for _, keySize := range []int{16, 32} {
		ours, standard := bothGCMs(b, noise(1, keySize))
		for _, size := range []int{2 << 10, 64 << 10} {
			for i, aead := range []cipher.AEAD{standard, ours} {
				nonce, plain := noise(2, 12), noise(3, size)
				sealed := aead.Seal(nil, nonce, plain, nonce[:4])
				b.Run(fmt.Sprintf("AES-%d/%d/%s", 8*keySize, size, []string{"standard", "fastaes"}[i]), func(b *testing.B) {
					b.SetBytes(2 * int64(size))
					for b.Loop() {
						if _, err := aead.Open(plain[:0], nonce, aead.Seal(sealed[:0], nonce, plain, nonce[:4]), nonce[:4]); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
		}
	}
}
