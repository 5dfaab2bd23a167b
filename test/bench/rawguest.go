package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// consoleInit replaces the tiny guest's init, which would wait for a network. It runs a shell on the serial console.
// The shell reads the console as a script, so it neither prompts nor echoes.
const consoleInit = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t tmpfs tmpfs /tmp
stty raw -echo
` + markedShell + " /dev/console\n"

// startRawGuest boots the toolbox without Hive, on raw files in dir. model is the command line of an instance, so the two
// cannot come to differ in QEMU's settings.
func startRawGuest(ctx context.Context, box *toolbox, dir string, model []string) (*shell, error) {
	disks := []string{filepath.Join(dir, "root.raw"), filepath.Join(dir, "fio.raw"), filepath.Join(dir, "database.raw")}
	if err := copyWithConsole(ctx, box.disk, disks[0]); err != nil {
		return nil, err
	}
	for _, file := range disks[1:] {
		if _, err := tool(ctx, "qemu-img", "create", "-f", "raw", file, fmt.Sprintf("%dG", guestVolumeGiB)); err != nil {
			return nil, err
		}
	}
	args, err := withoutHive(model[1:], disks)
	if err != nil {
		return nil, err
	}
	return startShell(ctx, exec.CommandContext(ctx, model[0], args...))
}

// copyWithConsole copies a disk, and gives the copy consoleInit.
func copyWithConsole(ctx context.Context, from, to string) error {
	if _, err := tool(ctx, "cp", "--sparse=always", from, to); err != nil {
		return err
	}
	at, err := partitionStart(to, 2)
	if err != nil {
		return err
	}
	script := to + ".init"
	if err := os.WriteFile(script, []byte(consoleInit), 0o700); err != nil {
		return err
	}
	var out string
	for _, request := range []string{"rm /sbin/init", `write "` + script + `" /sbin/init`, "cat /sbin/init"} {
		if out, err = tool(ctx, "debugfs", "-w", "-R", request, fmt.Sprintf("%s?offset=%d", to, at)); err != nil {
			return err
		}
	}
	if out != consoleInit { // the exit status of debugfs does not tell
		return fmt.Errorf("debugfs has not replaced the init in %s", to)
	}
	return nil
}

// withoutHive returns an instance's arguments for QEMU with files in place of its volumes, without network and monitor, and
// with the serial console on standard input and output.
func withoutHive(model, disks []string) ([]string, error) {
	var args []string
	for i := 0; i < len(model); i++ {
		if i+1 == len(model) || strings.HasPrefix(model[i+1], "-") { // it has no value
			args = append(args, model[i])
			continue
		}
		option, value := model[i], model[i+1]
		i++
		switch option {
		case "-netdev", "-chardev", "-serial", "-mon", "-pidfile":
			continue
		case "-device":
			if strings.Contains(value, "netdev") {
				continue
			}
		case "-blockdev":
			if len(disks) == 0 {
				return nil, fmt.Errorf("the instance has a disk too many: %s", value)
			}
			var err error
			if value, err = fileNode(value, disks[0]); err != nil {
				return nil, err
			}
			disks = disks[1:]
		}
		args = append(args, option, value)
	}
	if len(disks) > 0 {
		return nil, fmt.Errorf("the instance has no disks for %v", disks)
	}
	return append(args, "-nic", "none", "-serial", "stdio"), nil
}

// fileNode returns a block node for a file, with the name of a volume's node. It has QEMU's defaults: the page cache, and
// fdatasync for a flush.
func fileNode(volume, file string) (string, error) {
	var node map[string]any
	if err := json.Unmarshal([]byte(volume), &node); err != nil {
		return "", fmt.Errorf("-blockdev %s: %w", volume, err)
	}
	raw, err := json.Marshal(map[string]any{"node-name": node["node-name"], "discard": node["discard"], "driver": "file", "filename": file})
	return string(raw), err
}
