package fsm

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
	F18 skipped `cbor:"18,keyasint"`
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
