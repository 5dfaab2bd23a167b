//go:build system

package test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hive/test/guest"
	"hive/test/rig"
)

// tutorial runs the code blocks of docs/tutorial.md on three hosts and a laptop.
type tutorial struct {
	*endpointSite
	blocks [][]string // not run yet: the whole block, its computer and its commands
	values []string   // pairs of a text on the page and its value here
	victim int
}

func newTutorial(t *testing.T, image string) *tutorial {
	page, err := os.ReadFile("../docs/tutorial.md")
	must(t, err)
	u := &tutorial{endpointSite: newEndpointSite(t, 3)}
	u.blocks = regexp.MustCompile("(?s)```sh\n(.*?)\n(.*?)\n```").FindAllStringSubmatch(string(page), -1)
	u.values = []string{
		"192.0.2.10", u.floating, "192.0.2.", u.net + ".", "hive setup", "hive setup --hive-dir $HIVE_DIR",
		// Debian 12's AWS CLI is older than the page requires, and ignores a profile's endpoint.
		"aws ", "aws --endpoint-url https://cloud.example.com:9999 ",
	}
	u.env = append(u.env, "HOME="+u.dir, "AWS_CONFIG_FILE="+u.dir+"/.aws/config",
		"PATH="+u.dir+":"+filepath.Dir(program(t))+":"+os.Getenv("PATH"))
	mirror, err := net.Listen("tcp", u.net+".254:0")
	must(t, err)
	u.env = append(u.env, "HIVE_IMAGE_MIRROR="+serveImageMirror(t, mirror, image))
	u.startResolver()
	// ssh ignores HOME, and nobody is there to confirm the host key.
	sh(t, u.dir, `mkdir .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
		printf '#!/bin/sh\nexec %s -F none -o UserKnownHostsFile=$HOME/known -o StrictHostKeyChecking=accept-new "$@"\n' \
			"$(command -v ssh)" >ssh && chmod +x ssh`)
	t.Cleanup(u.stop)
	return u
}

func (u *tutorial) node(host int) string { return fmt.Sprintf("%s/host%d", u.dir, host+1) }

func (u *tutorial) stop() {
	var c rig.Cluster
	for host := range 3 {
		c.Nodes = append(c.Nodes, &rig.Node{Dir: u.node(host)})
		if out, err := exec.Command(program(u.t), "stop", "--hive-dir", u.node(host)).CombinedOutput(); err != nil {
			u.t.Errorf("%v: %s", err, out)
		}
	}
	clearAfter(u.t, &lab{dir: u.dir})
	must(u.t, c.ClearHost(context.Background()))
}

func (u *tutorial) on(host int, script string) (string, error) {
	script = fmt.Sprintf("hostname host%d; export HIVE_DIR=%s; cd\n%s", host+1, u.node(host), script)
	return command(u.t, u.env, append(u.wrap(host), "unshare", "--uts", "bash", "-euc", script)...)
}

// next takes the next block, and returns a function that runs it. Its commands replace the %s of format.
func (u *tutorial) next(format string) func() (string, error) {
	where, commands := u.blocks[0][1], u.blocks[0][2]
	u.blocks = u.blocks[1:]
	script := fmt.Sprintf(format, strings.NewReplacer(u.values...).Replace(commands))
	if where == "# On the laptop" {
		return func() (string, error) { return u.try(script) }
	}
	host, ok := map[string]int{"# On host1": 0, "# On host2": 1, "# On host3": 2, "# On that host": u.victim}[where]
	if !ok {
		u.t.Fatalf("a block begins with %q instead of its computer", where)
	}
	return func() (string, error) { return u.on(host, script) }
}

// run runs the next block, and returns the match of a regular expression in its output.
func (u *tutorial) run(format, want string) string {
	u.t.Helper()
	out, err := u.next(format)()
	must(u.t, err)
	found := regexp.MustCompile(want).FindString(out)
	if found == "" {
		u.t.Fatalf("want %s in:\n%s", want, out)
	}
	return found
}

// printed waits for a match in the output of the first host's setup.
func (u *tutorial) printed(want string) (found string) {
	u.t.Helper()
	waitFor(u.t, want, func() error {
		out, err := os.ReadFile(u.dir + "/host1.out")
		if found = regexp.MustCompile(want).FindString(string(out)); err == nil && found == "" {
			err = fmt.Errorf("the output is:\n%s", out)
		}
		return err
	})
	return found
}

// setUp runs the commands up to the pull.
func (u *tutorial) setUp() {
	u.run("%s >host1.out 2>&1 & echo started", "started")
	u.values = append(u.values, "JOIN_COMMAND", strings.TrimSpace(u.printed(`hive admin join .*\n`)))
	u.run("%s >host2.out 2>&1 & echo started", "started")
	u.run("%s", "Open the web console")
	u.printed(`https://cloud.example.com:9443/\S+\n$`)
	u.run("%s", `ami-\w+`)
}

// follow runs the whole page. user is the image's login user.
func (u *tutorial) follow(user string) {
	t := u.t
	u.setUp()
	u.values = append(u.values, "FINGERPRINT", u.printed(`sha256:\w+`))
	u.run(u.printed(`AWS_ACCESS_KEY_ID=\S+`)+" "+u.printed(`AWS_SECRET_ACCESS_KEY=\S+`)+" %s", "Signed in")

	out, err := u.try("hive instance launch ubuntu:24.04 --profile hive")
	refused(t, out, err, "hive image pull ubuntu:24.04")
	u.holdsNo("ec2 describe-key-pairs")
	if user != "debian" {
		u.values = append(u.values, "--ssh", "--ssh --user "+user)
	}
	out = u.run(`echo 'echo I am $(whoami)' | %s`, `(?s)i-\w{17}.*I am `+user)
	u.values = append(u.values, "INSTANCE_ID", strings.Fields(out)[0])

	u.run("%s", "make_bucket")
	u.victim = u.awaitHolder(-1)
	must(t, syscall.Kill(daemonOf(t, u.node(u.victim)), syscall.SIGKILL))
	u.awaitHolder(u.victim)
	u.run("%s", "^hello\n$")
	u.run("%s", "started the node")
	settled(t, u.node(u.victim), patience)
	u.run("%s", "remove_bucket")

	t.Log(u.run("%s", `ok +smoke object .*\nok +smoke guest .*booted.*\nok +smoke volume .*\nok +smoke network .*\n`+
		`ok +smoke migration .*and back.*\nok +smoke cleanup .*`))
	u.isEmpty()
	if len(u.blocks) > 0 {
		t.Errorf("not run: %q", u.blocks)
	}
}

// holdsNo waits until a listing of the AWS CLI is empty.
func (u *tutorial) holdsNo(listing string) {
	u.t.Helper()
	waitFor(u.t, "an empty "+listing, func() error {
		out, err := u.on(0, "hive aws "+listing+" --output text")
		if err == nil && out != "" {
			err = fmt.Errorf("it prints %s", out)
		}
		return err
	})
}

func (u *tutorial) isEmpty() {
	u.holdsNo("s3 ls")
	u.holdsNo("ec2 describe-volumes")
	u.holdsNo("ec2 describe-tags --filters Name=resource-type,Values=vpc,subnet,snapshot Name=key,Values=Name")
}

func TestTheTutorial(t *testing.T) {
	t.Parallel()
	newTutorial(t, guest.Tiny(t)).follow("ec2-user")
}
