//go:build !purego

package fastaes

import (
	"bytes"
	"slices"
	"testing"
)

// FuzzAssembly compares the assembly with golang.org/x/crypto/xts. It never falls back to the library.
func FuzzAssembly(f *testing.F) {
	for i, first := range []uint64{0, 255, 1<<32 - 1, 1<<63 - 1, 1<<64 - 2} {
		f.Add(noise(first, xtsKeySize), noise(first, 1000*i), first, uint8(i))
	}
	f.Fuzz(func(t *testing.T, key, data []byte, first uint64, offset uint8) {
		key = slices.Concat(key, make([]byte, xtsKeySize))[:xtsKeySize]
		data = slices.Concat(data, make([]byte, SectorSize-len(data)%SectorSize))
		encrypt, decrypt := xtsKernels(key)
		if encrypt == nil {
			t.Fatal("the assembly cannot run here: test with -tags=purego")
		}
		library, err := portableXTS(key)
		if err != nil {
			t.Fatal(err)
		}
		// The output is unaligned and surrounded by bytes that must not change. The second pass is in place.
		output := func(k xtsKernel) []byte {
			buf := make([]byte, int(offset)+len(data)+SectorSize)
			dst := buf[offset:][:len(data)]
			k.run(dst, data, first)
			once := bytes.Clone(buf)
			k.run(dst, dst, first)
			return append(once, buf...)
		}
		if !bytes.Equal(output(encrypt), output(library.encrypt)) {
			t.Error("encryption differs")
		}
		if !bytes.Equal(output(decrypt), output(library.decrypt)) {
			t.Error("decryption differs")
		}
	})
}
