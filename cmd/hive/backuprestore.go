package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node"
	"hive/node/backup/archive"
	"hive/node/bootstrap"
)

type restoreOptions struct {
	place   placeOptions
	from    placeFlags
	keyFile string
	to      string
}

// parseMoment reads a time as people write it. Without a zone, it is one of this host.
func parseMoment(text string) (time.Time, error) {
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at, nil
	}
	for _, form := range []string{time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04"} {
		if at, err := time.ParseInLocation(form, text, time.Local); err == nil {
			return at, nil
		}
	}
	return time.Time{}, usagef("invalid --to %q: expected a time such as %q or %s", text, "2026-12-21 14:05:00",
		"2026-12-21T14:05:00Z")
}

func backupRestoreCommand() *cli.Command {
	var o restoreOptions
	return &cli.Command{
		Name: "restore", Usage: "create the first node of a new cluster from a backup", ArgsUsage: "[NAME]",
		Description: `NAME defaults to the latest backup. The data directory must be empty. The new cluster has all
accounts, keys and other records of the original, but its own ID and certificates, so the
original's nodes cannot connect to it. Add the other nodes with the printed join command. The
cluster stays in standby until "hive backup promote", so a restore drill does not affect the
original.

--to restores to a point in time after a backup; "hive backup list" shows the available range.
The time zone defaults to the host's.

Examples:
  hive backup restore --from /mnt/backups --key backup.key --node node1 --hive-dir /var/lib/hive
  hive backup restore --from /mnt/backups --key backup.key --node node1 20261221T120000Z-c-59b1a0df
  hive backup restore --from /mnt/backups --key backup.key --node node1 --to "2026-12-21 14:05:00"`,
		Flags: append(append(o.place.flags(), o.from.flags("from")...), keyFlag(&o.keyFile),
			&cli.StringFlag{Name: "to", Usage: "point in `TIME` to restore to (default: the time of the backup)",
				Destination: &o.to}),
		Action: func(c *cli.Context) error { return runRestore(c, o) },
	}
}

func runRestore(c *cli.Context, o restoreOptions) error {
	if err := arguments(c, 0, 1); err != nil {
		return err
	}
	if o.from.text == "" {
		return usagef("--from is required: specify the backup location")
	}
	store, err := o.from.store()
	if err != nil {
		return err
	}
	if o.keyFile == "" {
		return usagef("--key is required: specify the file with the private key from `hive backup key`")
	}
	key, err := archive.LoadKey(o.keyFile)
	if err != nil {
		return err
	}
	name, to := nameOrLatest(c), time.Time{}
	if o.to != "" {
		if to, err = parseMoment(o.to); err != nil {
			return err
		}
		m, err := archive.ChooseAt(c.Context, store, name, to)
		if err != nil {
			return err
		}
		name = m.Name
	}
	if err := o.place.fill(); err != nil {
		return err
	}
	b, err := archive.Open(c.Context, store, name, key)
	if err == nil && nameOrLatest(c) == archive.Latest {
		err = archive.CheckDefault(c.Context, store, &b.Manifest)
	}
	if err != nil {
		return err
	}
	if o.place.region != "" && o.place.region != b.Region {
		return usagef("invalid --region %s: the backup is from a cluster in %s", o.place.region, b.Region)
	}
	out := outputOf(c)
	bar := out.progress(0)
	made, err := bootstrap.Restore(c.Context, bootstrap.RestoreOptions{
		Dir: o.place.dir, Name: o.place.name, Zone: o.place.zone, Bind: o.place.bind, Advertise: o.place.advertise,
		Caps: c.StringSlice("cap"), Limits: o.place.limits, Backup: b, To: to, Clock: systemClock(o.place.dir),
		Progress: func(step string) { bar.show(0, "%s", step) },
	})
	bar.close()
	if err != nil {
		return err
	}
	tell := func() error { return out.answer(made, func(w io.Writer) { showRestored(w, made) }) }
	if o.place.foreground {
		if err := tell(); err != nil {
			return err
		}
		return runNode(c, node.Options{Dir: o.place.dir}, o.place.log)
	}
	d, err := o.place.run(c.Context)
	if err != nil {
		return err
	}
	if err := d.await(c.Context, answers); err != nil {
		return err
	}
	return tell()
}

func showRestored(w io.Writer, r bootstrap.Restored) {
	fmt.Fprintf(w, "Cluster %s was restored as %s, as of %s. Node %s is in %s.\n\n",
		r.Former, r.ClusterID, r.Of.Local().Format(time.DateTime), r.Node, r.Dir)
	if r.Nodes > 1 {
		fmt.Fprintf(w, "To add the remaining %s, run this on each host with a unique NAME:\n  %s\n\n",
			words.Plural(r.Nodes-1, "node"), r.JoinCommand)
	}
	fmt.Fprintf(w, "Existing access keys are valid at %s (CA: %s).\n", r.Endpoint, r.CAFile)
	if r.HasData {
		fmt.Fprintln(w, "When all nodes have joined, restore object and volume data with `hive backup fill`.")
	} else {
		fmt.Fprintln(w, "The backup was created without --data: it contains no object or volume data.")
	}
	fmt.Fprintln(w, "The cluster is in standby: it does not use the original's backup location, "+
		"targets or public IP addresses.")
	fmt.Fprintln(w, "Unless this is a drill, run `hive backup promote`.")
}
