package raftnode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"weak"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"
)

// A pack is a record of raft-boltdb that holds several consecutive commands of one term:
//
//	Index       that of the first entry
//	Term        that of all entries
//	Type        packType
//	Data        the entries as in the body of a journal's frame, compressed as a block of S2
//	Extensions  4 bytes number of entries | 4 bytes CRC32C of index, term, number and Data
//
// The checksum is not that of an entry, so no reader can take a pack for one.
const (
	packType raft.LogType = 0xff
	// packBytes limits a pack before compression. To read one entry, all of its pack is decompressed.
	packBytes = 32 << 10
)

// span is the range of entries in a pack.
type span struct {
	first, last uint64
	// decoded serves those who read the entries one after the other. The garbage collector bounds how many packs stay in memory.
	decoded weak.Pointer[[]raft.Log] // guarded by packedStore.mu
}

// packable returns how many entries at the start of logs go into one record. It is at least one.
func packable(logs []*raft.Log) int {
	size := 0
	for n, l := range logs {
		size += entryHead + len(l.Data) + len(l.Extensions)
		if size > packBytes || l.Type != raft.LogCommand || l.Term != logs[0].Term || l.Index != logs[0].Index+uint64(n) {
			return max(n, 1)
		}
	}
	return len(logs)
}

// pack returns the record for entries that are packable. A single entry is its own record.
func pack(logs []*raft.Log) *raft.Log {
	if len(logs) == 1 {
		return logs[0]
	}
	body := make([]byte, 0, packBytes)
	for _, l := range logs {
		body = appendEntry(body, l)
	}
	record := &raft.Log{Index: logs[0].Index, Term: logs[0].Term, Type: packType, Data: s2.EncodeBetter(nil, body)}
	record.Extensions = packTrailer(record, uint32(len(logs)))
	return record
}

// packTrailer returns the Extensions of a pack.
func packTrailer(record *raft.Log, count uint32) []byte {
	head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, record.Index), record.Term)
	sum := crc32.Update(crc32.Checksum(binary.BigEndian.AppendUint32(head, count), castagnoli), castagnoli, record.Data)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, count), sum)
}

// spanOf checks a pack and returns its range.
func spanOf(record *raft.Log) (*span, error) {
	if len(record.Extensions) == 4+crcSize {
		if count := binary.BigEndian.Uint32(record.Extensions); count > 0 && bytes.Equal(record.Extensions, packTrailer(record, count)) {
			return &span{first: record.Index, last: record.Index + uint64(count) - 1}, nil
		}
	}
	return nil, fmt.Errorf("checksum of the pack of entries at %d", record.Index)
}

// unpack returns the entries of a record, which may be a pack or a single entry.
func unpack(record *raft.Log) ([]raft.Log, error) {
	if record.Type != packType {
		return []raft.Log{*record}, nil
	}
	s, err := spanOf(record)
	if err != nil {
		return nil, err
	}
	if size, err := s2.DecodedLen(record.Data); err != nil || size > packBytes {
		return nil, errors.Join(fmt.Errorf("size of the pack of entries at %d", s.first), err)
	}
	body, err := s2.Decode(nil, record.Data)
	if err != nil {
		return nil, fmt.Errorf("pack of entries at %d: %w", s.first, err)
	}
	entries, whole := parseEntries(body, s.first)
	if !whole || uint64(len(entries)) != s.last-s.first+1 {
		return nil, fmt.Errorf("the pack at %d does not have the entries up to %d", s.first, s.last)
	}
	return entries, nil
}
