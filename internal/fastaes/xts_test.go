package fastaes

import (
	"bytes"
	"crypto/aes"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/xts"
)

var xtsKinds = map[string]func([]byte) (*XTS, error){"fastest": NewXTS, "portable": portableXTS}

func noise(seed uint64, n int) []byte {
	b, r := make([]byte, n), rand.New(rand.NewPCG(seed, uint64(n)))
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func panics(do func()) (did bool) {
	defer func() { did = recover() != nil }()
	do()
	return false
}

// The vector is from IEEE P1619/D16, Annex B, as quoted in the tests of golang.org/x/crypto/xts.
func TestXTSMatchesIEEE1619(t *testing.T) {
	key, errKey := hex.DecodeString("2718281828459045235360287471352662497757247093699959574966967627" +
		"3141592653589793238462643383279502884197169399375105820974944592")
	text, errFile := os.ReadFile("testdata/ieee1619-aes256.hex")
	want, errHex := hex.DecodeString(strings.ReplaceAll(string(text), "\n", ""))
	if err := errors.Join(errKey, errFile, errHex); err != nil {
		t.Fatal(err)
	}
	const sector = 0xff
	plain := make([]byte, SectorSize)
	for i := range plain {
		plain[i] = byte(i)
	}
	for name, newXTS := range xtsKinds {
		x, err := newXTS(key)
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, SectorSize)
		if x.Encrypt(got, plain, sector); !bytes.Equal(got, want) {
			t.Errorf("%s: ciphertext %x", name, got)
		}
		if x.Decrypt(got, want, sector); !bytes.Equal(got, plain) {
			t.Errorf("%s: plaintext %x", name, got)
		}
	}
}

func TestXTSIsThatOfTheReference(t *testing.T) {
	for name, newXTS := range xtsKinds {
		for i, first := range []uint64{0, 1, 255, 1<<32 - 2, 1 << 45, 1<<63 - 1} {
			key, plain := noise(first, xtsKeySize), noise(first, 3*i*SectorSize)
			ours, err := newXTS(key)
			if err != nil {
				t.Fatal(err)
			}
			reference, err := xts.NewCipher(aes.NewCipher, key)
			if err != nil {
				t.Fatal(err)
			}
			want := make([]byte, len(plain)+SectorSize) // the last sector must stay as it is
			for at := 0; at < len(plain); at += SectorSize {
				reference.Encrypt(want[at:], plain[at:at+SectorSize], first+uint64(at/SectorSize))
			}
			got := make([]byte, 1+len(want))[1:] // not aligned
			if ours.Encrypt(got, plain, first); !bytes.Equal(got, want) {
				t.Errorf("%s: %d bytes from sector %d on are encrypted differently", name, len(plain), first)
			}
			if ours.Decrypt(got, got[:len(plain)], first); !bytes.Equal(got, append(plain, want[len(plain):]...)) {
				t.Errorf("%s: %d bytes from sector %d on are decrypted differently", name, len(plain), first)
			}
		}
	}
}

func TestMisuseOfXTSIsRefused(t *testing.T) {
	if _, err := NewXTS(make([]byte, 32)); err == nil {
		t.Error("a key of 32 bytes is taken")
	}
	x, err := NewXTS(noise(1, xtsKeySize))
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 4*SectorSize)
	for name, do := range map[string]func(){
		"a part of a sector":     func() { x.Encrypt(b, b[:16], 0) },
		"output that is short":   func() { x.Decrypt(b[:SectorSize], b, 0) },
		"output that is shifted": func() { x.Encrypt(b[16:], b[:SectorSize], 0) },
	} {
		if !panics(do) {
			t.Errorf("%s is taken", name)
		}
	}
}

func BenchmarkXTS(b *testing.B) {
	for name, newXTS := range xtsKinds {
		x, err := newXTS(noise(1, xtsKeySize))
		if err != nil {
			b.Fatal(err)
		}
		p := noise(2, 64<<10)
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(p)))
			for b.Loop() {
				x.Encrypt(p, p, 7)
			}
		})
	}
}
