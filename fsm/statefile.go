package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"go.etcd.io/bbolt"
)

// The state file is a bbolt file with one bucket per table and one for the header. bbolt stores no checksums, so the
// file has its own:
//
//	header   "\x00meta"/"header": 4 bytes CRC32C of the rest | format | class | clean (0 or 1) |
//	         applied index | count of records | sum of the records' CRCs (8 bytes each, big endian) | boot id
//	record   table/key: the record in CBOR | 4 bytes CRC32C of lengths, table, key and CBOR
//	indexes  "\x00meta"/"indexes" and a bucket for each, see index.go
//
// Every write of a record changes the count and the sum in the same transaction. So a lost page is detected as well as
// an altered one.
const (
	stateFormat = 1
	headerFixed = 4 + 3 + 3*8
	crcSize     = 4
)

var (
	metaBucket = []byte("\x00meta") // no table's name begins with a zero byte
	keyHeader  = []byte("header")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// ErrStateCorrupt means that the state file cannot be read. The file is derived: if it is removed, the next start
// builds it again from snapshot and log.
var ErrStateCorrupt = errors.New("state file is corrupt")

// header is the header of the state file.
type header struct {
	class   Class
	clean   bool   // closed by Close
	applied uint64 // index of the last entry in the state
	boot    string // boot id of the host when the file was opened
	tally          // count and sum of the records
	indexes tally  // count and sum of the indexes' entries
}

// tally is a count of values and the sum of their CRCs.
type tally struct{ records, sum uint64 }

func (t *tally) add(value []byte) {
	t.records++
	t.sum += uint64(valueCRC(value))
}

func (t *tally) remove(value []byte) {
	if value != nil {
		t.records--
		t.sum -= uint64(valueCRC(value))
	}
}

func (h *header) encode() []byte {
	out := make([]byte, 4, headerFixed+len(h.boot))
	out = append(out, stateFormat, byte(h.class), 0)
	if h.clean {
		out[6] = 1
	}
	out = binary.BigEndian.AppendUint64(out, h.applied)
	out = binary.BigEndian.AppendUint64(out, h.records)
	out = binary.BigEndian.AppendUint64(out, h.sum)
	out = append(out, h.boot...)
	binary.BigEndian.PutUint32(out, crc32.Checksum(out[4:], castagnoli))
	return out
}

func decodeHeader(raw []byte) (header, error) {
	if len(raw) < headerFixed || binary.BigEndian.Uint32(raw) != crc32.Checksum(raw[4:], castagnoli) {
		return header{}, fmt.Errorf("%w: header of %d bytes", ErrStateCorrupt, len(raw))
	}
	if raw[4] != stateFormat || raw[6] > 1 {
		return header{}, fmt.Errorf("%w: format %d", ErrStateCorrupt, raw[4])
	}
	return header{
		class: Class(raw[5]), clean: raw[6] == 1,
		applied: binary.BigEndian.Uint64(raw[7:]),
		tally:   tally{records: binary.BigEndian.Uint64(raw[15:]), sum: binary.BigEndian.Uint64(raw[23:])},
		boot:    string(raw[31:]),
	}, nil
}

// headerOf reads the header. It panics with corruptState if that fails.
func headerOf(tx *bbolt.Tx) header {
	defer unreadable()
	meta := tx.Bucket(metaBucket)
	if meta == nil {
		panic(corruptState{errors.New("no header")})
	}
	h, err := decodeHeader(meta.Get(keyHeader))
	if err != nil {
		panic(corruptState{err})
	}
	h.readIndexes(meta.Get(keyIndexes))
	return h
}

func (h *header) write(tx *bbolt.Tx) error {
	meta, err := tx.CreateBucketIfNotExists(metaBucket)
	if err != nil {
		return fmt.Errorf("write header: %w", err)
	}
	if err := errors.Join(meta.Put(keyHeader, h.encode()), meta.Put(keyIndexes, h.encodeIndexes())); err != nil {
		return fmt.Errorf("write header: %w", err)
	}
	return nil
}

// sealValue appends the checksum of a record to its body.
func sealValue(table string, key, body []byte) []byte {
	return binary.BigEndian.AppendUint32(body, recordCRC(table, key, body))
}

// openValue checks the checksum of a stored value and returns the record's body.
func openValue(table string, key, value []byte) ([]byte, error) {
	if len(value) < crcSize {
		return nil, fmt.Errorf("%w: record of %d bytes", ErrStateCorrupt, len(value))
	}
	body := value[:len(value)-crcSize]
	if recordCRC(table, key, body) != valueCRC(value) {
		return nil, fmt.Errorf("%w: checksum of a record", ErrStateCorrupt)
	}
	return body, nil
}

func valueCRC(value []byte) uint32 {
	if len(value) < crcSize {
		panic(corruptState{fmt.Errorf("record of %d bytes", len(value))})
	}
	return binary.BigEndian.Uint32(value[len(value)-crcSize:])
}

func recordCRC(table string, key, body []byte) uint32 {
	head := make([]byte, 0, 64)
	head = binary.BigEndian.AppendUint32(head, uint32(len(table)))
	head = binary.BigEndian.AppendUint32(head, uint32(len(key)))
	// Passing head to crc32.Update would cost a heap allocation for every record that is read.
	sum := ^uint32(0)
	for _, b := range append(head, table...) {
		sum = castagnoli[byte(sum)^b] ^ sum>>8
	}
	sum = crc32.Update(^sum, castagnoli, key)
	return crc32.Update(sum, castagnoli, body)
}
