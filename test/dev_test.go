//go:build system

package test

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"hive/test/guest"
)

// alone runs a shell script in its own network namespace, where the addresses of `hive dev` are free.
func alone(t *testing.T, env []string, script string) (string, error) {
	t.Helper()
	return command(t, env, "unshare", "--net", "bash", "-euo", "pipefail", "-c", "ip link set lo up\n"+script)
}

// TestTheDemo runs the script of `make demo` twice, because it can be repeated. It runs guests once.
func TestTheDemo(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	env := []string{"HIVE=" + program(t), "HIVE_DEV_DIR=" + dir + "/dev", "HOME=" + dir}
	wanted := []string{"identical (", "killed node3", "pending shards: 0", "arn:aws:iam::", "=== again", "Done. The cluster keeps running.", "removed " + dir}
	env = append(env, "HIVE_GUEST_IMAGE="+guest.Tiny(t))
	wanted = append(wanted, "user-data was here", " 0 failures", "hello, volume", "hello, world, from ip-", "hello, guest, from", "QEMU processes: 0")
	out, err := alone(t, env, `trap '"$HIVE" dev stop --delete' EXIT
		./demo.sh
		echo === again
		HIVE_DEMO_GUESTS=no ./demo.sh`)
	must(t, err)
	for _, want := range wanted {
		if !strings.Contains(out, want) {
			t.Errorf("the demo does not say %q:\n%s", want, out)
		}
	}
}

// TestADevelopmentCluster checks that the cluster is ready within ten seconds, accepts given keys, and prints a
// complete environment for clients.
func TestADevelopmentCluster(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	env := []string{"HIVE=" + program(t), "HIVE_DEV_DIR=" + dir + "/dev", "HOME=" + dir, "OUT=" + dir}
	out, err := alone(t, env, `trap '"$HIVE" dev stop --delete' EXIT
		"$HIVE" dev start --nodes 3 --access-key AKIAIOSFODNN7EXAMPLE --secret-key wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY --account 123456789012 --output json >"$OUT/start.json"
		"$HIVE" dev status --output json >"$OUT/status.json"
		eval "$("$HIVE" dev env --node node2)"
		test "$AWS_ENDPOINT_URL" = http://127.0.1.2:9999
		aws --endpoint-url "$AWS_ENDPOINT_URL" sts get-caller-identity --output text >"$OUT/who"
		"$HIVE" aws s3 mb s3://dev
		echo hello | "$HIVE" aws --node node1 s3 cp - s3://dev/hello
		"$HIVE" dev kill node1
		"$HIVE" aws --node node3 s3 cp s3://dev/hello -
		"$HIVE" dev start-node node1
		"$HIVE" dev stop
		"$HIVE" dev start
		"$HIVE" aws --node node1 s3 cp s3://dev/hello - >"$OUT/hello"
		"$HIVE" dev logs node1 >"$OUT/log"
		"$HIVE" node remove node1 --yes --force --hive-dir "$HIVE_DEV_DIR/node2"
		timeout 60 sh -c 'until grep -q superseded "$HIVE_DEV_DIR/node1/node.json"; do sleep 0.2; done'
		"$HIVE" dev stop
		"$HIVE" dev start | grep '2 nodes ready'`)
	must(t, err)
	var started struct{ Seconds float64 }
	readJSON(t, dir+"/start.json", &started)
	within(t, "a development cluster of three", 10*time.Second, time.Duration(started.Seconds*float64(time.Second)))
	who, err := os.ReadFile(dir + "/who")
	must(t, err)
	if !strings.Contains(string(who), "arn:aws:iam::123456789012:root") {
		t.Errorf("the given key is %s", who)
	}
	if hello, err := os.ReadFile(dir + "/hello"); err != nil || string(hello) != "hello\n" {
		t.Errorf("after stop and start: %q, %v\n%s", hello, err, out)
	}
	if log, err := os.ReadFile(dir + "/log"); err != nil || len(log) == 0 {
		t.Errorf("no log: %v", err)
	}
}

func readJSON(t *testing.T, file string, v any) {
	t.Helper()
	raw, err := os.ReadFile(file)
	must(t, err)
	if err := json.Unmarshal(raw, v); err != nil {
		t.Fatalf("%s: %v\n%s", file, err, raw)
	}
}

// TestTheBinaryIsStatic checks that the binary has no dependencies on the host.
//
//hive:test product
func TestTheBinaryIsStatic(t *testing.T) {
	if raceDetector {
		return // the shipped program has no race detector
	}
	out, err := exec.Command("ldd", program(t)).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "not a dynamic executable") {
		t.Errorf("ldd: %s", out)
	}

	version, err := command(t, nil, "env", "-i", program(t), "version")
	must(t, err)
	if strings.TrimSpace(version) == "" {
		t.Errorf("no version: %q", version)
	}
}

// TestMakeDevRestartsOnEachChange runs the script of `make dev` in a tree whose build copies the real binary.
func TestMakeDevRestartsOnEachChange(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	env := []string{"HIVE=" + program(t), "HIVE_DEV_DIR=" + dir + "/dev", "HOME=" + dir}
	_, err := alone(t, env, `install -D scripts/dev.sh ~/tree/test/scripts/dev.sh && cd ~/tree && touch ~/log
		printf 'build:\n\tgrep -q good main.go && install -D $(HIVE) $(PROGRAM)\n' >Makefile
		echo good >main.go
		test/scripts/dev.sh --nodes 1 >~/log 2>&1 &
		trap 'cat ~/log; jobs -p | xargs -r kill; wait; "$HIVE" dev stop --delete' EXIT
		logged() { timeout 100 sh -c "until [ \$(grep -c $2 ~/log) = $1 ]; do sleep 0.2; done"; }
		pid() { "$HIVE" dev status --output json | grep '"pid"'; }
		logged 1 Watching
		first=$(pid)
		"$HIVE" cluster settings s3.day=10s --hive-dir ~/dev/node1
		echo broken >.next && mv .next main.go
		logged 1 Failed
		test "$(pid)" = "$first"
		echo good >.next && mv .next main.go
		logged 2 Watching
		test "$(pid)" != "$first"
		"$HIVE" cluster settings --hive-dir ~/dev/node1 | grep 's3.day  *10s'
		kill %1 && wait
		pid | grep '"pid": 0'`)
	must(t, err)
}
