package shard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"hive/fsm"
)

// A segment file, obj.0000124.bin, is a file header followed by records, each at a multiple of 8 bytes. Integers are
// little endian. A file alone tells which shard of which object is at which position.
//
//	file header, 128 bytes
//	  0  8  "hiveseg\n"
//	  8  4  format, 1 or 2
//	 12  4  number of the segment, as in its name
//	 16  8  nonce: random, so that an object's bytes cannot be mistaken for a record
//	 24  1  length of the node's id
//	 25 91  the node's id, zeroes
//	116  4  number of the previous segment, 0 for none
//	120  4  length of the previous segment in bytes
//	124  4  CRC32C of bytes 0..124
//
//	record header, 104 bytes
//	  0  4  "hvR1"
//	  4  1  kind: 1 shard, 2 shard kept for another node (a hint), 3 tombstone
//	  5  1  shard number; in a tombstone 255 for all shards of the blob
//	  6  1  k data shards of the blob
//	  7  1  m parity shards
//	  8 16  blob id
//	 24 32  first half of SHA-512 of the key: its top bits are the partition
//	 56  8  size of the blob in bytes; -1 in all but the last record of a shard
//	 64  8  sequence number in the store: of two copies of a record the higher one is in force
//	 72  4  number of the record in its shard
//	 76  4  flags: 1 the shard's last record
//	 80  4  payload length
//	 84  4  position in this file up to which it was known to be synced at this append
//	 88  4  unix seconds
//	 92  4  in a tombstone: lowest segment with a record that it deletes
//	 96  4  in a tombstone: highest such segment
//	100  4  CRC32C of nonce, segment number, position, bytes 0..100, the table that follows
//	then    CRC32C of each 64 KiB block of the payload, 4 bytes each
//	        payload
//	        zeroes up to a multiple of 8; in format 2, behind a large record, up to a position that is a multiple of 4096
const (
	fileHeaderSize   = 128
	recordHeaderSize = 104
	maxTable         = 4 * bandBlocks
	recordRoom       = recordHeaderSize + maxTable // room in front of a payload in its buffer
	wholeBlob        = 255
	sizeUnknown      = -1
)

// Formats of segments. The first release knows only plainFormat.
const (
	plainFormat = 1
	// In pagedFormat a large record ends at a page boundary. The next one then goes from its buffer to the disk, without a copy.
	pagedFormat = 2
	filePage    = 4096
)

