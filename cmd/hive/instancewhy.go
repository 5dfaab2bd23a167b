package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
)

func instanceWhyCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "why", Usage: "explain the placement of an instance", ArgsUsage: "INSTANCE",
		Description: `Shows for each node whether the instance could start there now, and if not, why.

Examples:
  hive instance why i-0123456789abcdef0
  hive instance why i-0123456789abcdef0 --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			id := c.Args().First()
			if !strings.HasPrefix(id, "i-") || strings.ContainsAny(id, "/?#%") {
				return usagef("expected an instance ID, such as i-0123456789abcdef0")
			}
			var out fsm.Fits
			if err := ask(c, dir, "GET", "/v1/instances/"+id+"/why", nil, &out); err != nil {
				return err
			}
			return outputOf(c).answer(out, func(w io.Writer) { printFits(w, out) })
		},
	}
}

func printFits(w io.Writer, x fsm.Fits) {
	line := fmt.Sprintf("%s is %s on %s.", x.ID, x.State, x.Node)
	switch {
	case x.Absent && x.StaysDown:
		line = fmt.Sprintf("%s was on %s, which is down. Auto-recovery is disabled, so it stays down until the node returns.",
			x.ID, x.Node)
	case x.Absent:
		line = fmt.Sprintf("%s was on %s, which is down. It will restart as soon as another node has capacity.", x.ID, x.Node)
	case x.State == fsm.InstanceStopped:
		line = fmt.Sprintf("%s is stopped. Its last node was %s.", x.ID, x.Node)
	}
	if len(x.GPUs) > 0 {
		line += " GPUs: " + strings.Join(x.GPUs, ", ") + "."
	}
	fmt.Fprintln(w, line)
	row(w, "NODE", "ELIGIBLE")
	for _, n := range x.Nodes {
		if n.No == "" {
			row(w, n.Node, "yes")
		} else {
			row(w, n.Node, "no: it "+n.No)
		}
	}
}
