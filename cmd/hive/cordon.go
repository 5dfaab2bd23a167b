package main

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func nodeCordonCommand() *cli.Command {
	return cordonCommand("cordon", false, "stop scheduling new instances on a node",
		"Running instances are not affected. Undo with hive node uncordon.")
}

func nodeUncordonCommand() *cli.Command {
	return cordonCommand("uncordon", true, "resume scheduling new instances on a node", "Reverses hive node cordon.")
}

func cordonCommand(name string, undo bool, usage, description string) *cli.Command {
	var dir string
	return &cli.Command{
		Name: name, Usage: usage, ArgsUsage: "NODE",
		Description: description + fmt.Sprintf("\n\nExamples:\n  hive node %s node3", name),
		Flags:       []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var now admin.Cordoned
			if err := ask(c, dir, "POST", "/v1/cordon", admin.CordonChange{Node: nodeID(c.Args().First()), Undo: undo}, &now); err != nil {
				return err
			}
			return outputOf(c).answer(now, func(w io.Writer) {
				if now.Cordoned {
					fmt.Fprintf(w, "%s is cordoned: it accepts no new instances\n", now.Node)
				} else {
					fmt.Fprintf(w, "%s is uncordoned: it accepts new instances\n", now.Node)
				}
			})
		},
	}
}
