// Package image reads and writes disk image files with qemu-img: their format, their disk size, and their content as a
// raw file. It unpacks the disks of OVA appliances. It trusts no file: it refuses an image that refers to another file
// before qemu-img opens it, and an appliance that is more than a descriptor with disks beside it. Only Opener,
// which is for a user's own files, follows references. The package never downloads or stores images.
package image

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Causes that a caller can act on. The texts are written for the owner of the image.
var (
	ErrFormat = errors.New("not a disk image of this format")
	ErrUnsafe = errors.New("the image refers to other files, which is not allowed")
	ErrSize   = errors.New("unsupported disk size")
	// ErrAppliance is the refusal of an OVA that is damaged, or that has what cannot be imported.
	ErrAppliance = errors.New("the appliance cannot be imported")
	ErrTool      = errors.New("qemu-img is not installed (package qemu-utils)")
)

// Formats, with qemu-img's names.
const (
	Raw   = "raw"
	QCOW2 = "qcow2"
	VMDK  = "vmdk"
	VHD   = "vpc"
	VHDX  = "vhdx"
	VDI   = "vdi"
)

// Sector is the unit of a disk's size, in bytes.
const Sector = 512

// MaxSize is the largest disk that is accepted: 16 TiB, the largest volume.
const MaxSize = 16 << 40

// infoTime bounds how long reading an image's header may take.
const infoTime = 30 * time.Second

// Info describes an image file.
type Info struct {
	Format      string // Raw, QCOW2, VMDK, VHD, VHDX, VDI
	VirtualSize int64  // size of the disk, a multiple of Sector
	Padded      int64  // zeroes added at the end to reach that multiple, 0 to 511
	vbox        bool   // see source
}

// source returns the options and the name by which qemu-img opens an image. It takes the size of a VHD from the cylinders, heads and
// sectors in its footer. Those of VirtualBox round the size down, so the end of the disk would be missing.
func source(file, format string, vbox bool) ([]string, string) {
	if vbox {
		return []string{"--image-opts"}, "driver=vpc,force_size_calc=current_size,file.driver=file,file.filename=" + strings.ReplaceAll(file, ",", ",,")
	}
	return []string{"-f", format}, file
}

// formatNamed returns the format for a name that a caller may use, in any case. EC2's names are among them.
func formatNamed(name string) (string, bool) {
	switch n := strings.ToLower(name); n {
	case Raw, QCOW2, VMDK, VHDX, VDI:
		return n, true
	case VHD, "vhd":
		return VHD, true
	}
	return "", false
}

// Detect returns the format of a file's content by EC2's name, such as QCOW2, VHD or OVA.
func Detect(file string) (string, error) {
	if ova, err := IsOVA(file); ova || err != nil {
		return "OVA", err
	}
	head, _, err := readHead(file)
	if err != nil {
		return "", err
	}
	format, err := detect(head)
	if format == VHD {
		format = "vhd"
	}
	return strings.ToUpper(format), err
}

// Probe returns the Info of a file and detects the format from the content. A file without a known signature is raw,
// unless it looks compressed or like an archive.
func (t *Tool) Probe(ctx context.Context, file string) (Info, error) { return t.ProbeAs(ctx, file, "") }

// ProbeAs returns the Info of a file that must have the named format: raw, qcow2, vmdk, vhd, vhdx or vdi, in any
// case. An empty format means that the content decides. Any file that is not empty is accepted as raw.
func (t *Tool) ProbeAs(ctx context.Context, file, format string) (Info, error) {
	file, err := absolute(file)
	if err != nil {
		return Info{}, err
	}
	head, size, err := readHead(file)
	if err != nil {
		return Info{}, err
	}
	found, err := detect(head)
	switch {
	case size == 0:
		return Info{}, fmt.Errorf("%w: the file is empty", ErrFormat)
	case format == "" && err != nil:
		return Info{}, err
	case format != "":
		want, ok := formatNamed(format)
		if !ok {
			return Info{}, fmt.Errorf("%w: %q is not one of raw, qcow2, vmdk, vhd, vhdx, vdi", ErrFormat, format)
		}
		if want != Raw && want != found {
			return Info{}, fmt.Errorf("%w: expected %s", ErrFormat, format)
		}
		found = want
	}
	if found == Raw {
		padded := (Sector - size%Sector) % Sector
		return Info{Format: Raw, VirtualSize: size + padded, Padded: padded}, checkSize(size)
	}
	if err := head.alone(found); err != nil {
		return Info{}, err
	}
	return t.info(ctx, file, found, found == VHD && head.creator() == "vbox")
}

func checkSize(size int64) error {
	if size <= 0 || size > MaxSize {
		return fmt.Errorf("%w: %d bytes (maximum %d)", ErrSize, size, int64(MaxSize))
	}
	return nil
}

// info runs qemu-img info on an image whose header has passed the checks.
func (t *Tool) info(ctx context.Context, file, format string, vbox bool) (Info, error) {
	ctx, cancel := context.WithTimeout(ctx, infoTime)
	defer cancel()
	options, name := source(file, format, vbox)
	out, err := t.run(ctx, file, append(append([]string{"info", "--output=json"}, options...), "--", name)...)
	if err != nil {
		return Info{}, err
	}
	var told struct {
		Size     int64  `json:"virtual-size"`
		Backing  string `json:"backing-filename"`
		Specific struct {
			Data struct {
				DataFile string `json:"data-file"`
				Extents  []struct {
					Name string `json:"filename"`
				} `json:"extents"`
			} `json:"data"`
		} `json:"format-specific"`
	}
	if err := json.Unmarshal(out, &told); err != nil {
		return Info{}, fmt.Errorf("qemu-img info: %w", err)
	}
	if told.Backing != "" || told.Specific.Data.DataFile != "" {
		return Info{}, ErrUnsafe
	}
	for _, e := range told.Specific.Data.Extents {
		if e.Name != file {
			return Info{}, ErrUnsafe
		}
	}
	rounded := (told.Size + Sector - 1) / Sector * Sector
	return Info{Format: format, VirtualSize: rounded, Padded: rounded - told.Size, vbox: vbox}, checkSize(told.Size)
}

// run runs qemu-img. File names must be absolute, so that it cannot take them for options or URLs.
func (t *Tool) run(ctx context.Context, file string, words ...string) ([]byte, error) {
	cmd, err := t.command(ctx, []string{file}, words...)
	if err != nil {
		return nil, err
	}
	var out, complaints bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &complaints
	if err := cmd.Run(); err != nil {
		return nil, failure(ctx, err, complaints.String())
	}
	return out.Bytes(), nil
}

// failure distinguishes a cancelled qemu-img from one that rejected the image.
func failure(ctx context.Context, err error, complaints string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	lines := strings.Split(strings.TrimSpace(complaints), "\n")
	last := lines[len(lines)-1]
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.Exited() {
		return fmt.Errorf("%w: %s", ErrFormat, strings.TrimPrefix(last, "qemu-img: "))
	}
	return fmt.Errorf("qemu-img: %w: %s", err, last)
}

// absolute returns the absolute path, because qemu-img could take a relative name for an option or a URL.
func absolute(file string) (string, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return "", err
	}
	if st, err := os.Stat(path); err != nil {
		return "", err
	} else if !st.Mode().IsRegular() {
		return "", fmt.Errorf("%w: %s is not a regular file", ErrFormat, file)
	}
	return path, nil
}
