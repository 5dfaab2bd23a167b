package s3

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
)

// An encrypted blob consists of chunks of sealedChunk plain bytes, each encrypted with AES-256-GCM and followed by its
// tag. Only the last chunk may be shorter. So a range is read without the chunks around it.
//
//	nonce: 9 random bytes of the blob | 1 bit: this is the last chunk | 23 bits: the number of the chunk
//
// The numbers prevent that chunks change places, and the bit prevents that the last ones are cut off unnoticed. An object
// that one request has stored has a data key of its own, so the random bytes are zeros. The parts of an upload share one.
const (
	sealedChunk = 64 << 10
	tagSize     = 16
	saltSize    = 9
	dataKeySize = 32
)

// errAltered means that encrypted bytes are not those that were written with this key.
var errAltered = errors.New("cannot decrypt: the data was modified or the key is wrong")

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// sealing describes the encryption of one blob.
type sealing struct {
	cipher cipher.AEAD
	salt   []byte // saltSize bytes, or none for zeros
	size   int64  // plain bytes
}

// sealedSize returns the size of the encrypted blob, or -1 if the plain size is not known.
func (b sealing) sealedSize() int64 {
	if b.size < 0 {
		return -1
	}
	return b.size + (b.size+sealedChunk-1)/sealedChunk*tagSize
}

func (b sealing) nonce(number int64, last bool) (nonce [12]byte) {
	binary.BigEndian.PutUint32(nonce[8:], uint32(number)) //nolint:gosec // the largest body has 81,920 chunks
	copy(nonce[:saltSize], b.salt)
	if last {
		nonce[saltSize] |= 0x80
	}
	return nonce
}

// sealingReader encrypts what it reads. It reads one byte more than a chunk, because the last chunk has another nonce.
type sealingReader struct {
	sealing // its size may be -1 if only the end of the source shows it
	from    io.Reader
	next    int64  // number of the next chunk
	ahead   []byte // the first byte of the next chunk, if that was read
	end     bool
	buf     []byte // allocated when a chunk does not fit into the reader's buffer
	rest    []byte // of buf
}

func (r *sealingReader) Read(p []byte) (int, error) {
	if len(r.rest) > 0 {
		n := copy(p, r.rest)
		r.rest = r.rest[n:]
		return n, nil
	}
	if r.end {
		return 0, io.EOF
	}
	most := sealedChunk
	if r.size >= 0 && r.size < sealedChunk {
		most = int(r.size)
	}
	into := p
	if len(p) < most+tagSize {
		if r.buf == nil {
			r.buf = make([]byte, most+tagSize)
		}
		into = r.buf
	}
	n, err := r.fill(into[:most+1])
	if err != nil || n == 0 {
		return 0, err
	}
	nonce := r.nonce(r.next, r.end)
	r.next++
	sealed := r.cipher.Seal(into[:0], nonce[:], into[:n], nil)
	if len(p) >= most+tagSize {
		return len(sealed), nil
	}
	r.rest = sealed
	return r.Read(p)
}

// fill reads a chunk into a buffer that is one byte longer.
func (r *sealingReader) fill(into []byte) (n int, err error) {
	n = copy(into, r.ahead)
	r.ahead = r.ahead[:0]
	for n < len(into) {
		more, err := r.from.Read(into[n:])
		n += more
		if err == io.EOF { //nolint:errorlint // a reader's end
			break
		}
		if err != nil {
			return 0, err
		}
	}
	if n == len(into) {
		n--
		r.ahead = append(r.ahead, into[n])
		return n, nil
	}
	if r.end = true; n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// openingReader decrypts a range of a blob.
type openingReader struct {
	sealing
	from io.ReadCloser // the chunks that the range touches
	next int64         // number of the next chunk
	skip int           // bytes of the next chunk before the range
	left int64         // bytes of the range that are not read yet
	buf  []byte
	rest []byte // of buf
}

// sealedRange returns which bytes of an encrypted blob have the n plain bytes from off on, and a reader for them that
// lacks only its source.
func (b sealing) sealedRange(off, n int64) (r *openingReader, sealedOff, sealedLen int64) {
	const each = sealedChunk + tagSize
	first, end := off/sealedChunk, (off+n-1)/sealedChunk+1
	sealedOff = first * each
	return &openingReader{sealing: b, next: first, skip: int(off % sealedChunk), left: n}, sealedOff, min(end*each, b.sealedSize()) - sealedOff
}

// fill decrypts the next chunk.
func (r *openingReader) fill() error {
	if r.left == 0 {
		return io.EOF
	}
	left := r.size - r.next*sealedChunk
	n, nonce := int(min(left, sealedChunk)), r.nonce(r.next, left <= sealedChunk)
	if r.buf == nil {
		r.buf = make([]byte, n+tagSize) // no later chunk is larger
	}
	if _, err := io.ReadFull(r.from, r.buf[:n+tagSize]); err != nil {
		if err == io.EOF { //nolint:errorlint // io.ReadFull's
			err = io.ErrUnexpectedEOF // not the regular end
		}
		return err
	}
	plain, err := r.cipher.Open(r.buf[:0], nonce[:], r.buf[:n+tagSize], nil)
	if err != nil {
		return errAltered
	}
	r.rest = plain[r.skip:]
	r.rest = r.rest[:min(int64(len(r.rest)), r.left)]
	r.next, r.skip, r.left = r.next+1, 0, r.left-int64(len(r.rest))
	return nil
}

func (r *openingReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// WriteTo writes each chunk without copying it first.
func (r *openingReader) WriteTo(w io.Writer) (total int64, err error) {
	for {
		if len(r.rest) == 0 {
			if err := r.fill(); errors.Is(err, io.EOF) {
				return total, nil
			} else if err != nil {
				return total, err
			}
		}
		n, err := w.Write(r.rest)
		total, r.rest = total+int64(n), r.rest[n:]
		if err != nil {
			return total, err
		}
	}
}

func (r *openingReader) Close() error { return r.from.Close() }
