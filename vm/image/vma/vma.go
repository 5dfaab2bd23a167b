// Package vma reads Proxmox VE's backups of virtual machines as a stream. The layout is that of vma_spec.txt in
// Proxmox's QEMU. Numbers are big endian, apart from the lengths of blobs.
//
//	header                                       extent
//	   0   8  "VMA", 0, version 1                 0   4  "VMAE"
//	   8  16  UUID                                6   2  number of 4 KiB blocks that follow
//	  32  16  MD5 of the header                   8  16  UUID
//	  48  12  offset and size of the blobs,      24  16  MD5 of these 512 bytes
//	          size of the header                 40      59 clusters of 8 bytes:
//	2044      256 names of files, as blobs                0  2  mask of the blocks that are not zero
//	3068      256 contents of files, as blobs             3  1  device; 0: unused
//	4096      256 devices of 32 bytes:                    4  4  number of the cluster
//	          name as a blob, and at 8 the size
package vma

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Magic starts an archive.
const Magic = "VMA\x00\x00\x00\x00\x01"

// ClusterSize is the unit in which devices are saved.
const ClusterSize = 64 << 10

const (
	blockSize   = 4 << 10
	fixedHeader = 12 << 10
	maxHeader   = 32 << 20
	extentHead  = 512
)

// ErrDamaged is the error of an archive that does not match the format.
var ErrDamaged = errors.New("the VMA archive is damaged or truncated; copy or create it again")

// Device is a saved disk.
type Device struct {
	Name string // "drive-scsi0"
	Size int64
}

// Reader reads an archive once.
type Reader struct {
	Files   map[string][]byte // "qemu-server.conf" describes the machine
	Devices map[uint8]Device

	r    io.Reader
	uuid []byte
}

// NewReader reads the header.
func NewReader(r io.Reader) (*Reader, error) {
	head := make([]byte, fixedHeader)
	if err := readFull(r, head); err != nil {
		return nil, err
	}
	word := func(at int) int64 { return int64(binary.BigEndian.Uint32(head[at:])) }
	start, end, size := word(48), word(48)+word(52), word(56)
	if !bytes.HasPrefix(head, []byte(Magic)) || size < fixedHeader || size > maxHeader || end > size {
		return nil, ErrDamaged
	}
	head = append(head, make([]byte, size-fixedHeader)...)
	if err := readFull(r, head[fixedHeader:]); err != nil {
		return nil, err
	}
	if !verify(head, 32) {
		return nil, ErrDamaged
	}
	blob := func(pointer int) []byte {
		at := start + word(pointer)
		if at == start || at+2 > end {
			return nil
		}
		return head[at+2 : min(end, at+2+int64(binary.LittleEndian.Uint16(head[at:])))]
	}
	out := &Reader{Files: map[string][]byte{}, Devices: map[uint8]Device{}, r: r, uuid: head[8:24]}
	for i := range 256 {
		if name := bytes.TrimRight(blob(2044+4*i), "\x00"); len(name) > 0 {
			out.Files[string(name)] = blob(3068 + 4*i)
		}
		if name := bytes.TrimRight(blob(4096+32*i), "\x00"); len(name) > 0 {
			out.Devices[uint8(i)] = Device{string(name), int64(binary.BigEndian.Uint64(head[4096+32*i+8:]))}
		}
	}
	return out, nil
}

func readFull(r io.Reader, p []byte) error {
	if _, err := io.ReadFull(r, p); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// verify checks a header's MD5, which was computed with zeros in its place.
func verify(head []byte, at int) bool {
	want := [md5.Size]byte(head[at:])
	clear(head[at : at+md5.Size])
	return md5.Sum(head) == want
}

// Cluster is a part of a device. Data is nil for zeros, and is valid only during the visit.
type Cluster struct {
	Device uint8
	Offset int64
	Data   []byte
}

// Clusters visits the rest of the archive. A backup of a running machine has them in any order. The format has no end
// mark, so the caller must check that it has seen all of a device's.
func (r *Reader) Clusters(visit func(Cluster) error) error {
	head, data := make([]byte, extentHead), make([]byte, ClusterSize)
	for {
		if err := readFull(r.r, head); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if string(head[:4]) != "VMAE" || !bytes.Equal(head[8:24], r.uuid) || !verify(head, 24) {
			return ErrDamaged
		}
		for info := range slices.Chunk(head[40:], 8) {
			if info[3] == 0 {
				continue
			}
			c, err := r.cluster(info, data)
			if err == nil {
				err = visit(c)
			}
			if err != nil {
				return err
			}
		}
	}
}

func (r *Reader) cluster(info, data []byte) (Cluster, error) {
	c := Cluster{Device: info[3], Offset: int64(binary.BigEndian.Uint32(info[4:])) * ClusterSize}
	mask := binary.BigEndian.Uint16(info)
	if c.Offset >= r.Devices[c.Device].Size {
		return c, ErrDamaged
	}
	if mask == 0 {
		return c, nil
	}
	c.Data = data
	for block := range slices.Chunk(data, blockSize) {
		if mask&1 == 0 {
			clear(block)
		} else if err := readFull(r.r, block); err != nil {
			return c, err
		}
		mask >>= 1
	}
	return c, nil
}
