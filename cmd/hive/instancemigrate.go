package main

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func instanceMigrateCommand() *cli.Command {
	var dir, to string
	return &cli.Command{
		Name: "migrate", Usage: "live-migrate an instance to another node", ArgsUsage: "INSTANCE",
		Description: `The instance keeps its volumes, addresses and open connections, and pauses briefly at the end.
If the migration fails or is interrupted, the instance stays on its current node.

Examples:
  hive instance migrate i-0123456789abcdef0
  hive instance migrate i-0123456789abcdef0 --to node2`,
		Flags: []cli.Flag{dirFlag(&dir),
			&cli.StringFlag{Name: "to", Usage: "destination `NODE`", DefaultText: "the node with the most free capacity",
				Destination: &to}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			id := c.Args().First()
			if !strings.HasPrefix(id, "i-") || strings.ContainsAny(id, "/?#%") {
				return usagef("expected an instance ID, such as i-0123456789abcdef0")
			}
			return migrateInstance(c, dir, id, to)
		},
	}
}

func migrateInstance(c *cli.Context, dir, id, to string) error {
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	out := outputOf(c)
	bar := out.progress(100)
	defer bar.close()
	var moved admin.MovedInstance
	path := "/v1/instances/" + id + "/move?" + url.Values{"to": {to}}.Encode()
	err = d.Stream(c.Context, "POST", path, nil, func(p admin.Progress) {
		if bar.show(p.Percent, "%s", p.Step); p.Moved != nil {
			moved = *p.Moved
		}
	})
	if err != nil {
		return d.explain(err)
	}
	bar.close()
	return out.answer(moved, func(w io.Writer) {
		fmt.Fprintf(w, "%s migrated to %s in %.1f s, with %d ms of downtime.\n",
			moved.ID, moved.To, (time.Duration(moved.Took) * time.Millisecond).Seconds(), moved.Pause)
	})
}
