//go:build system && clients

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hive/test/rig"
)

// celeryApp has only the settings that name the broker, and those for tasks that must not be lost.
const celeryApp = `
import pathlib
from celery import Celery

app = Celery("shop", broker="sqs://%s:9999")
app.conf.broker_transport_options = {"region": %q, "is_secure": True, "visibility_timeout": 10}
app.conf.task_acks_late = True

@app.task
def ship(order, padding):
    pathlib.Path("done", str(order)).write_text(str(len(padding)))
`

// TestCeleryProcessesEveryTaskThroughALostNodeAndALostWorker has a worker with the default pool and transport.
//
//hive:test clients 3m celery
func TestCeleryProcessesEveryTaskThroughALostNodeAndALostWorker(t *testing.T) {
	const tasks = 300
	c, dir := form(t, 3), shortDir(t)
	tools, err := filepath.Abs("../.tools/celery/bin")
	must(t, err)
	writeFile(t, dir+"/shop.py", fmt.Appendf(nil, celeryApp, c.Nodes[1].IP, rig.Region))
	// The worker polls with the CAs of certifi, whatever AWS_CA_BUNDLE says.
	writeFile(t, dir+"/certifi.py", fmt.Appendf(nil, "def where(): return %q", c.CA))
	must(t, os.Mkdir(dir+"/done", 0o700))
	env := append(root(c).env(), "AWS_CA_BUNDLE="+c.CA, "PYTHONPATH="+dir, "C_FORCE_ROOT=1")
	start := func() (stop func()) {
		worker := exec.Command(tools+"/celery", "-A", "shop", "worker")
		worker.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		worker.Dir, worker.Env, worker.Stdout, worker.Stderr = dir, env, t.Output(), t.Output()
		must(t, worker.Start())
		return sync.OnceFunc(func() {
			must(t, syscall.Kill(-worker.Process.Pid, syscall.SIGKILL))
			t.Log("the worker has ended:", worker.Wait())
		})
	}
	await := func(n int) {
		waitFor(t, fmt.Sprint(n, " tasks"), func() error {
			done, err := os.ReadDir(dir + "/done")
			if err == nil && len(done) < n {
				return fmt.Errorf("%d are done", len(done))
			}
			return err
		})
	}
	_, err = command(t, env, tools+"/python", "-c",
		fmt.Sprintf(`import shop; [shop.ship.delay(i, "x" * (i %% 10 * 2000)) for i in range(%d)]`, tasks))
	must(t, err)

	stop := start()
	defer stop()
	await(tasks / 10)
	must(t, c.Nodes[0].Kill())
	stop()
	defer start()()
	await(tasks)
	must(t, c.Nodes[0].Start())
	waitFor(t, "an empty queue", func() error {
		out := awsCLI(t, c.Nodes[2], root(c), "sqs", "get-queue-attributes", "--queue-url", "celery", "--output", "text",
			"--attribute-names", "ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible")
		if !strings.Contains(out, "\t0\t0") {
			return fmt.Errorf("the queue has %s", out)
		}
		return nil
	})
}
