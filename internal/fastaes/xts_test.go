package fastaes

import (
	"bytes"
	"crypto/aes"
	"testing"

	"golang.org/x/crypto/xts"
)

var xtsKinds = map[string]func([]byte) (*XTS, error){"fastest": NewXTS, "portable": portableXTS}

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
