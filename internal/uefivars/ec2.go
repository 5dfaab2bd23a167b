package uefivars

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"
)

// EC2's format, before base64. Numbers are little-endian, and "sized" is 8 bytes of length before the bytes.
//
//	"AMZNUEFI" | 4 CRC-32C of the rest | 4 version, 0 | zlib stream of:
//	    8 number of variables, and for each:
//	        sized name in UTF-8 | sized data | 16 vendor | 4 attributes | if authenticated by time: 16 time | sized digest of the signer
//
// Source: AWS's tool uefivars. That tool and EC2 compress with a preset dictionary, which the stream names but does not contain. They also
// read a stream without one, and Encode writes such a stream.

const (
	magic = "AMZNUEFI"
	// noSigner is the size of the digest of zeros that stands for none.
	noSigner = 32
	// maxUnpacked bounds what a stream may unpack to. No firmware has room for as much.
	maxUnpacked = 1 << 20
)

// ErrDictionary means that a store is compressed with a dictionary that was not given.
var ErrDictionary = errors.New("the store is compressed with a dictionary that is not installed")

// DictionaryFile is where an operator can put EC2's dictionary on a host without the package python3-virt-firmware, which has it as dict.v0.
const DictionaryFile = "/usr/local/share/hive/dict.v0"

// HostDictionary returns EC2's dictionary, or nil if this host has none.
func HostDictionary() ([]byte, error) {
	packaged, err := filepath.Glob("/usr/lib/python3*/*-packages/virt/firmware/aws/dict.v0")
	if err != nil {
		return nil, err
	}
	for _, file := range append([]string{DictionaryFile}, packaged...) {
		if raw, err := os.ReadFile(file); !errors.Is(err, os.ErrNotExist) {
			return raw, err
		}
	}
	return nil, nil
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Encode returns variables in EC2's format.
func Encode(vars []Variable) ([]byte, error) { return encode(vars, nil) }

func encode(vars []Variable, dictionary []byte) ([]byte, error) {
	le := binary.LittleEndian
	plain := le.AppendUint64(nil, uint64(len(vars)))
	sized := func(b []byte) { plain = append(le.AppendUint64(plain, uint64(len(b))), b...) }
	for _, v := range vars {
		sized([]byte(v.Name))
		sized(v.Data)
		plain = le.AppendUint32(append(plain, v.Vendor[:]...), v.Attributes)
		if v.Attributes&authenticated == 0 {
			continue
		}
		plain = append(plain, v.Time[:]...)
		if len(v.Signer) == 0 {
			v.Signer = make([]byte, noSigner)
		}
		sized(v.Signer)
	}
	body := bytes.NewBuffer(make([]byte, 4)) // the version
	pack, err := zlib.NewWriterLevelDict(body, zlib.BestCompression, dictionary)
	if err != nil {
		return nil, err
	}
	_, err = pack.Write(plain)
	if err := errors.Join(err, pack.Close()); err != nil {
		return nil, err
	}
	return slices.Concat(le.AppendUint32([]byte(magic), checksum(body.Bytes())), body.Bytes()), nil
}

// Decode returns the variables of a store in EC2's format that outlast a reset. dictionary may be nil. Errors: ErrFormat, ErrDictionary.
func Decode(store, dictionary []byte) ([]Variable, error) {
	plain, err := unpack(store, dictionary)
	if err != nil {
		return nil, err
	}
	r := reader{rest: plain}
	var vars []Variable
	seen := map[string]bool{}
	for range r.number(8) {
		v := Variable{Name: string(r.bytes(r.number(8))), Data: r.bytes(r.number(8)), Vendor: r.sixteen(), Attributes: uint32(r.number(4))}
		if v.Attributes&authenticated != 0 {
			v.Time = r.sixteen()
			if signer := r.bytes(r.number(8)); len(bytes.Trim(signer, "\x00")) > 0 {
				v.Signer = signer
			}
		}
		key := string(v.Vendor[:]) + v.Name
		switch {
		case r.short:
			return nil, fmt.Errorf("%w: it is truncated within a variable", ErrFormat)
		case v.Name == "" || !utf8.ValidString(v.Name) || strings.Contains(v.Name, "\x00") || seen[key]:
			return nil, fmt.Errorf("%w: a variable has a missing, invalid or duplicate name", ErrFormat)
		case v.Attributes&nonVolatile != 0 && len(v.Data) > 0: // to UEFI, a variable without data is none
			vars = append(vars, v)
		}
		seen[key] = true
	}
	if r.short {
		return nil, fmt.Errorf("%w: it is empty", ErrFormat)
	}
	if size := len(records(vars)); size > Room {
		return nil, fmt.Errorf("%w: its variables require %d KiB, but the firmware's capacity is %d KiB", ErrFormat, size>>10, Room>>10)
	}
	return vars, nil
}

func unpack(store, dictionary []byte) ([]byte, error) {
	r := reader{rest: store}
	if string(r.bytes(uint64(len(magic)))) != magic {
		return nil, fmt.Errorf("%w: it does not begin with %s", ErrFormat, magic)
	}
	if sum := r.number(4); r.short || uint32(sum) != checksum(r.rest) {
		return nil, fmt.Errorf("%w: its checksum does not match, so it may be incomplete", ErrFormat)
	}
	if version := r.number(4); version != 0 {
		return nil, fmt.Errorf("%w: its version is %d, not 0", ErrFormat, version)
	}
	stream, err := zlib.NewReaderDict(bytes.NewReader(r.rest), dictionary)
	if errors.Is(err, zlib.ErrDictionary) {
		return nil, ErrDictionary
	}
	var plain []byte
	if err == nil {
		plain, err = io.ReadAll(io.LimitReader(stream, maxUnpacked+1))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if len(plain) > maxUnpacked {
		return nil, fmt.Errorf("%w: it decompresses to more than %d KiB", ErrFormat, maxUnpacked>>10)
	}
	return plain, nil
}
