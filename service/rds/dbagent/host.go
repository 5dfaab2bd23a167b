package dbagent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// host is the layout of the guest.
type host struct {
	bin   string // PostgreSQL's programs
	etc   string // configuration; on the root volume, so no snapshot has it
	run   string // sockets and credentials; in memory
	data  string // where the data volume is mounted
	owner *syscall.Credential
}

func guestHost() (host, error) {
	h := host{etc: "/etc/rds", run: "/run/rds", data: "/rdsdbdata"}
	bins, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(bins) != 1 {
		return h, errors.Join(fmt.Errorf("found %d versions of PostgreSQL, expected 1", len(bins)), err)
	}
	h.bin = bins[0]
	return h, h.setUp("postgres")
}

// setUp creates the directories for the user that runs PostgreSQL.
func (h *host) setUp(name string) error {
	u, err := user.Lookup(name)
	if err != nil {
		return err
	}
	uid, badUID := strconv.ParseUint(u.Uid, 10, 32)
	gid, badGID := strconv.ParseUint(u.Gid, 10, 32)
	h.owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return errors.Join(badUID, badGID, h.mkdir(h.etc), h.mkdir(h.run), h.mkdir(h.data))
}

func (h host) pgdata() string { return filepath.Join(h.data, "db") }
func (h host) logDir() string { return filepath.Join(h.data, "log") }

func (h host) mkdir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.Chown(dir, int(h.owner.Uid), int(h.owner.Gid))
}

// write replaces a file of PostgreSQL's user atomically and durably, unless it has that content.
func (h host) write(name string, content []byte) (changed bool, err error) {
	if have, err := os.ReadFile(name); err == nil && bytes.Equal(have, content) {
		return false, nil
	}
	f, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return false, err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Chown(int(h.owner.Uid), int(h.owner.Gid)), f.Sync(), f.Close()); err != nil {
		return false, err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return false, err
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return false, err
	}
	return true, errors.Join(dir.Sync(), dir.Close())
}

// command returns a command that runs as PostgreSQL's user.
func (h host) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = "/", []string{"PATH=/usr/bin:/bin", "TZ=UTC"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: h.owner, Pdeathsig: syscall.SIGINT}
	return cmd
}

// output runs a command and returns its standard output. Its error includes the end of what the command printed.
func output(cmd *exec.Cmd) (string, error) {
	var complaint tail
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, complaint.cause())
	}
	return strings.TrimSpace(string(out)), nil
}

// tail keeps the end of what a process prints.
type tail []byte

const tailSize = 8 << 10

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(len(*t)-tailSize, 0):]
	return len(p), nil
}

// cause returns the last line that reports an error, or else the last line.
func (t tail) cause() string {
	lines := strings.Split(strings.TrimSpace(string(t)), "\n")
	cause := lines[len(lines)-1]
	for _, line := range lines {
		for _, severity := range []string{"ERROR:", "FATAL:", "PANIC:"} {
			if at := strings.Index(line, severity); at >= 0 {
				cause = line[at:]
			}
		}
	}
	return cause
}

// sql runs statements as the superuser, each in its own transaction. It returns their rows, separated by white space.
func (h host) sql(ctx context.Context, database string, statements ...string) (string, error) {
	cmd := h.command(ctx, filepath.Join(h.bin, "psql"), "--no-psqlrc", "--quiet", "--no-align", "--tuples-only",
		"--field-separator= ", "--set=ON_ERROR_STOP=1", "--set=VERBOSITY=terse",
		"--host", h.run, "--port", h.port(), "--username", Superuser, "--dbname", database)
	cmd.Stdin = strings.NewReader(strings.Join(statements, ";\n") + ";\n")
	return output(cmd)
}

func identifier(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// literal quotes a text for SQL.
func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
