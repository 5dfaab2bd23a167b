// Package dbimage builds the disk image of DB instances from Debian's packages. The image has PostgreSQL, pgBackRest and
// the agent, and no way to log in.
package dbimage

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

//go:embed files
var files embed.FS

// Options configure a build.
type Options struct {
	Suite, Mirror string
	Agent         string    // the hive binary
	Dir           string    // an empty directory, which gets the image and temporary files
	Log           io.Writer // gets the output of the tools
	Step          func(name string)
}

// Image is a raw disk that boots by UEFI on this host's architecture.
type Image struct {
	File    string
	Version string // of PostgreSQL: "17.6"
}

// tools has the Debian package of each program that a build runs.
var tools = [][2]string{
	{"mmdebstrap", "mmdebstrap"}, {"sgdisk", "gdisk"}, {"mkfs.ext4", "e2fsprogs"}, {"mkfs.vfat", "dosfstools"},
	{"mcopy", "mtools"},
}

// Check returns an error if this host cannot build an image.
func Check() error {
	if os.Geteuid() != 0 {
		return errors.New("building the image requires root: run the command with sudo")
	}
	var missing []string
	for _, tool := range tools {
		if _, err := exec.LookPath(tool[0]); err != nil {
			missing = append(missing, tool[1])
		}
	}
	if missing != nil {
		return fmt.Errorf("tools are missing: run `apt install debian-archive-keyring %s`", strings.Join(missing, " "))
	}
	return nil
}

// Build builds an image.
func Build(ctx context.Context, o Options) (Image, error) {
	// apt's unprivileged user must reach the new system.
	if err := errors.Join(os.Chmod(o.Dir, 0o755), os.CopyFS(o.Dir, files)); err != nil {
		return Image{}, err
	}
	o.Step("installing Debian " + o.Suite + " with PostgreSQL")
	if err := o.install(ctx); err != nil {
		return Image{}, err
	}
	version, err := os.ReadFile(filepath.Join(o.Dir, "version"))
	if err != nil {
		return Image{}, err
	}
	o.Step("writing the disk")
	image := Image{File: filepath.Join(o.Dir, "postgres.raw"), Version: strings.TrimSpace(string(version))}
	return image, o.run(ctx, "sh", "files/disk.sh", image.File)
}

func (o Options) install(ctx context.Context) error {
	packages := "linux-image-cloud-" + runtime.GOARCH + ",tiny-initramfs,systemd-boot-efi,busybox,kmod,e2fsprogs," +
		"dhcpcd-base,chrony,locales,postgresql,pgbackrest"
	mirror := strings.TrimSuffix(o.Mirror, "/")
	return o.run(ctx, "mmdebstrap", "--mode=root", "--format=directory", "--variant=minbase", "--include="+packages,
		"--dpkgopt=path-exclude=/usr/share/man/*", "--dpkgopt=path-exclude=/usr/share/doc/*",
		"--dpkgopt=path-include=/usr/share/doc/*/copyright",
		`--customize-hook=sh files/setup.sh "$1"`, o.Suite, "root",
		"deb "+mirror+" "+o.Suite+" main", "deb "+mirror+" "+o.Suite+"-updates main",
		"deb "+mirror+"-security "+o.Suite+"-security main")
}

func (o Options) run(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = o.Dir, append(os.Environ(), "HIVE_AGENT="+o.Agent)
	cmd.Stdout, cmd.Stderr = o.Log, o.Log
	// The tools mount /proc and /dev in the new system. In namespaces of their own, no mount and no process outlasts
	// an interrupted build, so its directory can be removed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Cloneflags: syscall.CLONE_NEWPID}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", program, err)
	}
	return nil
}
