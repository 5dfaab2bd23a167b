// Package vmatest writes VMA archives for tests.
package vmatest

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"

	"hive/vm/image/vma"
)

// Disk is the content of a device.
type Disk struct {
	Name string // "drive-scsi0"
	*io.SectionReader
}

// Archive returns a backup whose clusters are shuffled, as a busy machine's would be.
func Archive(config string, disks ...Disk) ([]byte, error) {
	head, blobs := make([]byte, 12<<10), []byte{0}
	blob := func(pointer int, text string) {
		binary.BigEndian.PutUint32(head[pointer:], uint32(len(blobs)))
		blobs = append(binary.LittleEndian.AppendUint16(blobs, uint16(len(text))), text...)
	}
	copy(head, vma.Magic)
	blob(2044, "qemu-server.conf\x00")
	blob(3068, config)
	var clusters []vma.Cluster
	for i, d := range disks {
		blob(4096+32*(i+1), d.Name+"\x00")
		binary.BigEndian.PutUint64(head[4096+32*(i+1)+8:], uint64(d.Size()))
		for at := int64(0); at < d.Size(); at += vma.ClusterSize {
			clusters = append(clusters, vma.Cluster{Device: uint8(i + 1), Offset: at})
		}
	}
	for i, n := range []int{len(head), len(blobs), len(head) + len(blobs)} {
		binary.BigEndian.PutUint32(head[48+4*i:], uint32(n))
	}
	out := withSum(append(head, blobs...), 32)
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(clusters), reflect.Swapper(clusters))
	for some := range slices.Chunk(clusters, 59) {
		next, err := extent(some, disks)
		if err != nil {
			return nil, err
		}
		out = append(out, next...)
	}
	return out, nil
}

func extent(clusters []vma.Cluster, disks []Disk) ([]byte, error) {
	out, zeros := append([]byte("VMAE"), make([]byte, 508)...), make([]byte, 4096)
	for i, c := range clusters {
		data, info := make([]byte, vma.ClusterSize), uint64(c.Device)<<32|uint64(c.Offset/vma.ClusterSize)
		if _, err := disks[c.Device-1].ReadAt(data, c.Offset); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		for n := range 16 {
			if block := data[n*4096:][:4096]; !bytes.Equal(block, zeros) {
				out, info = append(out, block...), info|1<<(48+n)
			}
		}
		binary.BigEndian.PutUint64(out[40+8*i:], info)
	}
	binary.BigEndian.PutUint16(out[6:], uint16(len(out)/4096))
	withSum(out[:512], 24)
	return out, nil
}

func withSum(head []byte, at int) []byte {
	sum := md5.Sum(head)
	copy(head[at:], sum[:])
	return head
}
