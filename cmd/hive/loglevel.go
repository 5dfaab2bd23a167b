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
		Name: "log-level", Category: categoryChange, Usage: "change how much the daemons log, while they run", ArgsUsage: "[debug|info|warn|error]",
		Description: `Without a level it tells those of all nodes. A level holds until the daemon ends, or for the time
of --for. At debug a daemon logs every request.

Examples:
  hive log-level
  hive log-level debug --for 10m
  hive log-level debug --node node2 --for 1h
  hive log-level info --all`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.StringFlag{Name: "node", Usage: "`NODE` whose log it is (default: the one that is asked)", Destination: &o.node},
			&cli.BoolFlag{Name: "all", Usage: "all nodes", Destination: &o.all},
			&cli.DurationFlag{Name: "for", Usage: "the usual level comes back after `DURATION`", Destination: &o.long},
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
		return usagef("log level %q: give debug, info, warn or error", ch.Level)
	case o.all && o.node != "":
		return usagef("give --node or --all, not both")
	case c.IsSet("for") && o.long <= 0:
		return usagef("--for %v: give a time such as 10m", o.long)
	case ch.Level == "" && o.long > 0:
		return usagef("--for needs a level: debug, info, warn or error")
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
		row(w, "NODE", "LEVEL", "USUAL", "UNTIL")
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