var (
	fileMagic   = []byte("hiveseg\n")
	recordMagic = []byte("hvR1")
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

type recordKind uint8

const (
	putRecord  recordKind = 1
	hintRecord recordKind = 2
	tombstone  recordKind = 3
)

const flagFinal = 1

// header is the header of a record.
type header struct {
	kind    recordKind
	shard   uint8
	k, m    uint8
	id      ID
	key     keyHash
	size    int64
	lsn     uint64
	seq     uint32
	final   bool
	length  uint32 // payload length
	synced  uint32
	seconds uint32
	low     uint32
	high    uint32
}

// blocks returns the number of checksums in the table.
func (h *header) blocks() int { return int(h.length+blockSize-1) / blockSize }

// payloadAt returns the offset of the payload in the record.
func (h *header) payloadAt() int { return recordHeaderSize + 4*h.blocks() }

// span returns the length of the record in its file, without the zeroes up to a page boundary.
func (h *header) span() int { return align(h.payloadAt() + int(h.length)) }

func align(n int) int { return (n + 7) &^ 7 }

// at is a position in a segment. The nonce and the number of the segment are part of every record's checksum.
type at struct {
	nonce  [8]byte
	number uint32
	off    uint32
}

// put writes the header and the table of checksums to dst, which has payloadAt bytes.
func (h *header) put(dst []byte, where at, sums []uint32) {
	le := binary.LittleEndian
	copy(dst, recordMagic)
	dst[4], dst[5], dst[6], dst[7] = byte(h.kind), h.shard, h.k, h.m
	copy(dst[8:], h.id[:])
	copy(dst[24:], h.key[:])
	le.PutUint64(dst[56:], uint64(h.size))
	le.PutUint64(dst[64:], h.lsn)
	le.PutUint32(dst[72:], h.seq)
	var flags uint32
	if h.final {
		flags = flagFinal
	}
	le.PutUint32(dst[76:], flags)
	le.PutUint32(dst[80:], h.length)
	le.PutUint32(dst[84:], h.synced)
	le.PutUint32(dst[88:], h.seconds)
	le.PutUint32(dst[92:], h.low)
	le.PutUint32(dst[96:], h.high)
	for i, sum := range sums {
		le.PutUint32(dst[recordHeaderSize+4*i:], sum)
	}
	le.PutUint32(dst[100:], headerSum(dst[:recordHeaderSize+4*len(sums)], where))
}

func headerSum(b []byte, where at) uint32 {
	var seed [16]byte
	copy(seed[:], where.nonce[:])
	binary.LittleEndian.PutUint32(seed[8:], where.number)
	binary.LittleEndian.PutUint32(seed[12:], where.off)
	sum := crc32.Update(0, castagnoli, seed[:])
	sum = crc32.Update(sum, castagnoli, b[:100])
	return crc32.Update(sum, castagnoli, b[recordHeaderSize:])
}

// errNoRecord means that no record begins at a position.
var errNoRecord = errors.New("no record at this offset")

// parseLength decodes the part of a header that tells the length of header and table.
func parseLength(b []byte) (h header, err error) {
	le := binary.LittleEndian
	if len(b) < recordHeaderSize || string(b[:4]) != string(recordMagic) {
		return h, errNoRecord
	}
	h = header{
		kind: recordKind(b[4]), shard: b[5], k: b[6], m: b[7], id: ID(b[8:24]), key: keyHash(b[24:56]),
		size: int64(le.Uint64(b[56:])), lsn: le.Uint64(b[64:]), seq: le.Uint32(b[72:]),
		final: le.Uint32(b[76:])&flagFinal != 0, length: le.Uint32(b[80:]), synced: le.Uint32(b[84:]),
		seconds: le.Uint32(b[88:]), low: le.Uint32(b[92:]), high: le.Uint32(b[96:]),
	}
	if h.length > bandSize || h.kind < putRecord || h.kind > tombstone {
		return h, errNoRecord
	}
	return h, nil
}

// parse decodes and verifies a header with its table, which b contains in full.
func parse(b []byte, where at) (h header, err error) {
	if h, err = parseLength(b); err != nil {
		return h, err
	}
	if len(b) < h.payloadAt() {
		return h, errNoRecord
	}
	if binary.LittleEndian.Uint32(b[100:]) != headerSum(b[:h.payloadAt()], where) {
		return h, fmt.Errorf("record header at %d of segment %d: %w", where.off, where.number, ErrCorrupt)
	}
	return h, nil
}

// blockSum returns the checksum of block i from a verified header with its table.
func blockSum(b []byte, i int) uint32 {
	return binary.LittleEndian.Uint32(b[recordHeaderSize+4*i:])
}

// checksum returns a block's CRC32C.
func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// fileHeader is the header of a segment file.
type fileHeader struct {
	at
	format     uint32
	node       fsm.NodeID
	prev       uint32
	prevLength uint32
}

// behind returns the position of the record that follows one at off.
func (h *fileHeader) behind(r *header, off int64) int64 {
	end := off + int64(r.span())
	if h.format == pagedFormat && large(r) {
		return (end + filePage - 1) &^ (filePage - 1)
	}
	return end
}

// large reports whether a record has at least 256 KiB and is not the only one of its shard. That is a part of pagedFormat.
func large(r *header) bool { return r.length >= bandSize/2 && (r.seq > 0 || !r.final) }

const maxNodeID = 91

// put writes the header into a segment's first bytes.
func (h *fileHeader) put(b []byte) error {
	if len(h.node) > maxNodeID {
		return fmt.Errorf("node id of %d bytes: %w", len(h.node), fsm.ErrInvalid)
	}
	clear(b[:fileHeaderSize])
	copy(b, fileMagic)
	binary.LittleEndian.PutUint32(b[8:], h.format)
	binary.LittleEndian.PutUint32(b[12:], h.number)
	copy(b[16:], h.nonce[:])
	b[24] = byte(len(h.node))
	copy(b[25:], h.node)
	binary.LittleEndian.PutUint32(b[116:], h.prev)
	binary.LittleEndian.PutUint32(b[120:], h.prevLength)
	binary.LittleEndian.PutUint32(b[124:], checksum(b[:124]))
	return nil
}

// errFormat means that a newer version wrote the segment.
var errFormat = errors.New("segment file has a newer format: upgrade this node")

// parseFileHeader decodes and verifies a segment's first bytes.
func parseFileHeader(b []byte) (h fileHeader, err error) {
	le := binary.LittleEndian
	if len(b) < fileHeaderSize || string(b[:8]) != string(fileMagic) || b[24] > maxNodeID ||
		le.Uint32(b[124:]) != checksum(b[:124]) {
		return h, fmt.Errorf("segment file header: %w", ErrCorrupt)
	}
	if h.format = le.Uint32(b[8:]); h.format != plainFormat && h.format != pagedFormat {
		return h, fmt.Errorf("format %d: %w", h.format, errFormat)
	}
	h.at = at{nonce: [8]byte(b[16:24]), number: le.Uint32(b[12:])}
	h.node = fsm.NodeID(b[25 : 25+b[24]])
	h.prev, h.prevLength = le.Uint32(b[116:]), le.Uint32(b[120:])
	return h, nil
}
