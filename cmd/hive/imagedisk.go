package main

import (
	"cmp"
	"context"
	"encoding/base64"

	"hive/internal/uefivars"
	"hive/vm/image"
)

// openMachine opens the files of an import, and shows the progress of what has to be unpacked or converted.
func openMachine(ctx context.Context, out output, from image.Opener, files ...string) (*image.Machine, error) {
	bar := out.progress(100)
	defer bar.close()
	from.Progress = func(step string, done, total int64) { showPercent(bar, step, done, total) }
	return from.Open(ctx, files...)
}

// adopt takes from a machine's description what the flags leave open.
func (o *importOptions) adopt(h image.Hardware, isSet func(flag string) bool) {
	if o.arch != "x86_64" {
		return
	}
	if h.SATA && !isSet("disk-bus") {
		o.hardware.diskBus = busSATA
	}
	if h.E1000 && !isSet("nic-model") {
		o.hardware.nicModel = modelE1000
	}
	o.hardware.windows = o.hardware.windows || h.Windows && !isSet("windows")
	o.described = h.BootMode
	if cmp.Or(o.boot, h.BootMode) == bootUEFI {
		o.tpm, o.secure = o.tpm || h.TPM && !isSet("tpm"), o.secure || h.SecureBoot && !isSet("secure-boot")
	}
}

// uefiDataOf converts OVMF's variable store, which has the boot entries and the keys of Secure Boot.
func uefiDataOf(flash []byte) (string, error) {
	vars, err := uefivars.FromFlash(flash)
	if err != nil {
		return "", err
	}
	store, err := uefivars.Encode(vars)
	return base64.StdEncoding.EncodeToString(store), err
}
