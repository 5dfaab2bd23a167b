package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"hive/node/admin"
)

const (
	// logName is the log file of a daemon in the background.
	logName = "hive.log"
	// pollEvery is the interval at which a waiting command checks again.
	pollEvery = 50 * time.Millisecond
	// answerWithin is the time limit for a daemon's status.
	answerWithin = 2 * time.Second
	// logTail is how many lines of a dead daemon's log are printed.
	logTail = 15
)

// daemon is a node's daemon in the background, for a command that waits for it.
type daemon struct {
	dir     string
	client  daemonClient
	logFrom int64           // offset in hive.log at which this daemon's lines begin
	service bool            // systemd runs it
	exited  <-chan struct{} // closed when the daemon has ended; nil if it is not a child of this process
}

// startDaemon starts the daemon of the node in dir, or finds the running one. The daemon outlives this process. Use
// await to wait until it answers.
func startDaemon(dir string, log logOptions) (*daemon, error) {
	client, err := daemonOf(dir)
	if err != nil {
		return nil, err
	}
	d := &daemon{dir: dir, client: client}
	pid, err := daemonPID(dir)
	if err != nil || pid != 0 {
		return d, err
	}
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	log.file = filepath.Join(dir, logName)
	file, err := os.OpenFile(log.file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if d.logFrom, err = file.Seek(0, io.SeekEnd); err != nil {
		return nil, err
	}
	cmd := exec.Command(exe, append([]string{"run", "--hive-dir", dir}, log.args()...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, file, file // until the daemon opens its log itself
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the daemon: %w", err)
	}
	exited := make(chan struct{})
	d.exited = exited
	go func() {
		defer close(exited)
		// The reason is in the daemon's log, so only the end itself matters here.
		_ = cmd.Wait()
	}()
	return d, nil
}

// await polls the daemon's status until ok accepts it. It returns ctx's error, or an error that describes how the
// daemon ended.
func (d *daemon) await(ctx context.Context, ok func(admin.Status) bool) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		s, err := d.status(ctx)
		if err == nil && ok(s) {
			return nil
		}
		if errors.Is(err, admin.ErrNotRunning) && d.dead() {
			return d.deathReport()
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// answers accepts any status.
func answers(admin.Status) bool { return true }

func (d *daemon) status(ctx context.Context) (admin.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var s admin.Status
	err := d.client.Do(ctx, "GET", "/v1/status", nil, &s)
	return s, err
}

func (d *daemon) dead() bool {
	if d.exited != nil {
		select {
		case <-d.exited:
			return true
		default:
			return false
		}
	}
	pid, err := daemonPID(d.dir)
	return err == nil && pid == 0
}

func (d *daemon) deathReport() error {
	if d.service {
		return serviceReport(context.Background())
	}
	path := filepath.Join(d.dir, logName)
	lines, err := lastLines(path, d.logFrom, logTail)
	if err != nil {
		return fmt.Errorf("the daemon exited, and its log cannot be read: %w", err)
	}
	text := "the daemon exited; last lines of " + path + ":"
	for _, l := range lines {
		text += "\n  " + l
	}
	return errors.New(text)
}
