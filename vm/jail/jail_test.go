//go:build system

package jail

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestMain is also the program that enters the jail.
func TestMain(m *testing.M) {
	j, program, jailed, err := Parse(os.Args[1:])
	if !jailed {
		os.Exit(m.Run())
	}
	if err == nil {
		err = j.Enter()
	}
	if err == nil {
		err = syscall.Exec(program[0], program, nil)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func TestAProgramSeesOnlyWhatItNeeds(t *testing.T) {
	const user = 1879048195
	dir := t.TempDir()
	mine, others, open := filepath.Join(dir, "mine"), filepath.Join(dir, "others"), filepath.Join(dir, "open")
	if err := os.MkdirAll(filepath.Join(open, "inside"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{mine, others} {
		if err := os.WriteFile(file, []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chown(mine, user, user); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "root"), 0o700); err != nil {
		t.Fatal(err)
	}
	words, err := Jail{User: user, Root: filepath.Join(dir, "root"), Paths: []string{mine, open}}.Words()
	if err != nil {
		t.Fatal(err)
	}
	run := func(script string) string {
		t.Helper()
		var out bytes.Buffer
		// Services often have this umask, and hive.service does.
		cmd := exec.Command("/bin/sh", append([]string{"-c", `umask 077; exec "$0" "$@"`, os.Args[0]}, append(words, "/bin/sh", "-c", script)...)...)
		cmd.Stdout, cmd.Stderr = &out, &out
		if err := cmd.Run(); err != nil {
			return "failed: " + out.String()
		}
		return strings.TrimSpace(out.String())
	}
	for _, c := range []struct{ script, want string }{
		{"id -u; id -G", "1879048195\n1879048195"},
		{"cat " + mine, "text"},
		{"echo new >" + mine, ""},
		{"ls " + dir, "mine\nopen"},
		{"ls " + open, "inside"},
		{"cat " + others, "failed: cat: " + others + ": No such file or directory\n"},
		{"touch " + open + "/x", "failed: touch: cannot touch '" + open + "/x': Permission denied\n"},
		{"ls /etc /dev", "/dev:\nnull\nurandom\n\n/etc:\nld.so.cache"},
		{"ip -o link | cut -d: -f2", "lo"},
	} {
		if got := run(c.script); got != c.want {
			t.Errorf("%s: %q, want %q", c.script, got, c.want)
		}
	}
	if text, err := os.ReadFile(mine); string(text) != "new\n" {
		t.Errorf("%q, %v", text, err)
	}
	if left, err := os.ReadDir(filepath.Join(dir, "root")); err != nil || len(left) > 0 {
		t.Errorf("%v is left on the host, %v", left, err)
	}
}

// RPM distributions install firmware as links, in a directory that the jail already shows.
func TestLinksLeadToTheirTargets(t *testing.T) {
	shown, hidden := t.TempDir(), t.TempDir()
	target, inShown, inHidden := filepath.Join(hidden, "code"), filepath.Join(shown, "link"), filepath.Join(hidden, "link")
	words, err := Jail{User: 1879048195, Root: t.TempDir(), Paths: []string{shown, inShown, inHidden}}.Words()
	err = errors.Join(err, os.Chmod(shown, 0o755), os.WriteFile(target, []byte("uefi "), 0o644),
		os.Symlink(target, inShown), os.Symlink("code", inHidden))
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(os.Args[0], append(words, "/bin/cat", inShown, inHidden)...).CombinedOutput()
	if err != nil || string(out) != "uefi uefi " {
		t.Errorf("%q, %v", out, err)
	}
}
