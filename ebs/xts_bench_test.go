package ebs

import (
	"crypto/aes"
	"testing"

	"golang.org/x/crypto/xts"

	"hive/fsm"
)

// BenchmarkEncryptSectors compares the volumes' cipher with the library that gives the same result.
func BenchmarkEncryptSectors(b *testing.B) {
	p, own := pattern(1, 1<<20), cipherFor(b, []byte("key"))
	library, err := xts.NewCipher(aes.NewCipher, make([]byte, fsm.VolumeKeySize))
	if err != nil {
		b.Fatal(err)
	}
	b.Run("own", func(b *testing.B) {
		measure(b, int64(len(p)), func(int) error { own.seal(p, p, 0); return nil })
	})
	b.Run("library", func(b *testing.B) {
		measure(b, int64(len(p)), func(int) error {
			for n := 0; n < len(p); n += sectorSize {
				library.Encrypt(p[n:n+sectorSize], p[n:n+sectorSize], uint64(n/sectorSize))
			}
			return nil
		})
	})
}
