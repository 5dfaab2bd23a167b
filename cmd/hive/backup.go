package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup/archive"
)

func backupCommand() *cli.Command {
	return &cli.Command{
		Name: "backup", Category: categoryCluster, Usage: "back up and restore the cluster",
		Subcommands: []*cli.Command{
			backupKeyCommand(), backupScheduleCommand(), backupCreateCommand(), backupListCommand(), backupVerifyCommand(), backupRestoreCommand(), backupFillCommand(),
			backupPromoteCommand(), backupBrowseCommand(), backupRestoreResourceCommand(),
		},
	}
}

func backupCreateCommand() *cli.Command {
	var to placeFlags
	var data, log, takeOver bool
	return &cli.Command{
		Name: "create", Usage: "back up the cluster now",
		Description: `A backup is a point-in-time copy of all metadata: accounts, users, policies, keys, buckets, the
object index, volume maps and other records. The node in --hive-dir writes it, by default to the
schedule's location.

With a schedule, changes since the last backup are saved every minute. --log saves them
immediately, for example before a risky change.

Examples:
  hive backup create
  hive backup create --log
  hive backup create --to /mnt/backups --data`,
		Flags: append(to.flags("to"), dirFlag(&to.dir), dataFlag(&data), takeOverFlag(&takeOver),
			&cli.BoolFlag{Name: "log", Usage: "save only the changes since the last backup", Destination: &log}),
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
				fmt.Fprintf(w, "%s: %s. Writes were paused for %.0f ms.\n", made.Name, words.Size(made.Size), made.Held)
				if !made.HasData && made.Blobs == 0 {
					fmt.Fprintln(w, withoutData)
				}
				if made.Blobs > 0 {
					fmt.Fprintf(w, "The backup references %s of object and volume data.\n", words.Plural(made.Blobs, "blob"))
				}
				if made.Missing > 0 {
					fmt.Fprintf(w, "The backup is missing %s, lost or deleted while it ran: `hive unreadable` lists lost data.\n",
						words.Plural(made.Missing, "blob"))
				}
				for _, v := range made.Late {
					fmt.Fprintf(w, "%s was backed up from an earlier checkpoint: %s.\n", v.Volume, v.Cause)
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
		return usagef("--log uses the schedule's settings: omit --to and --data")
	}
	now := savedLog{time.Now().UTC()}
	if err := ask(c, to.dir, "POST", "/v1/backup/log", nil, nil); err != nil {
		return err
	}
	return outputOf(c).answer(now, func(w io.Writer) {
		fmt.Fprintf(w, "All changes up to %s are saved.\n", now.Until.Local().Format(time.DateTime))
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
		Name: "list", Usage: "list the backups in a location, oldest first",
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
			all, err := archive.List(c.Context, store)
			if err != nil {
				return err
			}
			ranges, err := archive.Ranges(c.Context, store, all)
			if err != nil {
				return err
			}
			out := []listedBackup{}
			for _, b := range all {
				out = append(out, listOne(b, ranges))
			}
			return outputOf(c).answer(out, func(w io.Writer) {
				row(w, "NAME", "CREATED", "SIZE", "VERSION", "")
				for _, b := range out {
					note := b.Trouble
					if !b.Complete && note == "" {
						note = "in progress or interrupted"
					} else if note == "" {
						note = scopeText(b.HasData)
					}
					row(w, b.Name, b.Created.Local().Format(time.DateTime), words.Size(b.Size), orDash(b.Version), note)
				}
				for _, r := range archive.Join(ranges) {
					if from := r.From.Truncate(time.Second).Add(time.Second); !from.After(r.To) { // whole seconds, as --to takes them
						fmt.Fprintf(w, "`hive backup restore --to TIME` can restore %s to any point from %s to %s.\n",
							r.Cluster, from.Local().Format(time.DateTime), r.To.Local().Format(time.DateTime))
					}
				}
			})
		},
	}
}

func listOne(b archive.Found, ranges []archive.Range) listedBackup {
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
		out.Complete, out.Cluster, out.Version, out.HasData = true, string(m.Cluster), m.Version, m.Data != nil
	}
	return out
}

const withoutData = "Metadata only: without --data, a backup cannot restore the content of objects, volumes or logs."

func scopeText(hasData bool) string {
	if hasData {
		return "with data"
	}
	return "metadata only"
}

func dataFlag(to *bool) cli.Flag {
	return &cli.BoolFlag{Name: "data", Usage: "also back up object data, and volume data up to the last checkpoint",
		Destination: to}
}

func keyFlag(to *string) cli.Flag {
	return &cli.StringFlag{Name: "key", Usage: "`FILE` with the private key from `hive backup key`", Destination: to}
}

func nameOrLatest(c *cli.Context) string {
	if c.NArg() == 0 {
		return archive.Latest
	}
	return c.Args().First()
}

func contentText(c archive.Content) string {
	return strings.Join([]string{
		words.Plural(c.Accounts, "account"), words.Plural(c.Buckets, "bucket"), words.Plural(c.Objects, "object"), words.Plural(c.Volumes, "volume"), words.Plural(c.Instances, "instance"),
	}, ", ")
}
