package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"time"

	"github.com/hashicorp/raft"

	"hive/internal/vfs"
)

// journal is where the log's newest entries are written first: one write and one sync each time, and no allocation by the
// file system once the files have grown. Two files take turns: while one is written, the entries of the other move to bolt.
//
// Each append is a frame. It begins at a multiple of 4096 bytes, so that a write never touches a block that was synced before:
//
//	head   8 bytes turn | 8 index of the first entry | 4 number of entries | 4 length of the body | 4 CRC32C of the body | 4 CRC32C of the head
//	entry  8 bytes term | 8 seconds and 4 nanoseconds of AppendedAt | 1 type | 4 length of Data | 4 length of Extensions | Data | Extensions
//
// Turns begin at a random number and grow by one, so frames of earlier turns, and of other journals, are told apart.
//
// A frame is written only after all before it were synced. So its head alone proves that the entries before its first one
// were on the disk: when they are missing, the disk has lost them. An unreadable frame without another behind it was
// interrupted, and nobody was told that it was written.
type journal struct {
	fs    vfs.FS
	dir   string
	limit int64 // of a file's size

	turn  uint64 // of the file that is written
	at    int64  // where the next frame begins
	begun bool   // something was written in this turn, whole or not
	files [2]journalFile
	buf   []byte
}

// journalFile is one of the two files. Turn t is in file t%2.
type journalFile struct {
	vfs.File
	size int64 // as far as it was written at least once
}

const (
	journalBlock = 4096
	journalLimit = 1 << 20
	// journalRead is how much of a file is read at a start. Files of other versions may be larger than journalLimit.
	journalRead = 4 << 20
	// journalGrowth is what a file grows by. It is filled with zeros, for the file system syncs no more than the data when blocks
	// are written that were written before.
	journalGrowth = 256 << 10

	frameHead = 8 + 8 + 4 + 4 + 4 + 4
	entryHead = 8 + 8 + 4 + 1 + 4 + 4
)

func (j *journal) name(turn uint64) string {
	return path.Join(j.dir, fmt.Sprintf("journal-%d", turn%2))
}

// open opens the two files. It creates those that are missing if create is set.
func (j *journal) open(create bool) error {
	for i := range j.files {
		if j.files[i].File != nil {
			continue
		}
		f, err := j.fs.Open(j.name(uint64(i)))
		if vfs.IsNotExist(err) && create {
			f, err = j.fs.Create(j.name(uint64(i)))
		}
		if err != nil {
			return err
		}
		size, err := f.Size()
		if err != nil {
			return errors.Join(err, f.Close())
		}
		j.files[i] = journalFile{f, size / journalBlock * journalBlock}
	}
	if create {
		return j.fs.SyncDir(j.dir) // a process may have ended between the creation and the sync
	}
	return nil
}

func (j *journal) close() (err error) {
	for i := range j.files {
		if f := j.files[i].File; f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}

// begin begins the next turn. The entries of the turn before the present one must be in bolt.
func (j *journal) begin() { j.turn, j.at, j.begun = j.turn+1, 0, false }

func frameSize(entries []raft.Log) int64 {
	size := frameHead
	for i := range entries {
		size += entryHead + len(entries[i].Data) + len(entries[i].Extensions)
	}
	return blocks(size)
}

// blocks rounds a length up to whole blocks.
func blocks(n int) int64 { return int64(n+journalBlock-1) / journalBlock * journalBlock }

// fits tells whether a frame fits into what is left of the turn.
func (j *journal) fits(size int64) bool { return j.at+size <= j.limit }

// takes tells whether an append is small enough for the journal.
func (j *journal) takes(size int64) bool { return size <= j.limit/4 }

// put appends a frame that fits, durably. After an error the frame may be put again: all of it is written anew.
func (j *journal) put(entries []raft.Log) error {
	f := &j.files[j.turn%2]
	j.buf = appendFrame(j.buf[:0], j.turn, entries)
	size := int64(len(j.buf))
	end := j.at + size
	if end > f.size {
		end = min((end+journalGrowth-1)/journalGrowth*journalGrowth, j.limit)
		j.buf = append(j.buf, make([]byte, end-j.at-size)...)
	}
	j.begun = true
	if _, err := f.WriteAt(j.buf, j.at); err != nil {
		return err
	}
	if err := f.Datasync(); err != nil {
		return err
	}
	f.size = max(f.size, end)
	j.at += size
	if cap(j.buf) > journalGrowth/4 {
		j.buf = nil
	}
	return nil
}

func appendFrame(b []byte, turn uint64, entries []raft.Log) []byte {
	b = append(b, make([]byte, frameHead)...)
	for i := range entries {
		b = appendEntry(b, &entries[i])
	}
	body := b[frameHead:]
	binary.BigEndian.PutUint64(b, turn)
	binary.BigEndian.PutUint64(b[8:], entries[0].Index)
	binary.BigEndian.PutUint32(b[16:], uint32(len(entries)))
	binary.BigEndian.PutUint32(b[20:], uint32(len(body)))
	binary.BigEndian.PutUint32(b[24:], crc32.Checksum(body, castagnoli))
	binary.BigEndian.PutUint32(b[frameHead-4:], crc32.Checksum(b[:frameHead-4], castagnoli))
	return append(b, make([]byte, blocks(len(b))-int64(len(b)))...)
}

func appendEntry(b []byte, l *raft.Log) []byte {
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.Unix()))
	b = binary.BigEndian.AppendUint32(b, uint32(l.AppendedAt.Nanosecond()))
	b = append(b, byte(l.Type))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Data)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
	return append(append(b, l.Data...), l.Extensions...)
}

