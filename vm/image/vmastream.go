package image

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"hive/internal/vfs"
	"hive/vm/image/vma"
)

// VMA is the Format of a disk that can only be read by Machine.Blocks.
const VMA = "vma"

const clustersPerBlock = BlockSize / vma.ClusterSize

// vmaStream assembles blocks from an archive's clusters. Incomplete ones wait in a file, which stays small unless the
// machine was busy during its backup.
type vmaStream struct {
	*vma.Reader
	name    string
	disks   map[uint8]int     // by device
	seen    map[uint8][]uint8 // for each block, a bit per cluster
	waiting *os.File
	slots   map[[2]int64]int64 // offsets in waiting, by device and block
	free    []int64
}

// openVMA returns false for a file with other content.
func (o opening) openVMA(ctx context.Context, file string) (found bool, err error) {
	in, name := o.Stdin, "standard input"
	if file != "-" {
		if _, err := absolute(file); err != nil {
			return false, err
		}
		if in, err = o.openFile(file, 0); err != nil {
			return false, err
		}
		name = filepath.Base(file)
	}
	buffered := bufio.NewReaderSize(&countingReader{ctx: ctx, r: in, read: func(int64) {}}, 1<<20)
	start := func() head {
		first, _ := buffered.Peek(len(vma.Magic)) // whoever reads the file next reports the error
		return head{first: first}
	}
	if decode := start().decoder(); decode != nil {
		plain, err := decode(buffered)
		if err != nil {
			return false, decodeError(ctx, err)
		}
		o.files, buffered = append(o.files, plain), bufio.NewReader(plain)
	}
	switch {
	case start().at(0, vma.Magic):
		return true, o.readVMAHeader(buffered, name)
	case file == "-":
		return false, errors.New("standard input is not a VMA archive: save other formats to a file first")
	}
	return false, nil
}

func (o opening) readVMAHeader(r io.Reader, name string) (err error) {
	s := &vmaStream{name: name, disks: map[uint8]int{}, seen: map[uint8][]uint8{}, slots: map[[2]int64]int64{}}
	if s.Reader, err = vma.NewReader(r); err != nil {
		return err
	}
	ids := map[string]uint8{}
	for id, d := range s.Devices {
		ids[strings.TrimPrefix(d.Name, "drive-")] = id
	}
	for _, drive := range o.readProxmox(parseSettings(s.Files["qemu-server.conf"], ":")) {
		id, saved := ids[drive]
		if !saved {
			o.Notes = append(o.Notes, "The disk "+drive+" is not in the backup.")
			continue
		}
		if err := checkSize(s.Devices[id].Size); err != nil {
			return err
		}
		s.disks[id] = len(o.Disks)
		o.Disks = append(o.Disks, &Disk{Name: drive + " of " + name, Format: VMA, Size: s.Devices[id].Size})
	}
	if id, ok := ids[variablesDrive]; ok {
		o.Variables = make([]byte, min(max(0, s.Devices[id].Size), maxVariables))
	}
	if s.waiting, err = os.CreateTemp(o.temp, "blocks-*"); err == nil {
		o.stream, o.files = s, append(o.files, s.waiting)
	}
	return err
}

func (s *vmaStream) blocks(m *Machine, visit func(Block) error, progress func(string, int64, int64)) error {
	var done, total int64
	for id := range s.disks {
		clusters := (s.Devices[id].Size + vma.ClusterSize - 1) / vma.ClusterSize
		total += clusters
		s.seen[id] = make([]uint8, clusters/clustersPerBlock+1)
		s.seen[id][clusters/clustersPerBlock] = math.MaxUint8 << (clusters % clustersPerBlock) // beyond the end
	}
	err := s.Clusters(func(c vma.Cluster) error {
		if s.Devices[c.Device].Name == "drive-"+variablesDrive && c.Offset < int64(len(m.Variables)) {
			copy(m.Variables[c.Offset:], c.Data)
		}
		if s.seen[c.Device] == nil {
			return nil
		}
		done++
		progress(s.name, done, total)
		return s.add(c, visit)
	})
	if err == nil && done != total {
		return vma.ErrDamaged
	}
	return err
}

func (s *vmaStream) add(c vma.Cluster, visit func(Block) error) error {
	index, within := c.Offset/BlockSize, c.Offset%BlockSize
	key, seen, bit := [2]int64{int64(c.Device), index}, &s.seen[c.Device][index], uint8(1)<<(within/vma.ClusterSize)
	if *seen&bit != 0 {
		return vma.ErrDamaged
	}
	*seen |= bit
	if c.Data != nil {
		if err := s.keep(key, c.Data, within); err != nil {
			return err
		}
	}
	slot, hasData := s.slots[key]
	if !hasData || *seen != math.MaxUint8 {
		return nil
	}
	delete(s.slots, key)
	s.free = append(s.free, slot)
	data := make([]byte, BlockSize)
	if _, err := s.waiting.ReadAt(data, slot); err != nil {
		return err
	}
	return visit(Block{s.disks[c.Device], index, data})
}

func (s *vmaStream) keep(key [2]int64, data []byte, within int64) error {
	slot, ok := s.slots[key]
	if !ok {
		slot = int64(len(s.slots)) * BlockSize
		if n := len(s.free); n > 0 {
			slot, s.free = s.free[n-1], s.free[:n-1]
		} else if err := vfs.CheckReserve(filepath.Dir(s.waiting.Name()), BlockSize); err != nil {
			return err
		}
		block := make([]byte, BlockSize) // overwrites the slot's last block
		copy(block[within:], data)
		s.slots[key], data, within = slot, block, 0
	}
	_, err := s.waiting.WriteAt(data, slot+within)
	return err
}
