package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node"
	"hive/node/backup"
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
	return time.Time{}, usagef("--to %q: give a time such as %q or %s", text, "2026-12-21 14:05:00", "2026-12-21T14:05:00Z")
}

func backupRestoreCommand() *cli.Command {
	var o restoreOptions
	return &cli.Command{
		Name: "restore", Usage: "make the first node of a new cluster from a backup", ArgsUsage: "[NAME]",
		Description: `Without a NAME it is the newest backup. The directory must be empty. The new cluster has all accounts, keys and other
records of the old one, but its own id and certificates, so nodes of the old one cannot mix with it. The other nodes join it with the
command that is printed. It stays in standby until ` + "`hive backup promote`" + `, so a drill does not disturb the original.

--to brings the state to a moment behind a backup. ` + "`hive backup list`" + ` shows which moments there are. A time without a zone is one of this host.

Examples:
  hive backup restore --from /mnt/backups --key backup.key --node node1 --hive-dir /var/lib/hive
  hive backup restore --from /mnt/backups --key backup.key --node node1 20261221T120000Z-c-59b1a0df
  hive backup restore --from /mnt/backups --key backup.key --node node1 --to "2026-12-21 14:05:00"`,
		Flags: append(append(o.place.flags(), o.from.flags("from")...), keyFlag(&o.keyFile),
			&cli.StringFlag{Name: "to", Usage: "`TIME` of the state that is wanted (default: that of the backup)", Destination: &o.to}),
		Action: func(c *cli.Context) error { return runRestore(c, o) },
	}
}

func runRestore(c *cli.Context, o restoreOptions) error {
	if err := arguments(c, 0, 1); err != nil {
		return err
	}
	if o.from.text == "" {
		return usagef("say with --from where the backups are")
	}
	store, err := o.from.store()
	if err != nil {
		return err
	}
	if o.keyFile == "" {
		return usagef("say with --key in which file the key is that `hive backup key` has shown")
	}
	key, err := backup.LoadKey(o.keyFile)
	if err != nil {
		return err
	}
	name, to := nameOrLatest(c), time.Time{}
	if o.to != "" {
		if to, err = parseMoment(o.to); err != nil {
			return err
		}
		m, err := backup.ChooseAt(c.Context, store, name, to)
		if err != nil {
			return err
		}
		name = m.Name
	}
	if err := o.place.fill(); err != nil {
		return err
	}
	b, err := backup.Open(c.Context, store, name, key)
	if err == nil && nameOrLatest(c) == backup.Latest {
		err = backup.CheckDefault(c.Context, store, &b.Manifest)
	}
	if err != nil {
		return err
	}
	if o.place.region != "" && o.place.region != b.Region {
		return usagef("--region %s: the backup is of a cluster in %s", o.place.region, b.Region)
	}
	out := outputOf(c)
	bar := out.progress(0)
	made, err := node.Restore(c.Context, node.RestoreOptions{
		Dir: o.place.dir, Name: o.place.name, Zone: o.place.zone, Bind: o.place.bind, Advertise: o.place.advertise,
		Caps: c.StringSlice("cap"), Limits: o.place.limits, Backup: b, To: to, Clock: time.Now,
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
	d, err := startDaemon(o.place.dir, o.place.log)
	if err != nil {
		return err
	}
	if err := d.await(c.Context, answers); err != nil {
		return err
	}
	return tell()
}

func showRestored(w io.Writer, r node.Restored) {
	fmt.Fprintf(w, "Cluster %s goes on as %s with the state of %s. Node %s is in %s.\n\n",
		r.Former, r.ClusterID, r.Of.Local().Format(time.DateTime), r.Node, r.Dir)
	if r.Nodes > 1 {
		fmt.Fprintf(w, "Run on each of the other %s, with a NAME of its own:\n  %s\n\n", words.Plural(r.Nodes-1, "node"), r.JoinCommand)
	}
	fmt.Fprintf(w, "All access keys work as before, at %s (CA: %s).\n", r.Endpoint, r.CAFile)
	if r.HasData {
		fmt.Fprintln(w, "When all nodes have joined, bring back the content of objects and volumes with `hive backup fill`.")
	} else {
		fmt.Fprintln(w, "The backup was made without --data: it has no content of objects and volumes.")
	}
	fmt.Fprintln(w, "The cluster is in standby: it does not use the original's backup place, targets and public addresses.")
	fmt.Fprintln(w, "Unless this is a drill, run `hive backup promote`.")
}
