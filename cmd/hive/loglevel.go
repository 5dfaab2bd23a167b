package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

type logLevelOptions struct {
	dir, node string
	all       bool
	long      time.Duration
}

func logLevelCommand() *cli.Command {
	var o logLevelOptions
	return &cli.Command{
		Name: "log-level", Category: categoryCluster, Usage: "show or change log levels at runtime",
		ArgsUsage: "[debug|info|warn|error]",
		Description: `Without an argument, shows the log level of every node. A new level applies until the daemon
exits or --for elapses. The debug level logs every request.

Examples:
  hive log-level
  hive log-level debug --for 10m
  hive log-level debug --node node2 --for 1h
  hive log-level info --all`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.StringFlag{Name: "node", Usage: "apply to `NODE` (default: the local node)", Destination: &o.node},
			&cli.BoolFlag{Name: "all", Usage: "apply to all nodes", Destination: &o.all},
			&cli.DurationFlag{Name: "for", DefaultText: "none", Usage: "revert to the configured level after `DURATION`",
				Destination: &o.long},
		},
		Action: func(c *cli.Context) error { return runLogLevel(c, o) },
	}
}

func runLogLevel(c *cli.Context, o logLevelOptions) error {
	if err := arguments(c, 0, 1); err != nil {
		return err
	}
	ch := admin.LogLevelChange{Level: c.Args().First(), For: o.long}
	switch {
	case ch.Level != "" && !slices.Contains([]string{"debug", "info", "warn", "error"}, ch.Level):
		return usagef("invalid log level %q: expected debug, info, warn or error", ch.Level)
	case o.all && o.node != "":
		return usagef("--node and --all are mutually exclusive")
	case c.IsSet("for") && o.long <= 0:
		return usagef("invalid --for %v: expected a duration such as 10m", o.long)
	case ch.Level == "" && o.long > 0:
		return usagef("--for requires a level: debug, info, warn or error")
	case o.node != "":
		ch.Node = nodeID(o.node)
	case !o.all && ch.Level != "":
		var s admin.Status
		if err := ask(c, o.dir, "GET", "/v1/status", nil, &s); err != nil {
			return err
		}
		ch.Node = s.Node
	}
	var levels []admin.LogLevel
	if err := ask(c, o.dir, "POST", "/v1/log-level", ch, &levels); err != nil {
		return err
	}
	err := outputOf(c).answer(levels, func(w io.Writer) {
		row(w, "NODE", "LEVEL", "CONFIGURED", "UNTIL")
		for _, l := range levels {
			until := "-"
			if !l.Until.IsZero() {
				until = l.Until.Local().Format(time.DateTime)
			}
			if l.Error != "" {
				until = l.Error
			}
			row(w, l.Node, orDash(l.Level), orDash(l.Usual), until)
		}
	})
	if err != nil {
		return err
	}
	return failedLevels(levels)
}

// failedLevels returns an error if a node could not be asked, so that scripts notice.
func failedLevels(levels []admin.LogLevel) error {
	for _, l := range levels {
		if l.Error != "" {
			return fmt.Errorf("%s: %s", l.Node, l.Error)
		}
	}
	return nil
}
