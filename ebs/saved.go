package ebs

import (
	"iter"

	"hive/fsm"
)

// SavedChunk is a chunk of a volume in a backup.
type SavedChunk struct {
	Ref     fsm.BlobRef
	page    uint32
	key     *sectors
	extents []extent
}

// Extents decrypts the chunk's bytes in place, and yields those that are in use with their offsets in the volume.
func (c SavedChunk) Extents(data []byte) iter.Seq2[int64, []byte] {
	return func(yield func(int64, []byte) bool) {
		for _, e := range c.extents {
			sector := int64(c.page)*pageSector + int64(e.start)
			p := data[int64(e.first)*sectorSize:][:int64(e.n)*sectorSize]
			c.key.open(p, sector)
			if !yield(sector*sectorSize, p) {
				return
			}
		}
	}
}

// SavedVolume is a volume in a backup. Its blobs can only be read whole, so it is visited by chunk and not by offset.
type SavedVolume struct {
	Map  fsm.VolumeMap
	Key  []byte // the data key; nil if it is not encrypted
	Read func(fsm.BlobRef) ([]byte, error)
}

// Chunks visits the chunks that are in use, always in the same order. It reads only the map.
func (s SavedVolume) Chunks(visit func(SavedChunk) error) error {
	if s.Map.Root == nil {
		return nil
	}
	r, err := readSaved(s, *s.Map.Root, decodeRoot)
	if err != nil {
		return err
	}
	for _, entry := range r.pages {
		if err := s.visitPage(entry, visit); err != nil {
			return err
		}
	}
	return nil
}

func readSaved[T any](s SavedVolume, ref fsm.BlobRef, decode func([]byte) (*T, error)) (*T, error) {
	if ref.Size <= 0 || ref.Size > maxMapBlob {
		return nil, errMap
	}
	raw, err := s.Read(ref)
	if err != nil {
		return nil, err
	}
	return decode(raw)
}

func (s SavedVolume) visitPage(entry rootEntry, visit func(SavedChunk) error) error {
	p, err := readSaved(s, entry.ref, decodePage)
	if err != nil {
		return err
	}
	var key *sectors
	if entry.sealed {
		if key, err = newSectors(s.Key); err != nil {
			return err
		}
	}
	byChunk := make([][]extent, len(p.chunks))
	for _, e := range p.extents {
		byChunk[e.chunk] = append(byChunk[e.chunk], e)
	}
	for i, extents := range byChunk {
		if p.chunks[i].Size > chunkMax {
			return errMap
		}
		if len(extents) == 0 {
			continue
		}
		if err := visit(SavedChunk{p.chunks[i], entry.index, key, extents}); err != nil {
			return err
		}
	}
	return nil
}
