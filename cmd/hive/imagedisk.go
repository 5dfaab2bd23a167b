package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"hive/vm/image"
)

// disk is a raw disk for uploading.
type disk struct {
	name   string // of the operator's file
	format string
	file   *os.File
	size   int64 // size of the disk in bytes; the file may be shorter
}

// gib returns the size of the volume for the disk.
func (d *disk) gib() int64 { return max(1, (d.size+1<<30-1)>>30) }

// disks are the disks of a file, the root disk first.
type disks struct {
	all  []*disk
	temp string // directory to remove
}

func (d disks) close() (err error) {
	for _, x := range d.all {
		err = errors.Join(err, x.file.Close())
	}
	if d.temp != "" {
		err = errors.Join(err, os.RemoveAll(d.temp))
	}
	return err
}

// openDisks opens a disk file, or those of an appliance, and converts them to raw if necessary.
func openDisks(ctx context.Context, out output, name, scratch string) (disks, error) {
	packed, err := image.IsOVA(name)
	if err != nil {
		return disks{}, err
	}
	d, files := disks{}, []string{name}
	if packed {
		if d.temp, err = os.MkdirTemp(scratch, "hive-import-"); err != nil {
			return disks{}, err
		}
		bar := out.progress(100)
		files, err = image.Unpack(ctx, name, d.temp, func(done, total int64) { showPercent(bar, "unpacking "+filepath.Base(name), done, total) })
		bar.close()
	}
	for n, file := range files {
		if err == nil {
			err = d.open(ctx, out, file, filepath.Base(name), scratch)
		}
		if err == nil && packed {
			d.all[n].name = fmt.Sprintf("disk %d of %s", n+1, filepath.Base(name))
		}
	}
	if err == nil {
		err = checkDisk(d.all[0].file)
	}
	if err != nil {
		return disks{}, fmt.Errorf("%s: %w", name, errors.Join(err, d.close()))
	}
	return d, nil
}

// open adds a disk file, which is shown with a name.
func (d *disks) open(ctx context.Context, out output, file, name, scratch string) error {
	info, err := new(image.Tool).Probe(ctx, file)
	if err != nil {
		return err
	}
	if info.Format != image.Raw {
		if d.temp == "" {
			if d.temp, err = os.MkdirTemp(scratch, "hive-import-"); err != nil {
				return err
			}
		}
		raw := filepath.Join(d.temp, fmt.Sprintf("disk%d.raw", len(d.all)))
		bar := out.progress(100)
		err = new(image.Tool).ToRaw(ctx, file, raw, func(done, total int64) { showPercent(bar, "converting "+name, done, total) })
		bar.close()
		if err != nil {
			return err
		}
		file = raw
	}
	f, err := os.Open(file)
	if err == nil {
		d.all = append(d.all, &disk{name: name, format: info.Format, file: f, size: info.VirtualSize})
	}
	return err
}
