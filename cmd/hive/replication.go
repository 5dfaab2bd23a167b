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
		Name: "replication", Usage: "see and repeat the replication of buckets", Category: categoryLook,
		Subcommands: []*cli.Command{replicationStatusCommand(), replicationResyncCommand()},
	}
}

func replicationStatusCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "status", Usage: "list the buckets whose copies are due, and the progress of resyncs",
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
	row(w, "BUCKET", "TO", "DUE", "OLDEST", "RESYNC")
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
		Name: "resync", Usage: "copy the versions that a bucket had before its replication rules, and those whose copy has failed", ArgsUsage: "BUCKET",
		Description: `It runs in the background, also if nodes restart. "hive replication status" shows its progress.

Examples:
  hive replication resync photos
  hive replication resync photos --again`,
		Flags: []cli.Flag{dirFlag(&dir), &cli.BoolFlag{Name: "again", Usage: "copy also the versions that have a copy", Destination: &in.Again}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			in.Bucket = fsm.BucketName(c.Args().First())
			if err := ask(c, dir, "POST", "/v1/replication/resync", in, nil); err != nil {
				return err
			}
			return outputOf(c).answer(in, func(w io.Writer) {
				fmt.Fprintf(w, "copying what %s has: `hive replication status` shows the progress\n", in.Bucket)
			})
		},
	}
}
