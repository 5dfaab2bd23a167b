package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup/archive"
)

const restoresPath = "/v1/backup/restores"

func backupRestoreResourceCommand() *cli.Command {
	var from sourceFlags
	var in admin.RestoreRequest
	return &cli.Command{
		Name: "restore-resource", Usage: "restore one resource into this cluster", ArgsUsage: "TYPE ID|NAME",
		Description: `TYPE is instance, volume, database, bucket, prefix, object or secret. The backup can be of this
cluster or, with --from, of another one. The data is verified first, and nothing is overwritten.
Repeat an interrupted command to resume it.

A prefix or an object goes into a new bucket. With --as BUCKET[/PREFIX] and an existing bucket,
only the keys that it lacks are restored.

Examples:
  hive backup restore-resource instance web --key backup.key
  hive backup restore-resource database shop --as shop-monday --key backup.key --to "2026-12-21 14:05"
  hive backup restore-resource prefix photos/2026/ --as photos --key backup.key`,
		Flags: append(from.flags(),
			&cli.StringFlag{Name: "as", Usage: "`NAME` of the restored resource", Destination: &in.As},
			&cli.StringFlag{Name: "account", Usage: "`ID` of its account in the backup", Destination: &in.Account},
			&cli.StringFlag{Name: "to-account", Usage: "`ACCOUNT` that receives it (default: the same)",
				Destination: &in.ToAccount},
			&cli.StringFlag{Name: "subnet", Usage: "`ID` of an instance's subnet, or a database's DB subnet group",
				Destination: &in.Subnet},
			&cli.StringFlag{Name: "kms-key", Destination: &in.KMSKey,
				Usage: "`KEY` that replaces its customer managed keys, or \"default\" for the AWS managed key"},
			&cli.BoolFlag{Name: "skip-damaged", Usage: "omit objects that are damaged in the backup",
				Destination: &in.SkipDamaged}),
		Action: func(c *cli.Context) (err error) {
			if err := arguments(c, 2, 2); err != nil {
				return err
			}
			in.Type, in.ID = c.Args().Get(0), c.Args().Get(1)
			if in.Source, err = from.source(); err != nil {
				return err
			}
			job, err := restoreResource(c, from.from.dir, in)
			if err != nil {
				return err
			}
			return outputOf(c).answer(job, func(w io.Writer) { showRestoreJob(w, job) })
		},
	}
}

// restoreResource starts a job and follows it. An interruption of the command cancels the job.
func restoreResource(c *cli.Context, dir string, in admin.RestoreRequest) (job admin.RestoreJob, err error) {
	if err := ask(c, dir, "POST", restoresPath, in, &job); err != nil {
		return job, err
	}
	bar, interrupted := outputOf(c).progress(100), c.Done()
	defer bar.close()
	c.Context = context.WithoutCancel(c.Context)
	for !job.Ended() {
		showRestoreProgress(bar, job)
		select {
		case <-interrupted:
			interrupted, err = nil, ask(c, dir, "DELETE", restoresPath+"/"+job.ID, nil, nil)
		case <-time.After(250 * time.Millisecond):
		}
		var all []admin.RestoreJob
		err = cmp.Or(err, ask(c, dir, "GET", restoresPath, nil, &all))
		i := slices.IndexFunc(all, func(other admin.RestoreJob) bool { return other.ID == job.ID })
		if err != nil || i < 0 {
			return job, fmt.Errorf("%w: to resume, repeat the command on any node with --backup %s",
				cmp.Or(err, errors.New("the node has restarted")), cmp.Or(job.Backup, archive.Latest))
		}
		job = all[i]
	}
	if job.Error != "" {
		return job, errors.New(job.Error)
	}
	return job, nil
}

func showRestoreProgress(bar *progress, job admin.RestoreJob) {
	switch job.State {
	case admin.RestoreOpening:
		bar.show(0, "reading the backup's metadata")
	case admin.RestoreVerifying:
		bar.show(0, "verifying the data: %.1f GiB", float64(job.Verified)/(1<<30))
	default:
		showPercent(bar, "restoring", min(job.Copied, job.Verified), job.Verified)
	}
}

func showRestoreJob(w io.Writer, j admin.RestoreJob) {
	fmt.Fprintf(w, "Restored %s %s as %s in account %s.\n", j.Type, j.Source, j.Restored, j.Account)
	fmt.Fprintf(w, "Read %s from backup %s.\n", words.Size(j.Read), j.Backup)
	if j.Objects+j.Existing+j.Damaged > 0 {
		fmt.Fprintf(w, "Objects: %d restored, %d already present, %d damaged.\n", j.Objects, j.Existing, j.Damaged)
	}
	for _, note := range j.Notes {
		row(w, words.Printable(note))
	}
}
