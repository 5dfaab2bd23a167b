package ebs

import "hive/internal/fastaes"

// sectors encrypts and decrypts the sectors of a volume with AES-256 in XTS mode (IEEE 1619). The tweak is the number of
// the sector in the volume. So a sector has the same ciphertext in the log and in a chunk, and any range of sectors can
// be read alone. A nil *sectors belongs to a volume that is not encrypted, and changes nothing.
type sectors struct{ xts *fastaes.XTS }

// newSectors returns the cipher for a key whose first half is for the data, and its second for the tweaks.
func newSectors(key []byte) (*sectors, error) {
	xts, err := fastaes.NewXTS(key)
	return &sectors{xts}, err
}

// seal encrypts whole sectors from src to dst, which may be the same. first is the number of the first sector.
func (s *sectors) seal(dst, src []byte, first int64) {
	if s != nil {
		s.xts.Encrypt(dst, src, uint64(first))
	}
}

// open decrypts whole sectors in place.
func (s *sectors) open(p []byte, first int64) {
	if s != nil {
		s.xts.Decrypt(p, p, uint64(first))
	}
}

// zeros reports whether encrypted sectors have only zeros in the clear. It stops at the first one that has not.
func (s *sectors) zeros(p []byte, first int64) bool {
	if s == nil {
		return allZero(p)
	}
	sector := make([]byte, sectorSize)
	for ; len(p) > 0; p, first = p[sectorSize:], first+1 {
		if s.xts.Decrypt(sector, p[:sectorSize], uint64(first)); !allZero(sector) {
			return false
		}
	}
	return true
}
