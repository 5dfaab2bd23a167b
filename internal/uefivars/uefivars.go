// Package uefivars converts UEFI variables between EC2's format (UefiData) and the flash memory of EDK II firmware. It verifies no signature and
// decides nothing about Secure Boot: the firmware does.
package uefivars

import (
	"encoding/binary"
	"errors"
	"slices"
)

// ErrFormat means that bytes are not a store of variables, or not one that fits. The text says why.
var ErrFormat = errors.New("invalid UEFI variable store")

// GUID is in UEFI's order of bytes.
type GUID [16]byte

// Variable is a UEFI variable.
type Variable struct {
	Name       string
	Vendor     GUID
	Attributes uint32
	Data       []byte
	// Time and Signer are for variables that only signed updates change: when the last one was signed, and a digest of who may sign the next.
	// The keys of Secure Boot have no Signer, because other keys say who may.
	Time   [16]byte // EFI_TIME
	Signer []byte
}

// Attributes of variables. Source: UEFI specification, "Variable Services".
const (
	nonVolatile   = 0x01
	bootService   = 0x02
	runtime       = 0x04
	authenticated = 0x20 // by time
)

// Vendors of the keys of Secure Boot.
const (
	globalVendor   = "\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8c" // PK, KEK
	securityVendor = "\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f" // db, dbx
)

func (v Variable) is(vendor, name string) bool {
	return v.Name == name && string(v.Vendor[:]) == vendor
}

// Keys returns the variables with the keys of Secure Boot: PK, KEK, db and dbx.
func Keys(vars []Variable) []Variable {
	return slices.DeleteFunc(slices.Clone(vars), func(v Variable) bool {
		return !v.is(globalVendor, "PK") && !v.is(globalVendor, "KEK") && !v.is(securityVendor, "db") && !v.is(securityVendor, "dbx")
	})
}

// Enrolled tells whether there is a platform key, with which firmware enforces Secure Boot.
func Enrolled(vars []Variable) bool {
	return slices.ContainsFunc(vars, func(v Variable) bool { return v.is(globalVendor, "PK") })
}

// reader takes little-endian fields from bytes. Once it has run out of them, short is set and all fields are zero.
type reader struct {
	rest  []byte
	short bool
}

func (r *reader) bytes(n uint64) []byte {
	if r.short = r.short || n > uint64(len(r.rest)); r.short {
		return nil
	}
	out := r.rest[:n:n]
	r.rest = r.rest[n:]
	return out
}

func (r *reader) sixteen() (out [16]byte) {
	copy(out[:], r.bytes(16))
	return out
}

// number reads a number of n bytes.
func (r *reader) number(n uint64) uint64 {
	var wide [8]byte
	copy(wide[:], r.bytes(n))
	return binary.LittleEndian.Uint64(wide[:])
}
