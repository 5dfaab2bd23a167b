package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup"
)

func backupCommand() *cli.Command {
	return &cli.Command{
		Name: "backup", Category: categoryChange, Usage: "save the cluster, and begin a new one from what was saved",
		Subcommands: []*cli.Command{
			backupKeyCommand(), backupScheduleCommand(), backupCreateCommand(), backupListCommand(), backupVerifyCommand(), backupRestoreCommand(), backupFillCommand(),
			backupPromoteCommand(),
		},
	}
}

func backupCreateCommand() *cli.Command {
	var to placeFlags
	var data, log, takeOver bool
	return &cli.Command{
		Name: "create", Usage: "save the state of the cluster now",
		Description: `The backup has accounts, users, policies, keys, buckets, the index of objects, volumes' maps and all other records, as
they were at one moment. The node of --hive-dir writes it. Without --to, it goes where the schedule says.

With a schedule, what has changed since the last backup is saved each minute. --log saves it now, for example before a risky change.

Examples:
  hive backup create
  hive backup create --log
  hive backup create --to /mnt/backups --data`,
		Flags: append(to.flags("to"), dirFlag(&to.dir), dataFlag(&data), takeOverFlag(&takeOver),
			&cli.BoolFlag{Name: "log", Usage: "only save what has changed since the last backup", Destination: &log}),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			if log {
				return saveLog(c, to, data)
			}
			place, err := to.place()
			if err != nil {
				return err
			}
			d, err := daemonOf(to.dir)
			if err != nil {
				return err
			}
			out := outputOf(c)
			bar := out.progress(0)
			defer bar.close()
			var made admin.Backup
			in := admin.BackupRequest{To: place, Data: data, TakeOver: takeOver}
			err = d.Stream(c.Context, "POST", "/v1/backups", in, func(p admin.Progress) {
				if bar.show(0, "%s", p.Step); p.Backup != nil {
					made = *p.Backup
				}
			})
			if err != nil {
				return d.explain(err)
			}
			bar.close()
			return out.answer(made, func(w io.Writer) {
				fmt.Fprintf(w, "%s: %s. Changes waited for %.0f ms meanwhile.\n", made.Name, words.Size(made.Size), made.Held)
				if made.Blobs > 0 {
					fmt.Fprintf(w, "It names %s of objects and volumes.\n", words.Plural(made.Blobs, "blob"))
				}
				if made.Missing > 0 {
					fmt.Fprintf(w, "It lacks %s, lost or deleted meanwhile: `hive unreadable` names what is lost.\n",
						words.Plural(made.Missing, "blob"))
				}
				for _, v := range made.Late {
					fmt.Fprintf(w, "%s is saved as it was at an earlier checkpoint: %s.\n", v.Volume, v.Cause)
				}
			})
		},
	}
}

// savedLog is the answer of `hive backup create --log`.
type savedLog struct {
	Until time.Time `json:"restorable_to"`
}

func saveLog(c *cli.Context, to placeFlags, data bool) error {
	if to.text != "" || data {
		return usagef("--log saves as the schedule says: leave --to and --data out")
	}
	now := savedLog{time.Now().UTC()}
	if err := ask(c, to.dir, "POST", "/v1/backup/log", nil, nil); err != nil {
		return err
	}
	return outputOf(c).answer(now, func(w io.Writer) {
		fmt.Fprintf(w, "All changes until %s are saved.\n", now.Until.Local().Format(time.DateTime))
	})
}

// listedBackup is an element of the answer of `hive backup list`.
type listedBackup struct {
	admin.Backup
	Complete bool   `json:"complete"`
	Trouble  string `json:"trouble,omitempty"` // why it cannot be used
	// Moments that can be restored with the log behind it.
	From time.Time `json:"restorable_from,omitzero"`
	To   time.Time `json:"restorable_to,omitzero"`
}

func backupListCommand() *cli.Command {
	var from placeFlags
	return &cli.Command{
		Name: "list", Usage: "list the backups at a place, oldest first",
		Description: `Examples:
  hive backup list
  hive backup list --from /mnt/backups --output json`,
		Flags: append(from.flags("from"), dirFlag(&from.dir)),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			store, err := from.store()
			if err != nil {
				return err
			}
			all, err := backup.List(c.Context, store)
			if err != nil {
				return err
			}
			ranges, err := backup.Ranges(c.Context, store, all)
			if err != nil {
				return err
			}
			out := []listedBackup{}
			for _, b := range all {
				out = append(out, listOne(b, ranges))
			}
			return outputOf(c).answer(out, func(w io.Writer) {
				row(w, "NAME", "OF", "SIZE", "VERSION", "")
				for _, b := range out {
					note := b.Trouble
					if !b.Complete && note == "" {
						note = "is being written, or was interrupted"
					}
					row(w, b.Name, b.Created.Local().Format(time.DateTime), words.Size(b.Size), orDash(b.Version), note)
				}
				for _, r := range backup.Join(ranges) {
					if from := r.From.Truncate(time.Second).Add(time.Second); !from.After(r.To) { // whole seconds, as --to takes them
						fmt.Fprintf(w, "`hive backup restore --to TIME` restores %s at any moment from %s to %s.\n",
							r.Cluster, from.Local().Format(time.DateTime), r.To.Local().Format(time.DateTime))
					}
				}
			})
		},
	}
}

func listOne(b backup.Found, ranges []backup.Range) listedBackup {
	out := listedBackup{Backup: admin.Backup{Name: b.Name, Created: b.Time()}}
	for _, f := range b.Files {
		out.Size += f.Size
	}
	if b.Err != nil {
		out.Trouble = b.Err.Error()
	}
	for _, r := range ranges {
		if r.Backup == b.Name {
			out.From, out.To = r.From, r.To
		}
	}
	if m := b.Manifest; m != nil {
		out.Complete, out.Cluster, out.Version = true, string(m.Cluster), m.Version
	}
	return out
}

func dataFlag(to *bool) cli.Flag {
	return &cli.BoolFlag{Name: "data", Usage: "also save the content of objects, and of volumes up to their last checkpoint", Destination: to}
}

func keyFlag(to *string) cli.Flag {
	return &cli.StringFlag{Name: "key", Usage: "`FILE` with the key that `hive backup key` has shown", Destination: to}
}

func nameOrLatest(c *cli.Context) string {
	if c.NArg() == 0 {
		return backup.Latest
	}
	return c.Args().First()
}

func contentText(c backup.Content) string {
	return strings.Join([]string{
		words.Plural(c.Accounts, "account"), words.Plural(c.Buckets, "bucket"), words.Plural(c.Objects, "object"), words.Plural(c.Volumes, "volume"), words.Plural(c.Instances, "instance"),
	}, ", ")
}
