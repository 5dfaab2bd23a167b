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
		Name: "migrate", Usage: "move a running instance to another node", ArgsUsage: "INSTANCE",
		Description: `The guest runs on, with its volumes, addresses and open connections, and stands still for a moment at the
end. If the move fails or you interrupt it, the instance stays where it is.

Examples:
  hive instance migrate i-0123456789abcdef0
  hive instance migrate i-0123456789abcdef0 --to node2`,
		Flags: []cli.Flag{dirFlag(&dir), &cli.StringFlag{Name: "to", Usage: "`NODE` to move it to", DefaultText: "the one with the most room", Destination: &to}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			id := c.Args().First()
			if !strings.HasPrefix(id, "i-") || strings.ContainsAny(id, "/?#%") {
				return usagef("give an instance's id, such as i-0123456789abcdef0")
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
		fmt.Fprintf(w, "%s runs on %s now. That took %.1f s, of which the guest stood still for %d ms.\n",
			moved.ID, moved.To, (time.Duration(moved.Took) * time.Millisecond).Seconds(), moved.Pause)
	})
}
