package swtpm

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"math/big"
	"slices"
)

// Key is the public part of an endorsement key.
type Key struct {
	Type string // as EC2 names it
	TPMT []byte // TPMT_PUBLIC
	DER  []byte // SubjectPublicKeyInfo
}

// template describes an endorsement key. A TPM derives the same key from it each time, so a guest that asks with the same template gets the same one.
type template struct {
	name   string
	handle uint32 // at which the TPM keeps it
	head   string // TPMT_PUBLIC without its last member, unique; in hex
	unique []byte
	parse  func(unique []byte) (any, error)
}

// templates are L-1 and H-3 of the TCG's "EK Credential Profile", with the handles that swtpm_setup and most other makers use. The members are
// the algorithm, the hash of the name, attributes, the policy with its length, and parameters.
func templates() []template {
	return []template{{
		name: "rsa-2048", handle: 0x81010001, unique: sized(make([]byte, 256)), parse: parseRSA,
		head: "0001" + "000b" + "000300b2" + "0020837197674484b3f81a90cc8d46a5d724fd52d76e06520b64f2a1da1b331469aa" +
			"000600800043" + "0010" + "0800" + "00000000", // AES-128 in CFB, no scheme, 2048 bits, the usual exponent
	}, {
		name: "ecc-sec-p384", handle: 0x81010016, unique: slices.Concat(sized(nil), sized(nil)), parse: parseP384,
		head: "0023" + "000c" + "000300f2" + "0030b26e7d28d11a50bc53d882bcf5fd3a1a074148bb35d3b4e4cb1c0ad9bde419cacb47ba09699646150f9fc000f3f80e12" +
			"000601000043" + "0010" + "0004" + "0010", // AES-256 in CFB, no scheme, P-384, no derivation of keys
	}}
}

// Numbers of "TPM 2.0 Library", part 2.
const (
	withoutSessions = 0x8001
	withSessions    = 0x8002

	evictControl  = 0x120
	createPrimary = 0x131
	shutdown      = 0x145
	flushContext  = 0x165

	ownerHierarchy       = 0x40000001
	endorsementHierarchy = 0x4000000b

	// emptyPassword authorises a command in a new TPM: the length of the session, TPM_RS_PW, no nonce, no attributes, no password.
	emptyPassword = "\x00\x00\x00\x09" + "\x40\x00\x00\x09" + "\x00\x00" + "\x00" + "\x00\x00"

	headerSize = 10 // tag, size, and the command's or the answer's code
	maxAnswer  = 4096
)

// Manufacture gives a new TPM its endorsement keys, shuts it down, and returns their public parts. tpm leads to a swtpm of ForCommands.
func Manufacture(tpm io.ReadWriter) ([]Key, error) {
	var keys []Key
	for _, t := range templates() {
		key, err := t.create(tpm)
		if err != nil {
			return nil, fmt.Errorf("endorsement key %s: %w", t.name, err)
		}
		keys = append(keys, key)
	}
	_, err := command(tpm, withoutSessions, shutdown, []byte{0, 0}) // TPM_SU_CLEAR
	return keys, err
}

func (t template) create(tpm io.ReadWriter) (Key, error) {
	head, err := hex.DecodeString(t.head)
	if err != nil {
		return Key{}, err
	}
	// The parameters: no secret of ours, the template, no outside information, no PCRs.
	answer, err := command(tpm, withSessions, createPrimary, word(endorsementHierarchy), []byte(emptyPassword),
		sized(make([]byte, 4)), sized(slices.Concat(head, t.unique)), sized(nil), word(0))
	if err != nil {
		return Key{}, err
	}
	if len(answer) < 8 {
		return Key{}, io.ErrUnexpectedEOF
	}
	handle := answer[:4] // the size of the parameters follows, then the public part
	public, _ := cutSized(answer[8:])
	if len(public) < len(head) {
		return Key{}, io.ErrUnexpectedEOF
	}
	key, err := t.parse(public[len(head):])
	if err != nil {
		return Key{}, err
	}
	der, err := x509.MarshalPKIXPublicKey(key)
	if err == nil {
		_, err = command(tpm, withSessions, evictControl, word(ownerHierarchy), handle, []byte(emptyPassword), word(t.handle))
	}
	if err == nil {
		_, err = command(tpm, withoutSessions, flushContext, handle)
	}
	return Key{Type: t.name, TPMT: public, DER: der}, err
}

func parseRSA(unique []byte) (any, error) {
	modulus, _ := cutSized(unique)
	if len(modulus) != 256 {
		return nil, fmt.Errorf("unexpected modulus size of %d bytes", len(modulus))
	}
	return &rsa.PublicKey{N: new(big.Int).SetBytes(modulus), E: 65537}, nil
}

func parseP384(unique []byte) (any, error) {
	x, rest := cutSized(unique)
	y, _ := cutSized(rest)
	return ecdsa.ParseUncompressedPublicKey(elliptic.P384(), slices.Concat([]byte{4}, x, y))
}

// command sends a command, and returns what follows the header of its answer.
func command(tpm io.ReadWriter, tag uint16, code uint32, parts ...[]byte) ([]byte, error) {
	body := slices.Concat(parts...)
	if _, err := tpm.Write(slices.Concat(binary.BigEndian.AppendUint16(nil, tag), word(uint32(headerSize+len(body))), word(code), body)); err != nil {
		return nil, err
	}
	var header [headerSize]byte
	if _, err := io.ReadFull(tpm, header[:]); err != nil {
		return nil, err
	}
	size, result := binary.BigEndian.Uint32(header[2:]), binary.BigEndian.Uint32(header[6:])
	if result != 0 || size < headerSize || size > maxAnswer {
		return nil, fmt.Errorf("TPM command %#x returned %#x in %d bytes", code, result, size)
	}
	answer := make([]byte, size-headerSize)
	_, err := io.ReadFull(tpm, answer)
	return answer, err
}

func word(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

// sized returns a TPM2B: the bytes after their number.
func sized(b []byte) []byte { return append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...) }

// cutSized returns the content of the TPM2B at the beginning of b, and the rest. Both are empty if b is too short.
func cutSized(b []byte) (content, rest []byte) {
	if len(b) < 2 || len(b)-2 < int(binary.BigEndian.Uint16(b)) {
		return nil, nil
	}
	end := 2 + int(binary.BigEndian.Uint16(b))
	return b[2:end], b[end:]
}
