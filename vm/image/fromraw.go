package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// MaxVHD is the largest disk that a VHD can have, in bytes: 2,040 GiB.
const MaxVHD = 2040 << 30

// written has the options for the formats that FromRaw writes.
//
// VMware and VirtualBox import a VMDK only if it is stream-optimized: its blocks are compressed and stand in their order.
// The size of a VHD would be rounded to its cylinders without force_size.
var written = map[string]string{
	VMDK:  "subformat=streamOptimized,adapter_type=lsilogic,compat6=on",
	VHD:   "subformat=dynamic,force_size=on",
	QCOW2: "compat=1.1",
}

// FromRaw converts a raw disk to a VMDK, VHD or QCOW2 that other systems import; the format may have any name that ProbeAs
// takes. It calls progress, if not nil, in order and from one goroutine, with numbers of bytes of the disk. dst appears, or
// is replaced, only when it is complete. If ctx ends or an error occurs, no partial file is left.
func (t *Tool) FromRaw(ctx context.Context, src, format, dst string, progress func(done, total int64)) error {
	want, _ := formatNamed(format)
	options, ok := written[want]
	if !ok {
		return fmt.Errorf("%w: %q is not one of vmdk, vhd, qcow2", ErrFormat, format)
	}
	from, err := absolute(src)
	if err != nil {
		return err
	}
	st, err := os.Stat(from)
	if err != nil {
		return err
	}
	switch {
	case st.Size()%Sector != 0:
		return fmt.Errorf("%w: %d bytes is not a whole number of sectors", ErrSize, st.Size())
	case want == VHD && st.Size() > MaxVHD:
		return fmt.Errorf("%w: a VHD is limited to %d GiB; choose another format", ErrSize, MaxVHD>>30)
	}
	to, err := filepath.Abs(dst)
	if err != nil {
		return err
	}
	// A VMDK has its own name inside, so the unfinished file has it too, in a directory of its own.
	dir, err := os.MkdirTemp(filepath.Dir(to), filepath.Base(to)+".part-*")
	if err != nil {
		return err
	}
	part := filepath.Join(dir, filepath.Base(to))
	if err = os.WriteFile(part, nil, 0o644); err == nil { //nolint:gosec // as qemu-img would create it
		err = t.runConvert(ctx, st.Size(), progress, []string{from, part}, "-f", Raw, "-O", want, "-o", options, "--", from, part)
	}
	if err == nil {
		err = os.Rename(part, to)
	}
	return errors.Join(err, os.RemoveAll(dir))
}
