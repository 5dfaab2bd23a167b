//go:build system && nightly

package test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hive/test/guest"
	"hive/test/rig"
)

// TestThePackageRunsANodeUnderSystemd installs the package on three machines with systemd, forms a cluster of them by
// `hive setup`, and restarts one machine. The machines are containers, which share this host's kernel and network, so they
// run no instances.
//
//hive:test packages 8m
func TestThePackageRunsANodeUnderSystemd(t *testing.T) {
	ips, err := rig.Loopback(3)
	must(t, err)
	dir := shortDir(t)
	shWithin(t, buildLimit, dir, `ARCHS=`+runtime.GOARCH+` KINDS=deb "$REPO/packaging/release.sh" "$PWD/release" >/dev/null`)
	system := systemFiles(t)
	var machines []*machine
	for i := range ips {
		m := &machine{t: t, name: fmt.Sprintf("hive-%s-%d", filepath.Base(dir), i+1), root: filepath.Join(dir, strconv.Itoa(i+1))}
		sh(t, dir, `mkdir "`+m.root+`" && tar -xf "`+system+`" -C "`+m.root+`" && cp -r release "`+m.root+`/root/"`)
		m.boot()
		m.run("/root/release/install.sh")
		machines = append(machines, m)
	}
	const region = rig.Region
	out := machines[0].run("hive setup --new --detach --region " + region + " --node node1 --nodes 3 --bind " + ips[0])
	_, join, _ := strings.Cut(out, "hive admin join")
	join, _, _ = strings.Cut(join, "\n")
	if state := machines[0].run("systemctl show -p ActiveState,StatusText hive"); !strings.Contains(state, "activating") {
		t.Errorf("the start is complete before the cluster has formed: %s", state)
	}
	machines[1].run("hive setup --detach --join 'hive admin join" + join + "' --node node2 --bind " + ips[1])
	machines[2].run("hive admin join" + strings.Replace(join, "NAME", "node3", 1) + " --bind " + ips[2]) // as printed
	machines[2].run("systemctl is-enabled hive")
	for _, m := range machines {
		m.serves()
	}

	sh(t, dir, `head -c 300000 /dev/urandom >file`)
	credentials := "AWS_SHARED_CREDENTIALS_FILE=" + machines[0].root + "/var/lib/hive/credentials AWS_DEFAULT_REGION=" + region
	s3 := func(ip, words string) { sh(t, dir, credentials+" aws --endpoint-url http://"+ip+":9999 s3 "+words) }
	s3(ips[0], "mb s3://kept")
	machines[1].reboot()
	s3(ips[0], "cp file s3://kept/file") // while one machine is away or on its way back
	machines[1].serves()
	s3(ips[1], "cp s3://kept/file back")
	sh(t, dir, "cmp file back")

	last := machines[2]
	if out := last.run("/root/release/install.sh --uninstall; ls /var/lib/hive/node.json"); !strings.Contains(out, "data remains in /var/lib/hive") {
		t.Errorf("uninstalling does not tell of the data: %s", out)
	}
	last.run("/root/release/install.sh >/dev/null; systemctl enable --now hive")
	last.serves()
	last.run("/root/release/install.sh --uninstall --purge; ! ls /var/lib/hive")
}

// systemFiles returns an archive with a small Debian or Ubuntu, as this host is: systemd, but no kernel. It is made once.
func systemFiles(t *testing.T) string {
	t.Helper()
	dir, err := guest.CacheDir()
	must(t, err)
	return strings.TrimSpace(sh(t, t.TempDir(), `mkdir -p "`+dir+`" && . /etc/os-release
		out="`+dir+`/system-$VERSION_CODENAME.tar"
		if [ ! -e "$out" ]; then
			components=main
			if [ "$ID" = ubuntu ]; then components=main,universe; fi
			mmdebstrap --quiet --variant=minbase --components=$components --include=systemd-sysv,dbus,iproute2,procps \
				--aptopt='Apt::Install-Recommends "false"' "$VERSION_CODENAME" made.tar
			mv made.tar "$out"
		fi
		echo "$out"`))
}

// machine is a container with an init system of its own.
type machine struct {
	t          *testing.T
	name, root string
	cmd        *exec.Cmd
	console    bytes.Buffer
}

func (m *machine) boot() {
	m.t.Helper()
	m.cmd = exec.Command("systemd-nspawn", "--quiet", "--keep-unit", "--register=no", "--directory="+m.root, "--machine="+m.name, "--capability=all", "--boot")
	m.cmd.Stdout, m.cmd.Stderr = &m.console, &m.console
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	must(m.t, m.cmd.Start())
	cmd := m.cmd
	m.t.Cleanup(func() {
		if cmd.ProcessState != nil {
			return // it went down for a restart
		}
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil { // an orderly shutdown
			m.t.Error(err)
		}
		m.gone()
	})
	m.await("systemctl is-system-running --wait")
}

// reboot lets the machine go down and starts it again. nspawn leaves the second half to its caller.
func (m *machine) reboot() {
	m.t.Helper()
	if out, err := m.try("systemctl reboot"); err != nil {
		m.t.Logf("the connection ended with the machine: %v %s", err, out)
	}
	m.gone()
	m.boot()
}

// gone waits until the machine is down. nspawn's exit status is that of the machine.
func (m *machine) gone() {
	m.t.Helper()
	var exit *exec.ExitError
	if err := m.cmd.Wait(); err != nil && !errors.As(err, &exit) {
		m.t.Error(err)
	}
}

// try runs a shell command in the machine, as its root.
func (m *machine) try(script string) (string, error) {
	pid := strconv.Itoa(m.cmd.Process.Pid)
	children, err := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children")
	if err != nil {
		return "", err
	}
	words := strings.Fields(string(children))
	if len(words) == 0 {
		return "", errors.New("the machine has not started yet")
	}
	return command(m.t, nil, "nsenter", "-t", words[0], "-m", "-u", "-i", "-p", "-C", "--",
		"env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "bash", "-c", script)
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", m.name, err, m.console.String())
	}
	return out
}

func (m *machine) await(script string) {
	m.t.Helper()
	var err error
	for begin := time.Now(); time.Since(begin) < 2*patience; time.Sleep(200 * time.Millisecond) {
		if _, err = m.try(script); err == nil {
			return
		}
	}
	m.t.Fatalf("%s: %v\n%s", m.name, err, m.console.String())
}

// serves waits until systemd considers the node as started.
func (m *machine) serves() {
	m.t.Helper()
	m.await("systemctl is-active hive && systemctl show -p StatusText hive | grep -q ' serves '")
}
