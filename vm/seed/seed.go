// Package seed writes NoCloud seed disks. They give the key pair and the user data to guests that do not read EC2's
// metadata service.
package seed

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/diskfs/go-diskfs/backend/file"
	"github.com/diskfs/go-diskfs/filesystem/iso9660"
	"go.yaml.in/yaml/v3"

	"hive/fsm"
)

const (
	label     = "cidata"
	blockSize = 2048
	// diskSize is fixed, so that both sides of a migration agree on it.
	diskSize = 4 << 20
)

// Write replaces a file with the seed disk of an instance.
func Write(path string, i fsm.Instance, log *slog.Logger) (err error) {
	meta := map[string]any{"instance-id": i.ID, "local-hostname": i.HostLabel()}
	key, userData := strings.TrimSpace(i.PublicKey), i.UserData
	if i.Hardware.Seed == fsm.SeedNuageinit {
		if userData, err = forNuageinit(i.UserData, key); err != nil {
			// The parser's message can quote the user data, which may be secret.
			log.Warn("the guest gets no user data: it is neither a script nor a valid cloud-config")
			userData, err = forNuageinit(nil, key)
		}
	} else if key != "" {
		meta["public-keys"] = []string{key}
	}
	if err != nil {
		return err
	}
	metaData, err := yaml.Marshal(meta)
	if err != nil {
		return err
	}
	return writeISO(path, map[string][]byte{"meta-data": metaData, "user-data": userData})
}

func writeISO(path string, files map[string][]byte) (err error) {
	tree := path + ".tree"
	if err := errors.Join(os.RemoveAll(path), os.MkdirAll(tree, 0o700)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tree)) }()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(tree, name), content, 0o600); err != nil {
			return err
		}
	}
	disk, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	if err := disk.Truncate(diskSize); err != nil {
		return err
	}
	iso, err := iso9660.Create(file.New(disk, false), diskSize, 0, blockSize, tree)
	if err != nil {
		return err
	}
	return iso.Finalize(iso9660.FinalizeOptions{RockRidge: true, VolumeIdentifier: fmt.Sprintf("%-32s", label)})
}
