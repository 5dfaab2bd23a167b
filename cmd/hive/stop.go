package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"hive/node/admin"
)

type stopOptions struct {
	dir       string
	timeout   time.Duration
	instances bool
}

func timeoutFlag(dest *time.Duration, value time.Duration) cli.Flag {
	return &cli.DurationFlag{Name: "timeout", Value: value, Usage: "stop waiting after `DURATION`", Destination: dest}
}

func stopCommand() *cli.Command {
	var o stopOptions
	return &cli.Command{
		Name: "stop", Category: categoryCluster, Usage: "stop a node's daemon and wait for it to exit",
		Description: `In-flight requests are completed and volumes are flushed first. Instances keep running, with
their disk I/O paused until the daemon restarts. The command does nothing if the daemon is not
running.

With --instances, they are first migrated, or else shut down until the node starts again. Under
systemd, a shutdown of the host does this automatically.

Examples:
  hive stop
  hive stop --hive-dir /var/lib/hive --timeout 2m`,
		Flags: []cli.Flag{
			dirFlag(&o.dir), timeoutFlag(&o.timeout, time.Minute),
			&cli.BoolFlag{Name: "instances", Destination: &o.instances,
				Usage: "first migrate or shut down the node's instances; the default timeout is then 30m"},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			if o.instances {
				return runShutdown(c, o, admin.ShutdownRequest{})
			}
			return runStop(c, o)
		},
	}
}

type stopAnswer struct {
	Dir     string `json:"dir"`
	Stopped bool   `json:"stopped"` // false: it was not running
}

func runStop(c *cli.Context, o stopOptions) error {
	dir, err := resolveDir(o.dir)
	if err != nil {
		return err
	}
	if err := holdsNode(dir); err != nil {
		return err
	}
	out := outputOf(c)
	bar := out.progress(0)
	bar.show(0, "stopping the node in %s", dir)
	ctx, cancel := context.WithTimeout(c.Context, o.timeout)
	defer cancel()
	was, err := stopNode(ctx, dir, func(waits []string) { bar.show(0, "waiting for %s", strings.Join(waits, "; ")) })
	bar.close()
	if err != nil {
		return err
	}
	return out.answer(stopAnswer{dir, was}, func(w io.Writer) {
		if was {
			fmt.Fprintf(w, "stopped the node in %s\n", dir)
		} else {
			fmt.Fprintf(w, "the node in %s was not running\n", dir)
		}
	})
}

// stopNode stops the daemon of the node in dir and waits until its process has ended. It returns false if none was
// running.
func stopNode(ctx context.Context, dir string, show func(waits []string)) (bool, error) {
	pid, err := daemonPID(dir)
	if err != nil || pid == 0 {
		return false, err
	}
	client := admin.NewClient(dir)
	err = client.Do(ctx, "POST", "/v1/stop", nil, nil)
	if err != nil { // the daemon is starting or ending, or does not listen
		err = unix.Kill(pid, unix.SIGTERM)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return true, fmt.Errorf("stop the node in %s (process %d): %w", dir, pid, err)
	}
	return true, followStop(ctx, client, dir, pid, show)
}

// followStop shows the progress of a stopping daemon until its process has ended.
func followStop(ctx context.Context, client *admin.Client, dir string, pid int, show func(waits []string)) error {
	watching, done := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { watchStop(watching, client, show) })
	err := awaitGone(ctx, dir, pid)
	done()
	watch.Wait()
	return err
}

// watchStop shows the work for which a stopping daemon waits, until it stops answering.
func watchStop(ctx context.Context, client *admin.Client, show func(waits []string)) {
	tick := time.NewTicker(10 * pollEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var waits []string
		if err := client.Do(ctx, "GET", "/v1/waits", nil, &waits); err != nil {
			return // it has closed its socket and will end soon
		}
		if len(waits) > 0 {
			show(waits)
		}
	}
}

// awaitGone waits until the daemon of the node in dir has ended.
func awaitGone(ctx context.Context, dir string, pid int) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		now, err := daemonPID(dir)
		if err != nil || now != pid {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("process %d of the node in %s has not exited (%w): wait longer with --timeout, check %s/%s, "+
				"or run `kill -9 %d` (acknowledged data is safe)",
				pid, dir, ctx.Err(), dir, logName, pid)
		case <-tick.C:
		}
	}
}
