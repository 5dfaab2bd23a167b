package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup/archive"
)

// sourceFlags select the state of a backup that the node reads.
type sourceFlags struct {
	from                placeFlags
	keyFile, backup, to string
}

func (s *sourceFlags) flags() []cli.Flag {
	return append(s.from.flags("from"), dirFlag(&s.from.dir), keyFlag(&s.keyFile),
		&cli.StringFlag{Name: "backup", Usage: "`NAME` of the backup (default: the latest)", Destination: &s.backup},
		&cli.StringFlag{Name: "to", Usage: "point in `TIME` (default: the time of the backup)", Destination: &s.to})
}

func (s *sourceFlags) source() (out admin.BackupSource, err error) {
	if s.keyFile == "" {
		return out, usagef("--key is required: specify the file with the private key from `hive backup key`")
	}
	key, err := archive.LoadKey(s.keyFile)
	if err != nil {
		return out, err
	}
	out.Key, out.Backup = key.Secret(), s.backup
	if out.From, err = s.from.place(); err == nil && s.to != "" {
		out.Time, err = parseMoment(s.to)
	}
	return out, err
}

func backupBrowseCommand() *cli.Command {
	var from sourceFlags
	return &cli.Command{
		Name: "browse", Usage: "list the resources in a backup", ArgsUsage: "[BUCKET[/PREFIX]]",
		Description: `Lists instances, volumes, databases, buckets and secrets, or one level of a bucket's objects.
"hive backup restore-resource" restores any of them.

Examples:
  hive backup browse --key backup.key
  hive backup browse photos/2026/ --key backup.key --to "2026-12-21 14:05"`,
		Flags:  from.flags(),
		Action: func(c *cli.Context) error { return runBrowse(c, from) },
	}
}

func runBrowse(c *cli.Context, from sourceFlags) (err error) {
	if err := arguments(c, 0, 1); err != nil {
		return err
	}
	in := admin.BrowseRequest{Path: c.Args().First()}
	if in.Source, err = from.source(); err != nil {
		return err
	}
	var all admin.BackupContent
	for more := true; more; more = all.Next != "" {
		var page admin.BackupContent
		if err := ask(c, from.from.dir, "POST", "/v1/backup/browse", in, &page); err != nil {
			return err
		}
		if all.Resources != nil {
			page.Resources = append(all.Resources, page.Resources...)
		}
		all, in.After, in.Source.Backup = page, page.Next, page.Backup
	}
	return outputOf(c).answer(all, func(w io.Writer) {
		fmt.Fprintf(w, "Backup %s as of %s, %s:\n", all.Backup, all.Time.Local().Format(time.DateTime), scopeText(all.HasData))
		row(w, "TYPE", "ID", "NAME", "ACCOUNT", "SIZE")
		for _, x := range all.Resources {
			size := "-"
			if x.Size > 0 {
				size = words.Size(x.Size)
			}
			row(w, x.Type, words.Printable(x.ID), orDash(words.Printable(x.Name)), x.Account, size)
		}
	})
}
