package s3

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"
	"testing/iotest"
)

// sealed encrypts data as the blob store gets it.
func sealed(t *testing.T, b sealing, data []byte) []byte {
	t.Helper()
	out, err := io.ReadAll(&sealingReader{sealing: b, from: bytes.NewReader(data)})
	if err != nil {
		t.Fatal(err)
	}
	b.size = -1 // as a form has it
	same, err := io.ReadAll(&sealingReader{sealing: b, from: iotest.DataErrReader(iotest.HalfReader(bytes.NewReader(data)))})
	if err != nil || !bytes.Equal(same, out) {
		t.Fatalf("without a declared size there are %d bytes, not %d, %v", len(same), len(out), err)
	}
	if b.size = int64(len(data)); int64(len(out)) != b.sealedSize() {
		t.Fatalf("%d bytes are %d encrypted, not %d", len(data), len(out), b.sealedSize())
	}
	return out
}

func open(b sealing, blob []byte, off, n int64) ([]byte, error) {
	r, from, length := b.sealedRange(off, n)
	r.from = io.NopCloser(iotest.HalfReader(bytes.NewReader(blob[from : from+length])))
	return io.ReadAll(r)
}

func newSealing(t *testing.T, size int) (sealing, []byte) {
	t.Helper()
	c, err := newGCM(make([]byte, dataKeySize))
	if err != nil {
		t.Fatal(err)
	}
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(i * i >> 7)
	}
	return sealing{cipher: c, salt: []byte("123456789"), size: int64(size)}, data
}

func TestEveryRangeOfAnEncryptedBlobIsRead(t *testing.T) {
	for _, size := range []int{1, sealedChunk - 1, sealedChunk, sealedChunk + 1, 3*sealedChunk + 100} {
		b, data := newSealing(t, size)
		blob := sealed(t, b, data)
		for _, off := range []int{0, 1, sealedChunk - 1, sealedChunk, 2*sealedChunk + 7, size - 1} {
			for _, n := range []int{1, 2, sealedChunk, sealedChunk + 2, size} {
				if off+n > size {
					continue
				}
				got, err := open(b, blob, int64(off), int64(n))
				if err != nil || !bytes.Equal(got, data[off:off+n]) {
					t.Errorf("%d+%d of %d: %d bytes, %v", off, n, size, len(got), err)
				}
			}
		}
	}
}

func TestAlteredBytesDoNotOpen(t *testing.T) {
	const each = sealedChunk + tagSize
	b, data := newSealing(t, 3*sealedChunk)
	blob := sealed(t, b, data)
	for name, change := range map[string]func([]byte) (sealing, []byte){
		"a bit": func(x []byte) (sealing, []byte) { x[each+5] ^= 1; return b, x },
		"chunks in another order": func(x []byte) (sealing, []byte) {
			return b, append(append(bytes.Clone(x[each:2*each]), x[:each]...), x[2*each:]...)
		},
		"without the last chunk": func(x []byte) (sealing, []byte) {
			shorter := b
			shorter.size = 2 * sealedChunk
			return shorter, x[:2*each]
		},
		"another blob's": func(x []byte) (sealing, []byte) {
			other := b
			other.salt = []byte("abcdefghi")
			return other, x
		},
	} {
		changed, x := change(bytes.Clone(blob))
		if _, err := open(changed, x, 0, changed.size); !errors.Is(err, errAltered) {
			t.Errorf("%s: %v", name, err)
		}
	}
	r, _, _ := b.sealedRange(0, b.size)
	r.from = io.NopCloser(bytes.NewReader(blob[:each+9]))
	if _, err := r.WriteTo(io.Discard); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a source that ends early: %v", err)
	}
}

func TestEncryptedBlobsKeepTheReleasedFormat(t *testing.T) {
	golden, err := os.ReadFile("testdata/sealed-0.2.0.bin")
	if err != nil {
		t.Fatal(err)
	}
	b, data := newSealing(t, sealedChunk+3001)
	if !bytes.Equal(sealed(t, b, data), golden) {
		t.Error("the ciphertext differs from that of 0.2.0")
	}
	if got, err := open(b, golden, 0, b.size); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the ciphertext of 0.2.0 does not decrypt to the data: %v", err)
	}
}
