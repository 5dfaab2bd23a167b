package main

import (
	"errors"
	"io"

	"hive/internal/gpt"
)

// Boot modes, with EC2's names.
const (
	bootUEFI = "uefi"
	bootBIOS = "legacy-bios"
)

// guessBoot returns the boot mode of a raw disk and the reason.
func guessBoot(f io.ReaderAt, arch string) (mode, why string, err error) {
	if arch == "arm64" {
		return bootUEFI, "required for arm64", nil
	}
	found, err := gpt.HasESP(f)
	if found {
		return bootUEFI, "the disk has an EFI system partition", err
	}
	return bootBIOS, "the disk has no EFI system partition", err
}

var errNoDisk = errors.New("not a bootable disk image: " +
	"the format is not recognized and the first sector is not a boot record; " +
	"name the root disk first, or import a data disk with `hive volume import`")

// checkDisk rejects a raw disk that cannot boot, because any file could be a raw disk.
func checkDisk(f io.ReaderAt) error {
	found, err := gpt.HasBootRecord(f)
	if err == nil && !found {
		return errNoDisk
	}
	return err
}
