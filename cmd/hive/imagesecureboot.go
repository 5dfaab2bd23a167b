package main

import (
	"encoding/base64"
	"fmt"
	"os"

	"hive/internal/uefivars"
	"hive/vm/qemu"
)

// microsoftKeys returns UefiData with the keys of Secure Boot that this machine's distribution has enrolled in its firmware.
func microsoftKeys(arch string) (string, error) {
	firmware, err := qemu.FindSecureFirmware(arch)
	if err != nil {
		return "", fmt.Errorf("--secure-boot requires this host's firmware keys: %w", err)
	}
	flash, err := os.ReadFile(firmware.Vars)
	if err != nil {
		return "", err
	}
	vars, err := uefivars.FromFlash(flash)
	if err != nil {
		return "", fmt.Errorf("%s: %w", firmware.Vars, err)
	}
	if !uefivars.Enrolled(vars) {
		return "", fmt.Errorf("%s has no platform key, so it cannot enable Secure Boot", firmware.Vars)
	}
	store, err := uefivars.Encode(uefivars.Keys(vars))
	return base64.StdEncoding.EncodeToString(store), err
}
