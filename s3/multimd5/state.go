package multimd5

import (
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"encoding"
	"encoding/binary"
	"hash"
	"time"
)

// state is a digest of crypto/md5, which hashes single messages and their ends. A kernel gets at its four words through the form
// in which it is saved. Go keeps that form stable (see hash.Hash):
//
//	4 bytes "md5\x01" | 4 words | 64 bytes of an incomplete block | 8 bytes length of the message; big endian
type state struct {
	md5   savedHash
	saved []byte
}

type savedHash interface {
	hash.Hash
	encoding.BinaryAppender
	encoding.BinaryUnmarshaler
}

const (
	wordsAt  = 4
	lengthAt = wordsAt + md5.Size + md5.BlockSize
)

func newState() state { return state{md5: md5.New().(savedHash)} } //nolint:forcetypeassert // as md5.New documents

func (s *state) write(p []byte) { s.md5.Write(p) }
func (s *state) sum() []byte    { return s.md5.Sum(nil) }

// load copies the words into a lane. The message so far consists of whole blocks.
func (s *state) load(to *states, lane int) {
	var err error
	if s.saved, err = s.md5.AppendBinary(s.saved[:0]); err != nil {
		panic("multimd5: " + err.Error())
	}
	for i := range to {
		to[i][lane] = binary.BigEndian.Uint32(s.saved[wordsAt+4*i:])
	}
}

// store takes the words back after n more bytes.
func (s *state) store(from *states, lane, n int) {
	for i := range from {
		binary.BigEndian.PutUint32(s.saved[wordsAt+4*i:], from[i][lane])
	}
	binary.BigEndian.PutUint64(s.saved[lengthAt:], binary.BigEndian.Uint64(s.saved[lengthAt:])+uint64(n))
	if err := s.md5.UnmarshalBinary(s.saved); err != nil {
		panic("multimd5: " + err.Error())
	}
}

// states has the four words of MD5 for each lane.
type states [4][lanes]uint32

// kernel hashes n bytes in each lane. n is a positive multiple of the block size.
type kernel func(s *states, from *[lanes]*byte, n int)

// lane is a digest with its next bytes.
type lane struct {
	of     *Digest
	blocks []byte
}

// hash hashes the first n bytes of each lane.
func (k kernel) hash(taken []lane, n int) {
	var s states
	var from [lanes]*byte
	for i := range from {
		from[i] = &taken[i%len(taken)].blocks[:n][0] // lanes that nobody needs repeat the others
	}
	for i, l := range taken {
		l.of.state.load(&s, i)
	}
	k(&s, &from, n)
	for i, l := range taken {
		l.of.state.store(&s, i, n)
	}
}

// slow reports whether the processor takes two cycles for each vector instruction. The kernel for a single message then needs 1.8
// times as long as crypto/md5, and otherwise 0.9 times. Timing both takes about 0.2 ms. The limit is far from both ratios, because a host is busy while it starts.
func (k kernel) slow() bool {
	d, blocks := &Digest{state: newState()}, make([]byte, 16<<10)
	vector, scalar := time.Hour, time.Hour
	for range 4 { // the shortest of these was probably not interrupted
		begun := time.Now()
		k.hash([]lane{{d, blocks}}, len(blocks))
		between := time.Now()
		d.state.write(blocks)
		vector, scalar = min(vector, between.Sub(begun)), min(scalar, time.Since(between))
	}
	return vector > scalar*4/3
}
