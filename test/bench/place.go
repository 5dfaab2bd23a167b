package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// place is where fio and PostgreSQL run: the host, or a guest.
type place struct {
	*shell
	name   string
	box    *toolbox
	enter  string // words before a program of the toolbox
	nobody string // further words before a program of PostgreSQL
	target string // fio's options that name its file or device
	dir    string // for PostgreSQL's files, as the programs see it
	log    string // of PostgreSQL, as the shell sees it
	setup  string // script that puts the database into dir
	lab    *lab   // that serves a guest's volumes, if any
}

// hostPlace starts a shell on the host. Its namespaces end PostgreSQL, and free its shared memory, however the benchmark ends.
func hostPlace(ctx context.Context, box *toolbox, dir string) (*place, error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", markedShell)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // PGPORT and its like must not count
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC}
	s, err := startShell(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return &place{
		shell: s, name: "host", box: box, nobody: hostNobody, dir: dir, log: filepath.Join(dir, "postgres.log"),
		// The file is used through the page cache, as QEMU uses a raw file and Hive its log.
		target: "--invalidate=0 --filename=" + quote(filepath.Join(dir, "fio")),
		setup:  fmt.Sprintf("cp -a %s %s\nsync -f %[2]s", quote(box.database), quote(dir)),
	}, nil
}

// inToolbox runs a program of the toolbox in a guest. Without env, busybox would prefer its own commands of the same names.
const inToolbox = "chroot /mnt " + toolboxPrograms + "/env PATH=" + toolboxPrograms

// guestPlace is a guest that has booted the toolbox and has two empty disks. fio goes past the guest's page cache.
func guestPlace(name string, box *toolbox, s *shell) *place {
	return &place{
		shell: s, name: name, box: box, enter: inToolbox, nobody: guestNobody, dir: "/data", log: "/tmp/postgres.log",
		target: "--direct=1 --filename=/dev/vdb", setup: guestSetup,
	}
}

// guestSetup mounts the toolbox, and puts the database on the last disk. The file system is initialised at once, because
// the kernel would otherwise do that during the measurements.
const guestSetup = `mount -t ext4 -o ro "$(findfs LABEL=` + toolboxLabel + `)" /mnt
for d in dev proc sys tmp; do mount -o bind /$d /mnt/$d; done
` + inToolbox + ` mke2fs -q -t ext4 -E lazy_itable_init=0,lazy_journal_init=0 /dev/vdc
mount -t ext4 /dev/vdc /mnt/data
cp -a /mnt/database /mnt/data/
chown -R 65534:65534 /mnt/data
sync`

// prepare starts the database, and writes fio's part of the disk so that reads find data. A first run of pgbench fills
// the caches, also that of the emulator's translations.
func (p *place) prepare(ctx context.Context) error {
	if _, err := p.run(ctx, p.setup); err != nil {
		return err
	}
	if err := p.startDatabase(ctx, filepath.Join(p.dir, "database")); err != nil {
		return err
	}
	if _, err := p.fio(ctx, blockCell{rw: "write", size: "1m", depth: 4}, 0); err != nil {
		return err
	}
	_, err := p.transactions(ctx, 1, 2*time.Second)
	return err
}

// postgres returns the words that run one of PostgreSQL's programs.
func (p *place) postgres(program string) string {
	return strings.Join([]string{p.enter, p.nobody, filepath.Join(p.box.postgres, program)}, " ")
}

func (p *place) pgbench() string {
	return p.postgres("pgbench") + " --username=postgres --host=" + quote(p.dir) + " postgres"
}

// startDatabase starts a server whose socket is in p.dir. If that fails, the error has the server's log.
func (p *place) startDatabase(ctx context.Context, data string) error {
	_, err := p.run(ctx, fmt.Sprintf("%s --pgdata=%s --options=%s --timeout=%.0f start >%s 2>&1 || { cat %[5]s; exit 1; }",
		p.postgres("pg_ctl"), quote(data), quote("-k "+quote(p.dir)), guestTime.Seconds(), quote(p.log)))
	return err
}

// fio runs one load for the given time. 0 means once over the used part of the disk. The time includes a last flush, so no
// place leaves its writes to the next one.
func (p *place) fio(ctx context.Context, cell blockCell, long time.Duration) (fioSide, error) {
	command := fmt.Sprintf("%s fio --name=cell %s --rw=%s --bs=%s --size=%d --end_fsync=1 --output-format=json", p.enter, p.target, cell.rw, cell.size, volumeSize)
	if cell.flush {
		command += " --ioengine=psync --fdatasync=1"
	} else {
		command += fmt.Sprint(" --ioengine=libaio --iodepth=", cell.depth)
	}
	if long > 0 {
		command += fmt.Sprintf(" --time_based --runtime=%dms", long.Milliseconds())
	}
	out, err := p.run(ctx, command)
	if err != nil {
		return fioSide{}, err
	}
	return parseFio([]byte(out))
}

var pgbenchRate = regexp.MustCompile(`(?m)^tps = ([0-9.]+)`)

// transactions runs pgbench's default script, and returns the transactions per second.
func (p *place) transactions(ctx context.Context, clients int, long time.Duration) (float64, error) {
	out, err := p.run(ctx, fmt.Sprintf("%s --no-vacuum --client=%d --time=%.0f", p.pgbench(), clients, long.Seconds()))
	if err != nil {
		return 0, err
	}
	if strings.Contains(out, "actually processed: 0\n") { // a slow host is no failure
		return 0, nil
	}
	m := pgbenchRate.FindStringSubmatch(out)
	if m == nil {
		return 0, fmt.Errorf("pgbench's answer has no rate: %s", out)
	}
	return strconv.ParseFloat(m[1], 64)
}
