package image

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"hive/vm/image/vma"
)

// head is the beginning of a file and its last sector.
type head struct {
	first []byte // up to 64 KiB
	last  []byte // 512 bytes, or nil
}

func readHead(file string) (h head, size int64, err error) {
	f, err := os.Open(file)
	if err != nil {
		return h, 0, err
	}
	defer f.Close() //nolint:errcheck // only read
	st, err := f.Stat()
	if err != nil {
		return h, 0, err
	}
	h.first = make([]byte, 64<<10)
	n, err := io.ReadFull(f, h.first)
	h.first = h.first[:n]
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return h, 0, err
	}
	if st.Size() >= Sector {
		h.last = make([]byte, Sector)
		if _, err := f.ReadAt(h.last, st.Size()-Sector); err != nil {
			return h, 0, err
		}
	}
	return h, st.Size(), nil
}

func (h head) at(offset int, magic string) bool {
	return len(h.first) >= offset+len(magic) && string(h.first[offset:offset+len(magic)]) == magic
}

// detect returns the format. Sources of the signatures: docs/interop/qcow2.txt of QEMU; the VMDK 5.0, VHD 1.0 and
// VHDX 1.0 specifications; for VDI, block/vdi.c of QEMU.
func detect(h head) (string, error) {
	switch {
	case h.at(0, "QFI\xfb"):
		return QCOW2, nil
	case h.at(0, "KDMV"):
		return VMDK, nil
	case h.isDescriptor():
		return VMDK, fmt.Errorf("%w: the VMDK descriptor has external extents; convert it to a single file first", ErrUnsafe)
	case h.at(0, "vhdxfile"):
		return VHDX, nil
	case h.at(0, "conectix") || bytes.HasPrefix(h.last, []byte("conectix")):
		return VHD, nil
	case h.at(0x40, "\x7f\x10\xda\xbe"):
		return VDI, nil
	}
	for _, p := range []struct {
		offset      int
		magic, what string
	}{
		{0, "\x1f\x8b", "gzip"}, {0, "\xfd7zXZ\x00", "xz"}, {0, "\x28\xb5\x2f\xfd", "zstd"}, {0, "BZh", "bzip2"},
		{0, "PK\x03\x04", "zip"}, {0, "\x89LZO", "lzop"}, {0, vma.Magic, "vma"}, {257, "ustar", "tar"},
	} {
		if h.at(p.offset, p.magic) {
			return Raw, fmt.Errorf("%w: the file is packed with %s; unpack it first", ErrFormat, p.what)
		}
	}
	return Raw, nil
}

// alone refuses an image whose header refers to another file, because qemu-img would open that file.
func (h head) alone(format string) error {
	switch format {
	case QCOW2:
		return h.aloneQCOW2()
	case VMDK:
		return h.aloneVMDK()
	case VHD:
		// Disk type 4 is a differencing disk with a parent. The type is at byte 60 of the footer and of its copy at
		// the start.
		for _, footer := range [][]byte{h.last, h.first} {
			if len(footer) >= 64 && bytes.HasPrefix(footer, []byte("conectix")) && binary.BigEndian.Uint32(footer[60:]) == 4 {
				return fmt.Errorf("%w: a differencing VHD", ErrUnsafe)
			}
		}
	}
	return nil // QEMU's VDI and VHDX drivers open no other file
}

// aloneQCOW2 refuses backing files and external data files. Bytes 8 to 15 are the offset of the backing file's name.
// From version 3 on, bit 2 of the incompatible features (bytes 72 to 79) says that the data is in another file.
// Source: docs/interop/qcow2.txt of QEMU.
func (h head) aloneQCOW2() error {
	if len(h.first) < 72 {
		return fmt.Errorf("%w: the header is truncated", ErrFormat)
	}
	if binary.BigEndian.Uint64(h.first[8:]) != 0 {
		return fmt.Errorf("%w: a qcow2 with a backing file", ErrUnsafe)
	}
	if binary.BigEndian.Uint32(h.first[4:]) >= 3 && (len(h.first) < 80 || binary.BigEndian.Uint64(h.first[72:])&4 != 0) {
		return fmt.Errorf("%w: a qcow2 with an external data file", ErrUnsafe)
	}
	return nil
}

// aloneVMDK checks the descriptor inside the image. Its offset and length, in sectors, are at bytes 28 and 36. If the
// capacity (bytes 12 to 19) is 0, the descriptor names other files that hold the data. Sources: VMware Virtual Disks,
// Virtual Disk Format 5.0; block/vmdk.c of QEMU.
func (h head) aloneVMDK() error {
	if len(h.first) < Sector {
		return fmt.Errorf("%w: the header is truncated", ErrFormat)
	}
	if binary.LittleEndian.Uint64(h.first[12:]) == 0 {
		return fmt.Errorf("%w: a VMDK with external extents", ErrUnsafe)
	}
	at, length := binary.LittleEndian.Uint64(h.first[28:]), binary.LittleEndian.Uint64(h.first[36:])
	if at == 0 {
		return nil // without a descriptor, no file is named
	}
	if at > 1<<20 || length > 1<<20 || (at+length)*Sector > uint64(len(h.first)) {
		return fmt.Errorf("%w: the VMDK descriptor has an invalid location", ErrFormat)
	}
	text := h.first[at*Sector : (at+length)*Sector]
	if bytes.Contains(bytes.ToLower(text), []byte("parentfilenamehint")) {
		return fmt.Errorf("%w: a VMDK delta disk", ErrUnsafe)
	}
	return nil
}

// creator returns which program has made a VHD.
func (h head) creator() string {
	footer := h.last
	if h.at(0, "conectix") {
		footer = h.first
	}
	if len(footer) < 32 {
		return ""
	}
	return string(footer[28:32])
}
