package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/node/admin"
)

func replicationCommand() *cli.Command {
	return &cli.Command{
		Name: "replication", Usage: "monitor and resync bucket replication", Category: categoryStorage,
		Subcommands: []*cli.Command{replicationStatusCommand(), replicationResyncCommand()},
	}
}

func replicationStatusCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "status", Usage: "show pending replication and resync progress",
		Description: `Examples:
  hive replication status
  hive replication status --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			all := []admin.Replication{}
			if err := ask(c, dir, "GET", "/v1/replication", nil, &all); err != nil {
				return err
			}
			return outputOf(c).answer(all, func(w io.Writer) { showReplications(w, all) })
		},
	}
}

func showReplications(w io.Writer, all []admin.Replication) {
	row(w, "BUCKET", "DESTINATION", "PENDING", "OLDEST", "RESYNC")
	for _, r := range all {
		resync := "-"
		if r.Resync != nil {
			resync = fmt.Sprintf("%d versions found", r.Resync.Found)
			if !r.Resync.Done {
				resync += " so far"
			}
		}
		if len(r.Due) == 0 {
			row(w, r.Bucket, "-", 0, "-", resync)
		}
		for _, d := range r.Due {
			count := fmt.Sprint(d.Count)
			if d.More {
				count = "over " + count
			}
			row(w, r.Bucket, d.To, count, d.Oldest.Format(time.RFC3339), resync)
		}
	}
}

func replicationResyncCommand() *cli.Command {
	var dir string
	var in admin.ReplicationResync
	return &cli.Command{
		Name: "resync", Usage: "replicate object versions that predate the rules or failed to replicate", ArgsUsage: "BUCKET",
		Description: `The resync runs in the background and survives node restarts. hive replication status shows its
progress.

Examples:
  hive replication resync photos
  hive replication resync photos --again`,
		Flags: []cli.Flag{dirFlag(&dir),
			&cli.BoolFlag{Name: "again", Usage: "include versions that are already replicated", Destination: &in.Again}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			in.Bucket = fsm.BucketName(c.Args().First())
			if err := ask(c, dir, "POST", "/v1/replication/resync", in, nil); err != nil {
				return err
			}
			return outputOf(c).answer(in, func(w io.Writer) {
				fmt.Fprintf(w, "resyncing %s: `hive replication status` shows the progress\n", in.Bucket)
			})
		},
	}
}