// frame is a frame's head.
type frame struct {
	turn, first          uint64
	count, length, check uint32
}

func parseFrame(b []byte) (f frame, ok bool) {
	if len(b) < frameHead || binary.BigEndian.Uint32(b[frameHead-4:]) != crc32.Checksum(b[:frameHead-4], castagnoli) {
		return f, false
	}
	return frame{
		binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]),
		binary.BigEndian.Uint32(b[16:]), binary.BigEndian.Uint32(b[20:]), binary.BigEndian.Uint32(b[24:]),
	}, true
}

// entries returns what the frame at the start of b has, and whether all of it is whole. They share the memory of b.
func (f frame) entries(b []byte) (out []raft.Log, whole bool) {
	b = b[frameHead:]
	if uint64(len(b)) < uint64(f.length) || crc32.Checksum(b[:f.length], castagnoli) != f.check {
		return nil, false
	}
	out, whole = parseEntries(b[:f.length], f.first)
	return out, whole && len(out) == int(f.count)
}

// parseEntries reads what appendEntry has written, and tells whether that was all of b. The entries share the memory of b.
func parseEntries(b []byte, first uint64) (out []raft.Log, whole bool) {
	for index := first; len(b) >= entryHead; index++ {
		data, ext := uint64(binary.BigEndian.Uint32(b[21:])), uint64(binary.BigEndian.Uint32(b[25:]))
		if uint64(len(b)-entryHead) < data+ext {
			return nil, false
		}
		l := raft.Log{
			Index: index, Term: binary.BigEndian.Uint64(b), Type: raft.LogType(b[20]),
			AppendedAt: time.Unix(int64(binary.BigEndian.Uint64(b[8:])), int64(binary.BigEndian.Uint32(b[16:]))),
		}
		b = b[entryHead:]
		l.Data, l.Extensions, b = b[:data:data], b[data:data+ext:data+ext], b[data+ext:]
		out = append(out, l)
	}
	return out, len(b) == 0
}

// recovered is what a journal had when it was opened.
type recovered struct {
	entries []raft.Log
	// synced is an index up to which the disk had every entry, whether they are still there or not. It is 0 without a frame.
	synced uint64
}

// recover reads the turns after moved, of which there are two at most, and leaves the journal at their end.
func (j *journal) recover(moved uint64) (r recovered, err error) {
	var last struct { // the last whole frame
		f   vfs.File
		raw []byte
		at  int64
	}
	for turn := moved + 1; turn <= moved+2; turn++ {
		f := j.files[turn%2]
		raw := make([]byte, min(f.size, journalRead))
		if _, err := f.ReadAt(raw, 0); err != nil && !errors.Is(err, io.EOF) {
			return r, err
		}
		gap := false
		for at := int64(0); at < int64(len(raw)); {
			head, ok := parseFrame(raw[at:])
			if !ok || head.turn != turn {
				gap = true // a frame behind it shows by its first entry whether something is missing
				at += journalBlock
				continue
			}
			r.synced = max(r.synced, head.first-1)
			entries, whole := head.entries(raw[at:])
			if n := len(r.entries); !whole || gap || n > 0 && r.entries[n-1].Index+1 != head.first {
				gap = true
				at += journalBlock
				continue
			}
			size := blocks(frameHead + int(head.length))
			last.f, last.raw, last.at = f, raw[at:at+size], at
			r.entries = append(r.entries, entries...)
			at += size
		}
	}
	// The last frame may be in the page cache only, and after a sync that failed it would never leave it. It is written again
	// before anybody counts on it.
	if last.f != nil {
		if _, err := last.f.WriteAt(last.raw, last.at); err != nil {
			return r, err
		}
		if err := last.f.Datasync(); err != nil {
			return r, err
		}
	}
	j.turn, j.at, j.begun = moved+2, j.limit, true
	return r, nil
}
