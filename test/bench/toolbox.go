package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// toolbox is the tiny image with one more partition, which has this host's fio and PostgreSQL. So guests and host run the
// same programs, and the image that the tests boot stays small.
type toolbox struct {
	disk     string // raw file
	database string // directory with pgbench's tables, which is /database in the partition
	postgres string // directory of PostgreSQL's programs, on the host and in the partition
}

const (
	toolboxLabel = "toolbox"
	toolboxMiB   = 512
	// toolboxPrograms has the programs that are not PostgreSQL's, wherever the host has them. pg_ctl needs /bin/sh.
	toolboxPrograms = "/bin"
	// pgbenchScale gives each of four clients a branch. With fewer branches, they would mostly wait for each other's locks.
	pgbenchScale = 4
)

// PostgreSQL refuses to run as root. On the host it only sees itself as nobody, because nobody could not enter the
// benchmark's directory. A process under chroot cannot do that, so in a guest it is nobody.
const (
	hostNobody  = "unshare --user --map-user=65534 --map-group=65534"
	guestNobody = "setpriv --reuid=65534 --regid=65534 --clear-groups"
)

// databaseSettings are those that differ from PostgreSQL's defaults. Commits are synced, as by default.
const databaseSettings = `
listen_addresses = ''
# The partition has neither /dev/shm nor LLVM.
dynamic_shared_memory_type = sysv
jit = off
# A server must be idle while another place is measured.
autovacuum = off
checkpoint_timeout = 1h
`

// newToolbox builds the image in dir. If this host lacks a program, the error is a notHere.
func newToolbox(ctx context.Context, dir, tiny string) (*toolbox, error) {
	if program := missing([]string{"fio", "mke2fs", "debugfs", "sgdisk", "ldd", "unshare", "setpriv"}); program != "" {
		return nil, notHere("there is no " + program + " here")
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/pgbench")
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, notHere("there is no PostgreSQL here")
	}
	tree := filepath.Join(dir, "tree")
	t := &toolbox{disk: filepath.Join(dir, "toolbox.raw"), database: filepath.Join(tree, "database"), postgres: filepath.Dir(found[len(found)-1])}
	for _, sub := range []string{"dev", "proc", "sys", "tmp", "data", toolboxPrograms} {
		if err := os.MkdirAll(filepath.Join(tree, sub), 0o755); err != nil {
			return nil, err
		}
	}
	if err := t.copyPrograms(ctx, tree); err != nil {
		return nil, err
	}
	if err := t.fillDatabase(ctx, dir); err != nil {
		return nil, err
	}
	return t, t.writeDisk(ctx, tiny, tree)
}

// libraryPath matches the files in the output of ldd.
var libraryPath = regexp.MustCompile(`(/\S+) \(0x`)

// copyPrograms copies the programs and what they need to tree.
func (t *toolbox) copyPrograms(ctx context.Context, tree string) error {
	var files []string
	for _, name := range []string{"sh", "env", "fio", "mke2fs", "setpriv", t.postgres + "/postgres", t.postgres + "/pg_ctl", t.postgres + "/pgbench"} {
		program, err := exec.LookPath(name)
		if err != nil {
			return err
		}
		out, err := tool(ctx, "ldd", program)
		if err != nil {
			return err
		}
		if filepath.IsAbs(name) { // PostgreSQL finds its files from where its programs are
			files = append(files, program)
		} else if _, err := tool(ctx, "cp", program, filepath.Join(tree, toolboxPrograms, name)); err != nil {
			return err
		}
		for _, m := range libraryPath.FindAllStringSubmatch(out, -1) {
			files = append(files, m[1])
		}
	}
	version := filepath.Base(filepath.Dir(t.postgres))
	files = append(files, "/etc/mke2fs.conf", filepath.Join("/usr/share/postgresql", version, "timezonesets"))
	slices.Sort(files)
	if _, err := tool(ctx, "cp", slices.Concat([]string{"--recursive", "--dereference", "--parents", "--target-directory", tree}, slices.Compact(files))...); err != nil {
		return err
	}
	// The server does not start without its directory of extensions, though pgbench uses none.
	if err := os.Mkdir(filepath.Join(tree, filepath.Dir(t.postgres), "lib"), 0o755); err != nil {
		return err
	}
	_, err := tool(ctx, "chmod", "-R", "a+rX", tree) // for nobody, whatever the umask is
	return err
}

// fillDatabase makes pgbench's tables once, on the host, because that is slow in an emulated guest.
func (t *toolbox) fillDatabase(ctx context.Context, dir string) (err error) {
	p, err := hostPlace(ctx, t, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	// GMT is the one time zone that needs no file.
	_, err = p.run(ctx, fmt.Sprintf("TZ=GMT %s --no-sync --auth=trust --username=postgres --no-locale --encoding=UTF8 %s\ncat >>%[2]s/postgresql.conf <<'END'%sEND",
		p.postgres("initdb"), quote(t.database), databaseSettings))
	if err != nil {
		return err
	}
	if err := p.startDatabase(ctx, t.database); err != nil {
		return err
	}
	_, err = p.run(ctx, fmt.Sprintf("%s --initialize --quiet --scale=%d\n%s --pgdata=%s stop", p.pgbench(), pgbenchScale, p.postgres("pg_ctl"), quote(t.database)))
	return err
}

// writeDisk appends tree to a copy of the tiny image, as its third partition.
func (t *toolbox) writeDisk(ctx context.Context, tiny, tree string) error {
	for _, argv := range [][]string{
		{"qemu-img", "convert", "-O", "raw", tiny, t.disk},
		{"qemu-img", "resize", "-f", "raw", t.disk, fmt.Sprintf("+%dM", toolboxMiB+1)},
		{"sgdisk", "--move-second-header", fmt.Sprintf("--new=3:0:+%dM", toolboxMiB), t.disk},
	} {
		if _, err := tool(ctx, argv[0], argv[1:]...); err != nil {
			return err
		}
	}
	at, err := partitionStart(t.disk, 3)
	if err != nil {
		return err
	}
	_, err = tool(ctx, "mke2fs", "-q", "-F", "-t", "ext4", "-b", "4096", "-L", toolboxLabel, "-E", fmt.Sprint("offset=", at), "-d", tree, t.disk, fmt.Sprintf("%dM", toolboxMiB))
	return err
}

// partitionStart returns the offset in bytes of a partition, from 1, of a disk with a GPT.
func partitionStart(disk string, n int64) (int64, error) {
	const sector, entries, entrySize, firstSector = 512, 2 * 512, 128, 32
	f, err := os.Open(disk)
	if err != nil {
		return 0, err
	}
	var field [8]byte
	_, err = f.ReadAt(field[:], entries+(n-1)*entrySize+firstSector)
	if err := errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	at := int64(binary.LittleEndian.Uint64(field[:])) * sector
	if at == 0 {
		return 0, fmt.Errorf("%s has no partition %d", disk, n)
	}
	return at, nil
}

// tool runs a program of the host and returns its standard output.
func tool(ctx context.Context, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", name, err, out, &errs)
	}
	return string(out), nil
}

// quote makes one word for sh.
func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
