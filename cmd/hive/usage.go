package main

import (
	"fmt"
	"io"
	"net/url"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
)

func usageCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "usage", Category: categoryCluster, Usage: "show vCPU hours, memory and storage by account and day",
		Description: `Days are in UTC. Storage is each day's highest measurement.

Examples:
  hive usage --account research
  hive usage --from 2026-12-01 --to 2026-12-31 --csv`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "from", Usage: "first `DAY` (default: for a range of 30 days)"},
			&cli.StringFlag{Name: "to", Usage: "last `DAY` (default: today)"},
			&cli.StringFlag{Name: "account", Usage: "ID or name of one `ACCOUNT`"},
			&cli.BoolFlag{Name: "csv", Usage: "print CSV for a spreadsheet"},
		},
		Before: exactArguments(0),
		Action: func(c *cli.Context) error { return runUsage(c, dir) },
	}
}

func runUsage(c *cli.Context, dir string) error {
	if c.Bool("csv") && outputOf(c).json {
		return usagef("--csv and --output json are mutually exclusive")
	}
	query := url.Values{"from": {c.String("from")}, "to": {c.String("to")}, "account": {c.String("account")}}
	var all []admin.DailyUsage
	if err := ask(c, dir, "GET", "/v1/usage?"+query.Encode(), nil, &all); err != nil {
		return err
	}
	if c.Bool("csv") {
		return admin.WriteUsageCSV(c.App.Writer, all)
	}
	return outputOf(c).answer(all, func(w io.Writer) {
		row(w, "DAY", "ACCOUNT", "NAME", "VCPU HOURS", "MEMORY GIB HOURS", "OBJECTS", "VOLUMES", "SNAPSHOTS", "OTHER")
		for _, u := range all {
			row(w, u.Day, u.Account, orDash(u.Name), fmt.Sprintf("%.2f", u.VCPUHours), fmt.Sprintf("%.2f", u.MemoryGiBHours),
				words.Size(u.ObjectBytes), words.Size(u.VolumeBytes), words.Size(u.SnapshotBytes), words.Size(u.OtherBytes))
		}
	})
}
