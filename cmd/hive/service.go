package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"hive/node/nodedir"
)

// The systemd service that Hive's packages and `make install` bring, and the directory of its node.
const (
	serviceName = "hive.service"
	serviceDir  = nodedir.ServiceDir
)

// serviceWithin is the time limit for the daemon's process to appear.
const serviceWithin = 30 * time.Second

// serviceKnown tells whether systemd runs here and knows the service.
func serviceKnown(ctx context.Context) bool {
	return exec.CommandContext(ctx, "systemctl", "cat", serviceName).Run() == nil
}

// startService has systemd run the node in dir now and after each start of this machine. It does not wait until the node
// serves, which can take until other nodes have joined.
func startService(ctx context.Context, dir string) (*daemon, error) {
	client, err := daemonOf(dir)
	if err != nil {
		return nil, err
	}
	for _, words := range [][]string{{"enable", serviceName}, {"start", "--no-block", serviceName}} {
		if out, err := exec.CommandContext(ctx, "systemctl", words...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("systemctl %s: %w: %s", strings.Join(words, " "), err, strings.TrimSpace(string(out)))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, serviceWithin)
	defer cancel()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		pid, err := daemonPID(dir)
		if err != nil {
			return nil, err
		}
		if pid != 0 {
			return &daemon{dir: dir, client: client, service: true}, nil
		}
		select {
		case <-ctx.Done():
			return nil, serviceReport(context.WithoutCancel(ctx))
		case <-tick.C:
		}
	}
}

// serviceReport is the error for a service whose daemon has ended.
func serviceReport(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "journalctl", "--no-pager", "-o", "cat", "-n", fmt.Sprint(logTail), "-u", serviceName).Output()
	if err != nil {
		return fmt.Errorf("%s is not running: see `journalctl -u %s`", serviceName, serviceName)
	}
	return fmt.Errorf("%s is not running; last lines of `journalctl -u %s`:\n%s",
		serviceName, serviceName, strings.TrimRight(string(out), "\n"))
}
