package main

import (
	"errors"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
)

const disksPath = "/v1/disks"

func diskCommand() *cli.Command {
	return &cli.Command{
		Name: "disk", Category: categoryStorage, Usage: "manage this node's disks",
		Subcommands: []*cli.Command{diskListCommand(), diskAddCommand(), diskRemoveCommand()},
	}
}

// diskDirs returns the directories given with --disk, as whole paths.
func diskDirs(c *cli.Context) (out []string, err error) {
	for _, dir := range c.StringSlice("disk") {
		if dir, err = resolveDir(dir); err != nil {
			return nil, err
		}
		out = append(out, dir)
	}
	return out, nil
}

func diskListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list this node's data disks",
		Description: `Examples:
  hive disk list
  hive disk list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var disks []admin.NodeDisk
			if err := ask(c, dir, "GET", disksPath, nil, &disks); err != nil {
				return err
			}
			return answerDisks(c, disks)
		},
	}
}

func diskAddCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "add", Usage: "add a disk, or return a lost or replaced disk to service", ArgsUsage: "DIRECTORY",
		Description: `DIRECTORY is the disk's mount point. New shards are written to the disks with the most free
space.

Examples:
  hive disk add /mnt/c`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			disk, err := resolveDir(c.Args().First())
			if err != nil {
				return err
			}
			var disks []admin.NodeDisk
			if err := ask(c, dir, "POST", disksPath, admin.DiskChange{Action: admin.DiskAdd, Dir: disk}, &disks); err != nil {
				return err
			}
			if slices.ContainsFunc(disks, func(d admin.NodeDisk) bool { return d.Dir == disk && d.Shared }) {
				outputOf(c).say("%s is on the same file system as another disk of this node: it adds no capacity or redundancy.",
					disk)
			}
			return answerDisks(c, disks)
		},
	}
}

func diskRemoveCommand() *cli.Command {
	var dir string
	var yes, detach bool
	return &cli.Command{
		Name: "remove", Usage: "move a disk's shards to the other disks and remove it", ArgsUsage: "DIRECTORY",
		Description: `Objects remain readable and writable. After Ctrl-C, the removal continues in the background; run
the command again to see its progress.

Examples:
  hive disk remove /mnt/a
  hive disk remove /mnt/a --yes --detach`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes),
			&cli.BoolFlag{Name: "detach", Usage: "do not wait until the disk is empty", Destination: &detach}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			disk, err := resolveDir(c.Args().First())
			if err != nil {
				return err
			}
			return removeDisk(c, dir, admin.DiskChange{Action: admin.DiskRemove, Dir: disk}, yes, detach)
		},
	}
}

func removeDisk(c *cli.Context, dir string, ch admin.DiskChange, yes, detach bool) error {
	var disks []admin.NodeDisk
	plan := ch
	plan.Plan = true
	if err := ask(c, dir, "POST", disksPath, plan, &disks); err != nil {
		return err
	}
	find := func() (d admin.NodeDisk, there bool) {
		i := slices.IndexFunc(disks, func(d admin.NodeDisk) bool { return d.Dir == ch.Dir })
		if i < 0 {
			return d, false
		}
		return disks[i], true
	}
	out := outputOf(c)
	before, _ := find()
	if before.State != admin.DiskLeaving {
		out.say("%s of shards will move from %s to this node's other disks. The disk will then be removed.",
			words.Size(before.Shards), ch.Dir)
		if err := confirm(c, yes); err != nil {
			return err
		}
	}
	if err := ask(c, dir, "POST", disksPath, ch, &disks); err != nil {
		return err
	}
	bar := out.progress(100)
	defer bar.close()
	for d, there := find(); there && !detach; d, there = find() {
		bar.show(int(100*(before.Shards-d.Shards)/max(1, before.Shards)), "%s left on %s", words.Size(d.Shards), ch.Dir)
		select {
		case <-c.Context.Done():
			return errors.New("interrupted: the removal continues in the background; run the command again to see its progress")
		case <-time.After(300 * time.Millisecond):
		}
		if err := ask(c, dir, "GET", disksPath, nil, &disks); err != nil {
			return err
		}
	}
	bar.close()
	return answerDisks(c, disks)
}

func answerDisks(c *cli.Context, disks []admin.NodeDisk) error {
	return outputOf(c).answer(disks, func(w io.Writer) {
		row(w, "DISK", "STATE", "SHARDS", "FREE", "SIZE", "")
		for _, d := range disks {
			row(w, filepath.Clean(d.Dir), d.State, words.Size(d.Shards), words.Size(d.Free), words.Size(d.Total), d.Cause)
		}
	})
}
