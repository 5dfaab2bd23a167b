package fsm

import "unicode/utf8"

// cborReader reads the items of CBOR (RFC 8949) that records usually have. At any other it sets unusual, and its results mean nothing
// from then on.
type cborReader struct {
	rest    []byte
	unusual bool
}

// The major types, and the simple values false, true and null.
const (
	cborUint, cborNegative, cborBytes, cborText, cborArray, cborMap, cborSimple = 0, 1, 2, 3, 4, 5, 7
	cborFalse, cborTrue, cborNull                                               = 20, 21, 22
)

// These are below the decoder's limits, so that nothing passes here that it would refuse.
const (
	maxSkipDepth = 8
	maxSkipItems = 1 << 10
)

// head reads the beginning of an item of a major type, and returns its value or its length.
func (r *cborReader) head(major byte) (value uint64) {
	if r.unusual = r.unusual || len(r.rest) == 0 || r.rest[0]>>5 != major; r.unusual {
		return 0
	}
	short, rest := r.rest[0]&31, r.rest[1:]
	if short < 24 {
		r.rest = rest
		return uint64(short)
	}
	n := 1 << (short - 24)
	if r.unusual = n > 8 || n > len(rest) || major == cborSimple; r.unusual {
		return 0
	}
	for _, b := range rest[:n] {
		value = value<<8 | uint64(b)
	}
	r.rest = rest[n:]
	return value
}

// number reads an integer from 0 to most.
func (r *cborReader) number(most uint64) int64 {
	n := r.head(cborUint)
	r.unusual = r.unusual || n > most
	return int64(n)
}

func (r *cborReader) bool() bool {
	value := r.head(cborSimple)
	r.unusual = r.unusual || value != cborFalse && value != cborTrue
	return value == cborTrue
}

// string reads bytes or text, without copying them.
func (r *cborReader) string(major byte) (s []byte) {
	n := r.head(major)
	if r.unusual = r.unusual || n > uint64(len(r.rest)); !r.unusual {
		s, r.rest = r.rest[:n], r.rest[n:]
	}
	return s
}

func (r *cborReader) text() string {
	s := r.string(cborText)
	r.unusual = r.unusual || !utf8.Valid(s)
	return string(s)
}

// keys iterates over a map whose keys are rising numbers. The caller reads each value.
func (r *cborReader) keys(yield func(int64) bool) {
	last := int64(-1)
	for n := r.head(cborMap); n > 0 && !r.unusual; n-- {
		key := r.number(maxSkipItems)
		if r.unusual = r.unusual || key <= last; r.unusual || !yield(key) {
			return
		}
		last = key
	}
}

// skip passes over an item with at most depth levels.
func (r *cborReader) skip(depth int) {
	if r.unusual = r.unusual || depth == 0 || len(r.rest) == 0; r.unusual {
		return
	}
	switch major := r.rest[0] >> 5; major {
	case cborUint, cborNegative:
		r.head(major)
	case cborBytes, cborText:
		r.string(major)
	case cborArray, cborMap:
		n := r.head(major)
		r.unusual = r.unusual || n > maxSkipItems
		if major == cborMap {
			n *= 2
		}
		for ; n > 0 && !r.unusual; n-- {
			r.skip(depth - 1)
		}
	default:
		value := r.head(cborSimple)
		r.unusual = r.unusual || value < cborFalse || value > cborNull
	}
}
