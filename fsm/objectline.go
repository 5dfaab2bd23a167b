package fsm

import (
	"math"
	"slices"
)

// ObjectLine is an Object of which only the head is decoded.
type ObjectLine struct {
	ObjectHead
	unread
}

// unread declares the fields of Object that ObjectHead lacks, because the decoder refuses unknown fields.
type unread struct {
	F10 skipped `cbor:"10,keyasint"`
	F11 skipped `cbor:"11,keyasint"`
	F13 skipped `cbor:"13,keyasint"`
	F14 skipped `cbor:"14,keyasint"`
	F15 skipped `cbor:"15,keyasint"`
	F16 skipped `cbor:"16,keyasint"`
	F20 skipped `cbor:"20,keyasint"`
	F21 skipped `cbor:"21,keyasint"`
	F22 skipped `cbor:"22,keyasint"`
	F23 skipped `cbor:"23,keyasint"`
	F24 skipped `cbor:"24,keyasint"`
	F25 skipped `cbor:"25,keyasint"`
	F26 skipped `cbor:"26,keyasint"`
	F27 skipped `cbor:"27,keyasint"`
	F28 skipped `cbor:"28,keyasint"`
}

type skipped struct{}

// UnmarshalCBOR ignores the field's value.
func (*skipped) UnmarshalCBOR([]byte) error { return nil }

// decodeUsual decodes a record as the encoder writes it, several times as fast as the decoder does: a listing reads a thousand for
// each page. It reports false for everything else and leaves l as it was. The decoder then has the last word.
func (l *ObjectLine) decodeUsual(record []byte) bool {
	var h ObjectHead
	r := cborReader{rest: record}
	for key := range r.keys {
		switch key {
		case 0:
			h.Rev = r.head(cborUint)
		case 1:
			h.Size = r.number(math.MaxInt64)
		case 2:
			h.Modified = r.number(math.MaxInt64)
		case 3:
			h.MD5 = r.string(cborBytes)
		case 4:
			h.Parts = int(r.number(math.MaxInt32))
		case 5:
			h.Sum = r.checksum()
		case 6:
			h.Version = VersionID(r.text())
		case 7:
			h.Null = r.bool()
		case 8:
			h.Marker = r.bool()
		case 9:
			h.Class = r.text()
		case 12:
			h.Owner = AccountID(r.text())
		case 17:
			h.Restored = r.number(math.MaxInt64)
		case 10, 11, 13, 14, 15, 16, 20, 21, 22, 23, 24, 25, 26, 27, 28:
			r.skip(maxSkipDepth)
		default:
			r.unusual = true
		}
	}
	if r.unusual || len(r.rest) > 0 {
		return false
	}
	// The record's bytes are valid only within its transaction.
	l.ObjectHead = h
	l.MD5, l.Sum.Sum = slices.Clone(h.MD5), slices.Clone(h.Sum.Sum)
	return true
}

func (r *cborReader) checksum() (c Checksum) {
	for key := range r.keys {
		switch key {
		case 1:
			c.Alg = uint8(r.number(math.MaxUint8))
		case 2:
			c.Sum = r.string(cborBytes)
		case 3:
			c.Composite = r.bool()
		default:
			r.unusual = true
		}
	}
	return c
}
