package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

// shutdownTimeout exceeds the daemon's own limit.
const shutdownTimeout = 30 * time.Minute

func clusterShutdownCommand() *cli.Command {
	var o stopOptions
	var yes bool
	return &cli.Command{
		Name: "shutdown", Usage: "shut down all instances, and then all daemons",
		Description: `Every node presses its guests' power buttons, and serves volumes until all guests are down. The
command needs no quorum, and does not power off the hosts. The instances start again when their
nodes do.

Examples:
  hive cluster shutdown
  hive cluster shutdown --yes && systemctl poweroff`,
		Flags: []cli.Flag{
			dirFlag(&o.dir), timeoutFlag(&o.timeout, shutdownTimeout),
			yesFlag(&yes),
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			outputOf(c).say("All instances and services will be unavailable until you start the nodes again.")
			if err := confirm(c, yes); err != nil {
				return err
			}
			return runShutdown(c, o, admin.ShutdownRequest{Cluster: true})
		},
	}
}

// runShutdown waits for the local daemon, which ends only after the guests of all nodes that shut down.
func runShutdown(c *cli.Context, o stopOptions, in admin.ShutdownRequest) error {
	d, err := daemonOf(o.dir)
	if err != nil {
		return err
	}
	var begun admin.Shutdown
	if err := d.Do(c.Context, "POST", "/v1/shutdown", in, &begun); err != nil {
		return d.explain(err)
	}
	if !c.IsSet("timeout") {
		o.timeout = shutdownTimeout
	}
	ctx, cancel := context.WithTimeout(c.Context, o.timeout)
	defer cancel()
	out := outputOf(c)
	bar := out.progress(0)
	bar.show(0, "shutting down")
	pid, err := daemonPID(d.dir)
	if err == nil && pid != 0 {
		err = followStop(ctx, d.Client, d.dir, pid, func(waits []string) {
			bar.show(0, "waiting for %s", strings.Join(waits, "; "))
		})
	}
	if bar.close(); err != nil {
		return err
	}
	answer := struct {
		stopAnswer
		admin.Shutdown
	}{stopAnswer{d.dir, true}, begun}
	return out.answer(answer, func(w io.Writer) {
		if !in.Cluster {
			fmt.Fprintf(w, "stopped the node in %s\n", d.dir)
			return
		}
		fmt.Fprintln(w, "the cluster has shut down: to start it, boot each host or run `hive start` on it")
		for _, node := range begun.Unreachable {
			fmt.Fprintf(w, "%s was unreachable and took no part\n", node)
		}
	})
}
