package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
)

func backupScheduleCommand() *cli.Command {
	var place placeFlags
	var every time.Duration
	var keep int
	var data, takeOver bool
	return &cli.Command{
		Name: "schedule", Usage: "show or change the backup schedule",
		Description: `The leader of the control group writes the backups, so a directory must be shared by all nodes.
Backups beyond the --keep count are deleted, but never the latest one with data. "hive status"
reports failed and overdue backups. Omitted flags keep their settings: --every 0 disables the
schedule, and --data=false limits backups to metadata.

Examples:
  hive backup schedule
  hive backup schedule --every 1h --keep 24 --data --to /mnt/backups
  hive backup schedule --every 6h --keep 28 --to s3://saved/hive --s3-region eu-west-1 --access-key AKIA... --secret-key-file key`,
		Flags: append(place.flags("to"), dirFlag(&place.dir), dataFlag(&data), takeOverFlag(&takeOver),
			&cli.DurationFlag{Name: "every", DefaultText: "none", Usage: "`INTERVAL` between backups", Destination: &every},
			&cli.IntFlag{Name: "keep", Usage: "keep the latest `N` backups", DefaultText: "all", Destination: &keep}),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var plan admin.BackupPlan
			if err := ask(c, place.dir, "GET", "/v1/backup", nil, &plan); err != nil {
				return err
			}
			if !slices.ContainsFunc([]string{"every", "keep", "to", "data"}, c.IsSet) && !takeOver {
				return answerPlan(c, plan)
			}
			if !c.IsSet("every") && plan.To == "" {
				return usagef("--every is required: specify an interval, such as --every 1h")
			}
			to, err := place.place()
			if err != nil {
				return err
			}
			in := admin.BackupSchedule{ // complete, because an older daemon resets what is omitted
				To: to, TakeOver: takeOver, Every: new(orKept(c, "every", int64(every/time.Second), plan.Every)),
				Keep: new(orKept(c, "keep", keep, plan.Keep)), Data: new(orKept(c, "data", data, plan.Data)),
			}
			plan = admin.BackupPlan{}
			if err := ask(c, place.dir, "PUT", "/v1/backup", in, &plan); err != nil {
				return err
			}
			return answerPlan(c, plan)
		},
	}
}

func answerPlan(c *cli.Context, p admin.BackupPlan) error {
	return outputOf(c).answer(p, func(w io.Writer) {
		switch {
		case p.Every == 0:
			fmt.Fprintln(w, "No backups are scheduled. To schedule them, "+
				"run `hive backup schedule --every 1h --keep 24 --data --to LOCATION`.")
		case p.Suspended:
			fmt.Fprintf(w, "Backups are suspended: %s belongs to the original cluster. Specify another location with --to, "+
				"or run `hive backup promote`.\n", p.To)
		case p.Keep == 0:
			fmt.Fprintf(w, "Backing up every %s to %s, keeping all backups, %s.\n",
				time.Duration(p.Every)*time.Second, p.To, scopeText(p.Data))
		default:
			fmt.Fprintf(w, "Backing up every %s to %s, keeping the latest %d, %s.\n",
				time.Duration(p.Every)*time.Second, p.To, p.Keep, scopeText(p.Data))
		}
		if p.Every > 0 && !p.Data {
			fmt.Fprintln(w, withoutData)
		}
		if p.Last != "" {
			fmt.Fprintf(w, "Last backup: %s (%s)\n", p.Last, words.Size(p.Size))
		}
		if p.Cause != "" {
			fmt.Fprintf(w, "Failed at %s: %s\n", p.Failed.Local().Format(time.DateTime), p.Cause)
		}
	})
}
