package uefivars

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf16"
)

// The flash memory of EDK II. Numbers are little-endian, and erased bytes are 0xff.
//
//	header of the firmware volume: at 40 "_FVH", at 48 its length in 2 bytes
//	header of the store: 16 kind | 4 size, with this header | 8 more
//	records, each at a multiple of 4:
//	    2 0x55aa | 1 state | 1 | 4 attributes | signed kind only: 8 counter, 16 time, 4 | 4 size of name | 4 size of data | 16 vendor |
//	    name in UTF-16 with a zero | data
//
// The signers of all variables are in one more variable, certdb:
//
//	4 size, and for each: 16 vendor | 4 size of this entry | 4 characters of name | 4 size of digest | name without a zero | digest
//
// Source: EDK II, VariableFormat.h and AuthServiceInternal.h.

const (
	signedKind = "\x78\x2c\xf3\xaa\x7b\x94\x9a\x43\xa1\x80\x2e\x14\x4e\xc3\x77\x92"
	plainKind  = "\x16\x36\xcf\xdd\x75\x32\x64\x41\x98\xb6\xfe\x85\x70\x7f\xfe\x7d"

	signersName   = "certdb"
	signersVendor = "\x6e\xe5\xbe\xd9\xdc\x75\xd9\x49\xb4\xd7\xb5\x34\x21\x0f\x63\x7a"

	storeHeader  = 28
	signerHeader = 28
	recordStart  = 0x55aa

	// States of a record.
	added    = 0x3f
	outgoing = 0x3e // an update has begun: it counts unless there is a newer record
)

// Room is how many bytes the variables of an image may take in flash memory. The firmware has 256 KiB, and needs some for its own.
const Room = 192 << 10

// area returns the part of flash memory that has the records, and whether they are of the signed kind.
func area(flash []byte) (records []byte, signed bool, err error) {
	if len(flash) < 50 || string(flash[40:44]) != "_FVH" {
		return nil, false, fmt.Errorf("%w: it is not a firmware volume", ErrFormat)
	}
	r := reader{rest: flash}
	r.bytes(uint64(binary.LittleEndian.Uint16(flash[48:])))
	kind, size := string(r.bytes(16)), r.number(4)
	r.bytes(8)
	if records = r.bytes(size - storeHeader); r.short || kind != signedKind && kind != plainKind {
		return nil, false, fmt.Errorf("%w: the firmware volume has no variable store", ErrFormat)
	}
	return records, kind == signedKind, nil
}

// FromFlash returns the variables in the firmware's flash memory. The error is ErrFormat.
func FromFlash(flash []byte) ([]Variable, error) {
	all, signed, err := area(flash)
	if err != nil {
		return nil, err
	}
	var vars []Variable
	places := map[string]int{}
	for r := (reader{rest: all}); r.number(2) == recordStart; r.bytes(uint64(len(r.rest)-len(all)) % 4) {
		state := r.number(2) & 0xff
		v := Variable{Attributes: uint32(r.number(4))}
		if signed {
			r.bytes(8)
			v.Time = r.sixteen()
			r.bytes(4)
		}
		nameSize, dataSize := r.number(4), r.number(4)
		v.Vendor, v.Name, v.Data = r.sixteen(), narrow(r.bytes(nameSize)), r.bytes(dataSize)
		key := string(v.Vendor[:]) + v.Name
		switch at, known := places[key]; {
		case r.short || state != added && state != outgoing: // the firmware is just writing it, or has deleted it
		case !known:
			places[key], vars = len(vars), append(vars, v)
		case state == added:
			vars[at] = v
		}
	}
	if at, ok := places[signersVendor+signersName]; ok {
		readSigners(vars[at].Data, vars, places)
		vars = slices.Delete(vars, at, at+1)
	}
	return vars, nil
}

// readSigners gives the variables their signers.
func readSigners(list []byte, vars []Variable, places map[string]int) {
	r := reader{rest: list}
	for r.bytes(4); len(r.rest) > 0 && !r.short; {
		vendor, _, characters, size := r.sixteen(), r.number(4), r.number(4), r.number(4)
		name, digest := narrow(r.bytes(2*characters)), r.bytes(size)
		if at, ok := places[string(vendor[:])+name]; ok {
			vars[at].Signer = digest
		}
	}
}

// ToFlash returns flash memory like form, with these variables in the place of form's. The error is ErrFormat.
func ToFlash(form []byte, vars []Variable) ([]byte, error) {
	flash := slices.Clone(form)
	room, signed, err := area(flash)
	if err != nil {
		return nil, err
	}
	all := records(vars)
	if !signed || len(all) > len(room) {
		return nil, fmt.Errorf("%w: the firmware has no space for %d KiB of signed variables", ErrFormat, len(all)>>10)
	}
	copy(room[copy(room, all):], bytes.Repeat([]byte{0xff}, len(room)))
	return flash, nil
}

// records returns the records of variables, of the signed kind.
func records(vars []Variable) (out []byte) {
	le := binary.LittleEndian
	for _, v := range withSigners(vars) {
		name := wide(v.Name + "\x00")
		out = le.AppendUint32(append(le.AppendUint16(out, recordStart), added, 0), v.Attributes)
		out = le.AppendUint32(append(le.AppendUint64(out, 0), v.Time[:]...), 0)
		out = le.AppendUint32(le.AppendUint32(out, uint32(len(name))), uint32(len(v.Data)))
		out = append(append(append(out, v.Vendor[:]...), name...), v.Data...)
		for len(out)%4 != 0 {
			out = append(out, 0xff)
		}
	}
	return out
}

// withSigners adds the variable with the signers, if any variable has one.
func withSigners(vars []Variable) []Variable {
	le := binary.LittleEndian
	var list []byte
	for _, v := range vars {
		if name := wide(v.Name); len(v.Signer) > 0 {
			list = le.AppendUint32(append(list, v.Vendor[:]...), uint32(signerHeader+len(name)+len(v.Signer)))
			list = le.AppendUint32(le.AppendUint32(list, uint32(len(name)/2)), uint32(len(v.Signer)))
			list = append(append(list, name...), v.Signer...)
		}
	}
	if list == nil {
		return vars
	}
	return append(slices.DeleteFunc(slices.Clone(vars), func(v Variable) bool { return v.is(signersVendor, signersName) }), Variable{
		Name: signersName, Vendor: GUID([]byte(signersVendor)), Attributes: nonVolatile | bootService | runtime | authenticated,
		Data: append(le.AppendUint32(nil, uint32(4+len(list))), list...),
	})
}

// wide returns a text in UTF-16.
func wide(text string) (out []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		out = binary.LittleEndian.AppendUint16(out, unit)
	}
	return out
}

// narrow returns a text in UTF-16 up to its first zero.
func narrow(b []byte) string {
	var units []uint16
	for ; len(b) >= 2 && (b[0] != 0 || b[1] != 0); b = b[2:] {
		units = append(units, binary.LittleEndian.Uint16(b))
	}
	return string(utf16.Decode(units))
}
